import type { ThreadProgram } from '../../base/threads/run-in-thread.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { BlockNote, Checkpoint } from '../../formats/log/log-piece.ts';
import type { ProgramSources } from '../discovery/programs/etcd-to-run.ts';

export interface ReplayContext {
  readonly launch: ProgramSources;
  /** Returns the member's `--bcrypt-cost`, if it has one. See `replayFlags`. */
  readonly bcryptCost?: (signal: AbortSignal) => Promise<number | undefined>;
  readonly threadProgram: ThreadProgram;
  /** The replay fails if etcd shows no activity for this long. */
  readonly stallMs: number;
  readonly clock: Clock;
}

export interface ReplayEntry {
  readonly index: number;
  readonly term: number;
  /** `undefined` for an entry that the replay skips. See `requestForNewCluster`. */
  readonly request: Buffer | undefined;
}

/** The next consecutive entries for a replay, as `readChain` yields them. */
export interface ReplayRun {
  readonly entries: readonly ReplayEntry[];
  /** At this time, the committed log ended with the last entry. */
  readonly atMs?: number | undefined;
  /** An upper bound of etcd's revision after the last of these entries. */
  readonly revisionAtMost?: number | undefined;
  /** What the agent recorded of the live member. It can also be about other entries. */
  readonly note?: Pick<BlockNote, 'checkpoints' | 'etcdVersion'> | undefined;
  /** The entries are from the end of a member's own log. A later leader can have replaced them. */
  readonly mayBeUncommitted?: boolean | undefined;
}

/**
 * Where a replay ends. With a revision, it ends with the write that made it: later entries with the
 * same revision, such as a new lease or user, are not applied. `end` applies all entries.
 */
export type ReplayTarget = { readonly index: number } | { readonly revision: number } | 'end';

/** The state of the database after a round. */
export interface ReplayedRound {
  /** The path of the database. No process uses it until `onRound` returns. Only read it. */
  readonly database: string;
  /** The revision before this round. The file has every change after it. */
  readonly afterRevision: number;
  readonly revision: number;
  /** The last entry that was applied. */
  readonly index: number;
}

export interface ReplayOptions {
  /** The entries to apply. The replay skips those in the base, and reads only what it needs. */
  readonly runs: AsyncIterable<ReplayRun>;
  readonly target: ReplayTarget;
  /** The last entry in the database. Default: the one that it names, which can lag on etcd 3.4. */
  readonly afterIndex?: number | undefined;
  /** Called after each round with what the database has then. */
  readonly onState?: ((state: Replayed) => void) | undefined;
  /**
   * Called after each round. With this hook, each round compacts the earlier rounds, in place of the
   * compactions of the log. So the result is of no use as a snapshot.
   */
  readonly onRound?: ((round: ReplayedRound) => Promise<void>) | undefined;
  /** The size of the entries of one round. Tests make it small. */
  readonly roundBytes?: number | undefined;
}

/** A checkpoint with its number among those after the base. The base has the number 0. */
export interface CountedCheckpoint extends Checkpoint {
  readonly count: number;
}

export interface Replayed {
  /** The last checkpoint that the replay met. */
  readonly checked: CountedCheckpoint;
  /** The newest release that logged an entry of the replay, but at most that which applied it. */
  readonly etcdVersion?: string | undefined;
  /** The last entry in the database. */
  readonly index: number;
  /** The term of the last entry. 0 if no entry was applied and the base has no term. */
  readonly term: number;
  readonly revision: number;
  /** The revision before the first entry that may be uncommitted. Missing if none was applied. */
  readonly committedRevision?: number | undefined;
  /** The time of the mark that came with the last entry, or else of an earlier mark. */
  readonly atMs?: number | undefined;
}
