import type { Verifier } from '../../backup/catalog/verify/verifier.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import { readMetaPages, sameMeta } from '../../etcd/bbolt/meta-pages.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import type { MemberStatus } from '../../etcd/client/grpc-calls/maintenance.ts';
import { databaseIn, snapDirIn, type MemberPaths } from '../../etcd/data-directory/paths.ts';
import { isWiped, wipedText } from '../../etcd/data-directory/wiped.ts';
import type { KeyspaceFacts } from '../../etcd/mvcc/buckets/keyspace-facts.ts';
import type { Membership } from '../../etcd/mvcc/buckets/membership.ts';
import { LogTail, type TailStart } from '../../etcd/wal/read/log-tail.ts';
import { readPositionOfData } from '../../etcd/wal/read/member-position.ts';
import { readLogBeginning, type LogBeginning } from '../../etcd/wal/read/read-beginning.ts';
import { followWal, type WalFacts } from '../../etcd/wal/read/read-wal.ts';
import { readNewestConfiguration } from '../../etcd/wal/read/snapshot-files.ts';
import { stampOfLog } from '../../etcd/wal/records/segments.ts';
import { hasLog } from '../../etcd/wal/records/wal-entries.ts';
import type { HostFacts } from '../../formats/recovery/host-facts.ts';
import { isFoundedAlone, type ConfiguredMember } from './founded-alone.ts';
import { lastMembers } from './last-members.ts';

type MemberData = NonNullable<HostFacts['data']>;

interface RunningMember {
  readonly etcd: Pick<EtcdClient, 'status'>;
  /** A status from before this call. */
  readonly status: MemberStatus;
  readonly members: MemberData['members'];
}

interface Source {
  readonly files: MemberPaths;
  readonly own: ConfiguredMember;
  readonly verifier: Pick<Verifier, 'readFactsAndMembers'>;
  /** Missing if etcd is stopped or does not respond. */
  readonly running?: RunningMember | undefined;
}

/**
 * Reads the data of a member: from etcd and its write-ahead log, or only from the files if etcd is stopped or does not
 * respond. Changes nothing. Returns the reason if the data cannot be read, and nothing if there is no data.
 */
export async function readMemberData(
  { files, own, verifier, running }: Source,
  signal: AbortSignal,
): Promise<Pick<HostFacts, 'data' | 'dataProblem' | 'isLogMissing' | 'isWiped'>> {
  try {
    if (running === undefined && !(await pathExists(files.member))) return {};
    const data =
      running === undefined
        ? dataOfStoppedMember(await readStoppedMember(files, verifier, signal))
        : await readRunning({ files, verifier }, running, signal);
    const isAlone = data.members.length === 1 && (await isFoundedAlone(files, own, signal));
    return { data: isAlone ? { ...data, isFoundedAlone: true } : data };
  } catch (error) {
    signal.throwIfAborted();
    if (await isWiped(files)) return { dataProblem: wipedText(files), isLogMissing: true, isWiped: true };
    // A directory that cannot be read may have a log.
    const isMissing = !(await hasLog(files.wal).catch(() => true));
    return { dataProblem: messageOf(error).slice(0, 8192), ...(isMissing ? { isLogMissing: true } : {}) };
  }
}

async function readRunning(
  { files: { member, wal }, verifier }: Pick<Source, 'files' | 'verifier'>,
  { etcd, status, members }: RunningMember,
  signal: AbortSignal,
): Promise<MemberData> {
  // etcd reads revision and applied index one after the other. The index from before cannot skip a write.
  const after = await etcd.status(signal);
  // etcd's API does not show passwords. The revision counts even if a write disturbs this read.
  const stored = await readLiveFacts(databaseIn(member), verifier, signal).catch(() => undefined);
  signal.throwIfAborted();
  const around = { before: status, after, consistentIndex: stored?.consistentIndex };
  const appliedIndex = await readPositionOfData(wal, around, signal);
  // The file has a snapshot from the leader a moment before the status has its revision.
  const isInstalled = stored !== undefined && appliedIndex > status.raftAppliedIndex;
  const revision = isInstalled ? Math.max(after.revision, stored.revision) : after.revision;
  const { memberId, clusterId } = status;
  const configuration = {
    index: appliedIndex,
    members: members.map(({ id, isLearner = false }) => ({ id, isLearner })),
  };
  const { log, tail } = await readTail(wal, { appliedIndex, acceptsPuts: false, configuration }, signal);
  if (log.memberId !== memberId || log.clusterId !== clusterId) {
    const found = `member ${log.memberId} of cluster ${log.clusterId}`;
    throw new Error(`${wal} belongs to ${found}, but etcd runs member ${memberId} of cluster ${clusterId}`);
  }
  return dataOf({ log, tail, revision, database: stored, members });
}

interface StoppedMember {
  readonly log: WalFacts & LogBeginning;
  /** Facts from the database, without the writes that only the log contains. */
  readonly database: KeyspaceFacts;
  readonly tail: LogTail;
  /** The members of the last configuration, with their names and URLs from the database. */
  readonly members: readonly MemberRecord[];
}

