import type { Verifier } from '../../backup/catalog/verifier.ts';
import { messageOf } from '../../base/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import type { MemberStatus } from '../../etcd/client/maintenance.ts';
import { databaseIn, snapDirIn, type MemberPaths } from '../../etcd/data-directory/paths.ts';
import type { KeyspaceFacts } from '../../etcd/mvcc/keyspace-facts.ts';
import type { Membership } from '../../etcd/mvcc/membership.ts';
import { LogTail, type TailStart } from '../../etcd/wal/log-tail.ts';
import { followWal, type WalFacts } from '../../etcd/wal/read-wal.ts';
import { readNewestConfiguration } from '../../etcd/wal/snapshot-files.ts';
import type { HostFacts } from '../../formats/host-facts.ts';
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
  readonly verifier: Pick<Verifier, 'readFactsAndMembers'>;
  /** Missing if etcd is stopped or does not respond. */
  readonly running?: RunningMember | undefined;
}

/**
 * Reads the data of a member: from etcd and its write-ahead log, or only from the files if etcd is stopped or does not
 * respond. Changes nothing. Returns the reason if the data cannot be read, and nothing if there is no data.
 */
export async function readMemberData(
  { files, verifier, running }: Source,
  signal: AbortSignal,
): Promise<Pick<HostFacts, 'data' | 'dataProblem'>> {
  try {
    if (running !== undefined) return { data: await readRunning(files, running, signal) };
    if (!(await pathExists(files.member))) return {};
    return { data: dataOfStoppedMember(await readStoppedMember(files, verifier, signal)) };
  } catch (error) {
    signal.throwIfAborted();
    return { dataProblem: messageOf(error).slice(0, 8192) };
  }
}

async function readRunning(
  { wal }: MemberPaths,
  { etcd, status, members }: RunningMember,
  signal: AbortSignal,
): Promise<MemberData> {
  // etcd reads revision and applied index one after the other. The index from before cannot skip a write.
  const { revision } = await etcd.status(signal);
  const { raftAppliedIndex: appliedIndex, memberId, clusterId } = status;
  const configuration = {
    index: appliedIndex,
    members: members.map(({ id, isLearner = false }) => ({ id, isLearner })),
  };
  const { facts, tail } = await readTail(wal, { appliedIndex, acceptsPuts: false, configuration }, signal);
  if (facts.memberId !== memberId || facts.clusterId !== clusterId) {
    const found = `member ${facts.memberId} of cluster ${facts.clusterId}`;
    throw new Error(`${wal} belongs to ${found}, but etcd runs member ${memberId} of cluster ${clusterId}`);
  }
  return dataOf(facts, { revision, writes: tail.writes, members });
}

interface StoppedMember {
  readonly log: WalFacts;
  /** Facts from the database, without the writes that only the log contains. */
  readonly database: KeyspaceFacts;
  readonly writes: LogTail['writes'];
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
  const { facts: log, tail } = await readTail(wal, { appliedIndex, acceptsPuts, configuration }, signal);
  const members = lastMembers({ tail, commitIndex: log.commitIndex, appliedIndex, database: membership });
  if (members === undefined) throw new Error(`${wal} does not contain the member list`);
  const recordOf = ({ id, isLearner = false }: { id: string; isLearner?: boolean }): MemberRecord => {
    const stored = membership.members.find((known) => known.id === id);
    return { name: '', peerUrls: [], clientUrls: [], ...stored, id, isLearner };
  };
  return { log, database, writes: tail.writes, members: members.map(recordOf) };
}

export function dataOfStoppedMember({ log, database, writes, members }: StoppedMember): MemberData {
  const { revision } = database;
  const data = dataOf(log, { revision, writes, members: members.map(toMemberId) });
  return { ...data, committedRevision: revision };
}

async function readTail(wal: string, start: TailStart, signal: AbortSignal) {
  const afterIndex = Math.min(start.appliedIndex, start.configuration?.index ?? 0);
  const open = (): LogTail => new LogTail(start);
  const { facts, follower: tail } = await followWal(wal, { afterIndex, open }, signal);
  if (tail.missingIndex !== undefined) {
    throw new Error(
      `the database ends at raft index ${start.appliedIndex}, but ${wal} has no entry ${tail.missingIndex}`,
    );
  }
  return { facts, tail };
}

function toMemberId({ id, isLearner }: MemberRecord): MemberData['members'][number] {
  return isLearner ? { id, isLearner } : { id };
}

interface Counted {
  readonly revision: number;
  readonly writes: LogTail['writes'];
  readonly members: MemberData['members'];
}

function dataOf(
  { clusterId, memberId, lastTerm, lastIndex }: WalFacts,
  { revision, writes, members }: Counted,
): MemberData {
  return {
    ...{ clusterId, memberId, lastTerm, lastIndex },
    revision: revision + writes.puts,
    revisionAtMost: revision + writes.puts + writes.maybe,
    members: [...members],
  };
}
