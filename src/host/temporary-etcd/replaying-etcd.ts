import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import { runInThread } from '../../base/threads/run-in-thread.ts';
import { memberBuilder } from '../../etcd/data-directory/member-builder.ts';
import { databaseOf, snapDirOf } from '../../etcd/data-directory/paths.ts';
import { identifyCluster } from '../../etcd/data-directory/restored-cluster.ts';
import { bootEtcd, type TemporaryEtcd } from './boot-etcd.ts';
import type { Driven, EtcdToDrive } from './drive-etcd.ts';
import { EtcdEnded } from './etcd-ended.ts';
import { ABSENT_MEMBER, PEER_SOCKET, replayFlags, TEMPORARY_MEMBER } from './etcd-flags.ts';
import type { EtcdPrograms } from './find-programs.ts';
import type { Course } from './replay-round.ts';
import type { ReplayContext } from './replay-types.ts';
import { whileEtcdWorks } from './while-etcd-works.ts';

interface EtcdToStart {
  readonly programs: EtcdPrograms;
  /** A scratch directory on the file system of `database`. */
  readonly scratch: string;
  readonly database: string;
}

interface RoundToRun extends Course, Pick<EtcdToDrive, 'firstStop' | 'revision' | 'requestFile'> {
  /** The positions of the stops among the requests. */
  readonly positions: readonly number[];
}

/** The second voter never starts. The agent leads in its name, so etcd lets no lease expire. */
const CLUSTER = {
  token: 'lifeboat-replay',
  members: [TEMPORARY_MEMBER, ABSENT_MEMBER].map(({ name, peerUrl }) => ({ name, peerUrls: [peerUrl] })),
};

/** etcd compacts in the background. The database grows with each round that this lags behind. */
const MAX_COMPACTION_LAG_ROUNDS = 3;

/**
 * A temporary etcd that applies rounds of requests to a database. While it runs, the file is not at
 * its path. Disposing kills etcd, and only `stop` puts the file back.
 *
 * Its methods throw `TEST_RESTORE_UNAVAILABLE`, and the errors of `BuildMember`.
 */
export class ReplayingEtcd implements AsyncDisposable {
  readonly #context: ReplayContext;
  readonly #toStart: EtcdToStart;
  readonly #dataDir: string;
  #etcd: TemporaryEtcd | undefined;
  /** The last entry in the log of the temporary etcd. */
  #lastIndex = 0;
  /** The revision of the last requested compaction, after each of the last rounds. */
  #compactions: number[] = [];

  constructor(context: ReplayContext, toStart: EtcdToStart) {
    this.#context = context;
    this.#toStart = toStart;
    this.#dataDir = join(toStart.scratch, 'data');
  }

  /** Starts etcd if it does not run. No round may follow one that ended before its last stop. */
  async apply({ positions, ...round }: RoundToRun, signal: AbortSignal): Promise<Driven> {
    const etcd = (this.#etcd ??= await this.#start(signal));
    const { clusterId, members } = identifyCluster(CLUSTER);
    const idOf = ({ name }: { readonly name: string }): string =>
      members.find((member) => member.name === name)?.id ?? '';
    const params: EtcdToDrive = {
      ...round,
      dataDir: this.#dataDir,
      peerSocket: `/proc/${etcd.pid}/cwd/${PEER_SOCKET}`,
      ids: { cluster: clusterId, member: idOf(TEMPORARY_MEMBER), absent: idOf(ABSENT_MEMBER) },
      afterIndex: this.#lastIndex,
      stops: positions.map((position) => this.#lastIndex + position),
      compactedRevision: this.#compactions.at(-MAX_COMPACTION_LAG_ROUNDS),
    };
    const driven = (await this.#run(etcd, { job: 'drive-etcd', params }, signal)) as Driven;
    this.#lastIndex = (params.stops.at(-1) ?? 0) + 1;
    this.#compactions = [...this.#compactions.slice(-MAX_COMPACTION_LAG_ROUNDS), driven.compactRevision];
    return driven;
  }

  /** Kills etcd, and puts the database back. Does nothing if etcd does not run. */
  async stop(
    { finishesCompaction }: { readonly finishesCompaction: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    if (this.#etcd === undefined) return;
    const params = { dataDir: this.#dataDir, compactedRevision: this.#compactions.at(-1) };
    if (finishesCompaction) await this.#run(this.#etcd, { job: 'await-compaction', params }, signal);
    await this[Symbol.asyncDispose]();
    await rename(databaseOf(this.#dataDir), this.#toStart.database);
    await rm(this.#dataDir, { recursive: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const etcd = this.#etcd;
    this.#etcd = undefined;
    await etcd?.[Symbol.asyncDispose]();
  }

  async #start(signal: AbortSignal): Promise<TemporaryEtcd> {
    const { threadProgram, bcryptCost, clock } = this.#context;
    const { programs, scratch, database } = this.#toStart;
    const dataDir = this.#dataDir;
    await mkdir(snapDirOf(dataDir), { recursive: true, mode: 0o700 });
    await rename(database, databaseOf(dataDir));
    await memberBuilder(threadProgram)({ dataDir, name: TEMPORARY_MEMBER.name, cluster: CLUSTER }, signal);
    [this.#lastIndex, this.#compactions] = [CLUSTER.members.length, []];
    const { launcher, etcd: program } = programs;
    const [directory, flags] = [
      join(scratch, 'run'),
      replayFlags(program.version, await bcryptCost?.(signal)),
    ];
    await rm(directory, { recursive: true, force: true });
    return await bootEtcd({ program: program.path, launcher, directory, dataDir, flags, clock });
  }

  async #run(
    etcd: TemporaryEtcd,
    job: { readonly job: string; readonly params: unknown },
    signal: AbortSignal,
  ): Promise<unknown> {
    const { threadProgram, stallMs, clock } = this.#context;
    try {
      return await whileEtcdWorks(
        { etcd, stallMs, stallKey: 'snapshots.stallSeconds', clock },
        signal,
        (watched) => runInThread(threadProgram, { ...job, isUrgent: true }, { signal: watched }),
      );
    } catch (cause) {
      if (!(cause instanceof EtcdEnded)) throw cause;
      throw new AgentError('TEST_RESTORE_UNAVAILABLE', `the temporary ${cause.message}`, { cause });
    }
  }
}
