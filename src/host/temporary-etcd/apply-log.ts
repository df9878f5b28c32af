import { randomBytes } from 'node:crypto';
import { mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '../../base/agent-error.ts';
import type { Clock } from '../../base/clock.ts';
import type { BuildMember, KeepMembership } from '../../etcd/data-directory/member-builder.ts';
import { databaseOf, snapDirOf, walDirOf } from '../../etcd/data-directory/paths.ts';
import type { UnappliedEntries } from '../../etcd/wal/copy-requests.ts';
import { LogTail } from '../../etcd/wal/log-tail.ts';
import { followWal } from '../../etcd/wal/read-wal.ts';
import type { LogPosition } from '../../etcd/wal/record-data.ts';
import { WAL_BYTES } from '../../etcd/wal/segments.ts';
import type { ProgramSources } from '../discovery/etcd-to-run.ts';
import { untilServing } from './ask-etcd.ts';
import { bootEtcd } from './boot-etcd.ts';
import { TEMPORARY_MEMBER } from './etcd-flags.ts';
import { findPrograms } from './find-programs.ts';
import { openScratch } from './scratch.ts';
import { whileEtcdWorks } from './while-etcd-works.ts';

export interface ApplyLogContext {
  readonly launch: ProgramSources;
  readonly buildMember: BuildMember;
  readonly keepMembership: KeepMembership;
  /** etcd fails after this time without activity. */
  readonly stallMs: number;
  readonly clock: Clock;
}

interface LogToApply {
  /** A copy of the member's database. It is replaced by the database with all entries. */
  readonly database: string;
  /** The original database of the member. */
  readonly memberDatabase: string;
  readonly log: UnappliedEntries;
  /** A directory on the file system of `database`, see `scratchRoot`. */
  readonly scratchRoot: string;
  /** The version of the member, if it responds. */
  readonly etcdVersion: string | undefined;
}

interface AppliedLog {
  /** The last entry in the database. */
  readonly logEnd: LogPosition;
  /** Whether leases may have expired in the temporary etcd, with their keys. */
  readonly mayLackLeases: boolean;
}

/**
 * Applies the entries that only the log of a member contains to a copy of its database. Starts a temporary etcd for it,
 * because only etcd knows the effect of each request.
 *
 * @throws {AgentError} `TEST_RESTORE_UNAVAILABLE`, and the errors of `BuildMember`. Then `database` is missing or incomplete.
 */
export type ApplyLog = (toApply: LogToApply, signal: AbortSignal) => Promise<AppliedLog>;

export function logApplier(context: ApplyLogContext): ApplyLog {
  return (toApply, signal) => applyLog(context, toApply, signal);
}

async function applyLog(
  context: ApplyLogContext,
  { database, memberDatabase, log, scratchRoot, etcdVersion }: LogToApply,
  signal: AbortSignal,
): Promise<AppliedLog> {
  const programs = await findPrograms(context.launch, etcdVersion, signal);
  await using scratch = await openScratch(scratchRoot, WAL_BYTES);
  const dataDir = join(scratch.path, 'data');
  const snapDir = snapDirOf(dataDir);
  await mkdir(snapDir, { recursive: true, mode: 0o700 });
  await rename(database, databaseOf(dataDir));
  const { name, peerUrl } = TEMPORARY_MEMBER;
  const token = `lifeboat-log-${randomBytes(12).toString('hex')}`;
  const cluster = { token, members: [{ name, peerUrls: [peerUrl] }] };
  const { logEnd } = await context.buildMember({ dataDir, name, cluster, log }, signal);
  if (logEnd === undefined) throw new Error('no log was copied');
  await runEtcd(context, { programs, directory: join(scratch.path, 'run'), dataDir }, signal);
  const lastIndex = cluster.members.length + logEnd.index - log.afterIndex;
  const mayLackLeases = await hasWritesAfter(walDirOf({ dataDir }), lastIndex, signal);
  await rename(databaseOf(dataDir), database);
  await context.keepMembership({ database, from: memberDatabase, logEnd }, signal);
  return { logEnd, mayLackLeases };
}

interface EtcdToRunOnce {
  readonly programs: Awaited<ReturnType<typeof findPrograms>>;
  readonly directory: string;
  readonly dataDir: string;
}

/** Starts etcd, which first applies its log, and stops it. */
async function runEtcd(
  { stallMs, clock }: ApplyLogContext,
  { programs, directory, dataDir }: EtcdToRunOnce,
  signal: AbortSignal,
): Promise<void> {
  const { launcher, etcd: program } = programs;
  await using etcd = await bootEtcd({ program: program.path, launcher, directory, dataDir, clock });
  await whileEtcdWorks({ etcd, stallMs, clock }, signal, (watched) =>
    untilServing({ endpoint: etcd.endpoint, clock }, watched),
  );
  if (await etcd.stop(signal)) return;
  throw new AgentError(
    'TEST_RESTORE_UNAVAILABLE',
    `the temporary etcd did not stop: ${await etcd.errorLines()}`,
  );
}

/** Reports whether etcd wrote keys after an entry. Without clients, only expired leases cause this. */
async function hasWritesAfter(wal: string, appliedIndex: number, signal: AbortSignal): Promise<boolean> {
  const open = (): LogTail => new LogTail({ appliedIndex, acceptsPuts: true, configuration: undefined });
  const { follower } = await followWal(wal, { afterIndex: appliedIndex, open }, signal);
  return follower.writes.puts + follower.writes.maybe > 0;
}