type MemberRecord = Membership['members'][number];

/**
 * Reads the data of a stopped member from its files.
 *
 * @throws {AgentError} The errors of `readWal` and `Verifier.readFactsAndMembers`.
 */
export async function readStoppedMember(
  { member, wal }: MemberPaths,
  verifier: Source['verifier'],
  signal: AbortSignal,
): Promise<StoppedMember> {
  const [{ facts: database, membership }, configuration] = await Promise.all([
    verifier.readFactsAndMembers(databaseIn(member), signal),
    readNewestConfiguration(snapDirIn(member)),
  ]);
  const { consistentIndex: appliedIndex = 0, authEnabled, alarms } = database;
  const acceptsPuts = !authEnabled && alarms.length === 0;
  const { log, tail } = await readTail(wal, { appliedIndex, acceptsPuts, configuration }, signal);
  const members = lastMembers({ tail, commitIndex: log.commitIndex, appliedIndex, database: membership });
  if (members === undefined) throw new Error(`${wal} does not contain the member list`);
  const recordOf = ({ id, isLearner = false }: { id: string; isLearner?: boolean }): MemberRecord => {
    const stored = membership.members.find((known) => known.id === id);
    return { name: '', peerUrls: [], clientUrls: [], ...stored, id, isLearner };
  };
  return { log, database, tail, members: members.map(recordOf) };
}

export function dataOfStoppedMember({ log, database, tail, members }: StoppedMember): MemberData {
  const { revision } = database;
  return dataOf({ log, tail, revision, database, members: members.map(toMemberId) });
}

type ReadTail = Pick<StoppedMember, 'log' | 'tail'>;

let lastTail: { readonly key: string; readonly read: ReadTail } | undefined;

/** A restore asks four times, and each read checks up to 64 MB. So an unchanged log is read once. */
async function readTail(wal: string, start: TailStart, signal: AbortSignal): Promise<ReadTail> {
  const stamp = await stampOfLog(wal);
  const key = JSON.stringify([stamp, start]);
  if (lastTail?.key === key) return lastTail.read;
  const read = await followTail(wal, start, signal);
  if (stamp !== undefined) lastTail = { key, read };
  return read;
}

async function followTail(wal: string, start: TailStart, signal: AbortSignal): Promise<ReadTail> {
  const afterIndex = Math.min(start.appliedIndex, start.configuration?.index ?? 0);
  const open = (): LogTail => new LogTail(start);
  const { facts, follower: tail } = await followWal(wal, { afterIndex, open }, signal);
  if (tail.missingIndex !== undefined) {
    throw new Error(
      `the database ends at raft index ${start.appliedIndex}, but ${wal} has no entry ${tail.missingIndex}`,
    );
  }
  return { log: { ...facts, ...(await readLogBeginning(wal, signal)) }, tail };
}

function toMemberId({ id, isLearner }: MemberRecord): MemberData['members'][number] {
  return isLearner ? { id, isLearner } : { id };
}

interface Counted extends Pick<StoppedMember, 'log' | 'tail'> {
  /** The revision before the tail. */
  readonly revision: number;
  readonly database: KeyspaceFacts | undefined;
  readonly members: MemberData['members'];
}

function dataOf({ log, tail, revision, database, members }: Counted): MemberData {
  const { auth, alarms = [] } = database ?? {};
  const { clusterId, memberId, lastTerm, lastIndex, firstIndex, origin } = log;
  const { writes, committedPuts, authIndex } = tail;
  return {
    clusterId,
    memberId,
    lastTerm,
    lastIndex,
    firstIndex,
    ...(origin === undefined ? {} : { origin }),
    revision: revision + writes.puts,
    revisionAtMost: revision + writes.puts + writes.maybe,
    committedRevision: revision + committedPuts,
    ...(auth === undefined ? {} : { auth }),
    ...(alarms.length === 0 ? {} : { alarms: alarms.slice(0, 64) }),
    ...(authIndex === undefined ? {} : { authIndex }),
    members: [...members],
  };
}

type Reader = Pick<Verifier, 'readFactsAndMembers'>;

interface LastRead {
  readonly path: string;
  readonly meta: Awaited<ReturnType<typeof readMetaPages>>;
  readonly facts: KeyspaceFacts;
}

const lastReads = new WeakMap<Reader, LastRead>();

/**
 * Reads the facts from the database of a running member. A read starts a thread, so the result is used again until etcd
 * commits a transaction.
 *
 * @throws {AgentError} The errors of `readMetaPages` and `Verifier.readFactsAndMembers`.
 */
async function readLiveFacts(path: string, reader: Reader, signal: AbortSignal): Promise<KeyspaceFacts> {
  const meta = await readMetaPages(path);
  const last = lastReads.get(reader);
  if (last?.path === path && sameMeta(last.meta, meta)) return last.facts;
  const { facts } = await reader.readFactsAndMembers(path, signal);
  lastReads.set(reader, { path, meta, facts });
  return facts;
}
