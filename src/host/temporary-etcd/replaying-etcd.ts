import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '../../base/agent-error.ts';
import { runInThread } from '../../base/threads/run-in-thread.ts';
import { memberBuilder } from '../../etcd/data-directory/member-builder.ts';
import { databaseOf, snapDirOf } from '../../etcd/data-directory/paths.ts';
import { identifyCluster } from '../../etcd/data-directory/restored-cluster.ts';
import { bootEtcd } from './boot-etcd.ts';
import type { Driven, EtcdToDrive } from './drive-etcd.ts';
import { EtcdEnded } from './etcd-ended.ts';
import { ABSENT_MEMBER, PEER_SOCKET, replayFlags, TEMPORARY_MEMBER } from './etcd-flags.ts';
import type { EtcdPrograms } from './find-programs.ts';
import type { Course } from './replay-round.ts';
import type { ReplayContext } from './replay-types.ts';
import { whileEtcdWorks } from './while-etcd-works.ts';

interface RoundToRun extends Course, Pick<EtcdToDrive, 'firstStop' | 'revision' | 'finishesCompaction'> {
  readonly programs: EtcdPrograms;
  /** A scratch directory on the file system of `database`. */
  readonly scratch: string;
  readonly database: string;
  /** See `readRequests`. */
  readonly requestFile: string;
  /** The positions of the stops among the requests. */
  readonly positions: readonly number[];
}

/** The second voter never starts. Without a leader, etcd applies its log, but lets no lease expire. */
const CLUSTER = {
  token: 'lifeboat-replay',
  members: [TEMPORARY_MEMBER, ABSENT_MEMBER].map(({ name, peerUrl }) => ({ name, peerUrls: [peerUrl] })),
};

/**
 * Starts etcd on a database and a new log, and kills it when the database has the entries.
 *
 * @throws {AgentError} `TEST_RESTORE_UNAVAILABLE`, and the errors of `BuildMember`. Then `database` is missing.
 */
export async function runRound(
  context: ReplayContext,
  round: RoundToRun,
  signal: AbortSignal,
): Promise<Driven> {
  const { scratch, database, requestFile, positions, firstStop } = round;
  const dataDir = join(scratch, 'data');
  await mkdir(snapDirOf(dataDir), { recursive: true, mode: 0o700 });
  await rename(database, databaseOf(dataDir));
  const requests = { path: requestFile, committed: (positions[firstStop] ?? 0) + 1 };
  const member = { dataDir, name: TEMPORARY_MEMBER.name, cluster: CLUSTER, requests };
  await memberBuilder(context.threadProgram)(member, signal);
  await rm(requestFile);
  const driven = await runEtcd(context, { ...round, dataDir }, signal);
  await rename(databaseOf(dataDir), database);
  await rm(dataDir, { recursive: true });
  return driven;
}

async function runEtcd(
  { threadProgram, bcryptCost, stallMs, clock }: ReplayContext,
  { programs, scratch, positions, dataDir, ...round }: RoundToRun & { readonly dataDir: string },
  signal: AbortSignal,
): Promise<Driven> {
  const { launcher, etcd: program } = programs;
  const [directory, flags] = [join(scratch, 'run'), replayFlags(program.version, await bcryptCost?.(signal))];
  await rm(directory, { recursive: true, force: true });
  await using etcd = await bootEtcd({ program: program.path, launcher, directory, dataDir, flags, clock });
  const { clusterId, members } = identifyCluster(CLUSTER);
  const idOf = ({ name }: { readonly name: string }): string =>
    members.find((member) => member.name === name)?.id ?? '';
  const params: EtcdToDrive = {
    ...round,
    dataDir,
    peerSocket: `/proc/${etcd.pid}/cwd/${PEER_SOCKET}`,
    ids: { cluster: clusterId, member: idOf(TEMPORARY_MEMBER), absent: idOf(ABSENT_MEMBER) },
    stops: positions.map((position) => members.length + position),
  };
  try {
    return (await whileEtcdWorks(
      { etcd, stallMs, stallKey: 'snapshots.stallSeconds', clock },
      signal,
      (watched) =>
        runInThread(threadProgram, { job: 'drive-etcd', params, isUrgent: true }, { signal: watched }),
    )) as Driven;
  } catch (cause) {
    if (!(cause instanceof EtcdEnded)) throw cause;
    throw new AgentError('TEST_RESTORE_UNAVAILABLE', `the temporary ${cause.message}`, { cause });
  }
}
