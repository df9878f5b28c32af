import { COMPACTION } from '../../etcd/wal/requests/encode-request.ts';
import { canRaiseRevision } from '../../etcd/wal/requests/replay-risks.ts';
import { requestTypeOf } from '../../etcd/wal/requests/write-kind.ts';
import type { Checkpoint } from '../../formats/log/log-piece.ts';
import { newerVersion } from '../discovery/programs/etcd-release.ts';
import { withoutHiddenWrites, type DueCheckpoint, type CheckedRun } from './checkpoints.ts';
import type { ReplayEntry, ReplayRun, ReplayTarget } from './replay-types.ts';

// Decides which entries the temporary etcd gets at a time, and where it can stop. Pure.

/** An entry after which the replay can stop. An empty entry follows it: see `driveEtcd`. */
export interface Stop extends Pick<ReplayRun, 'atMs' | 'revisionAtMost'>, Omit<ReplayEntry, 'request'> {
  /** The position of the entry among the requests of the round, from 1 on. */
  readonly position: number;
  readonly checkpoint?: DueCheckpoint | undefined;
  /** The newest release that logged an entry of the round up to here. */
  readonly etcdVersion?: string | undefined;
}

export interface RoundRules {
  readonly target: ReplayTarget;
  readonly maxBytes: number;
  readonly skipsCompactions: boolean;
}

/** The memory that etcd needs for an entry in addition to its request. */
const ENTRY_BYTES = 128;
/** A round ends after this many marks at or above the target: each is only an upper bound. */
const MAX_RUNS_PAST_TARGET = 16;

export class Round {
  /** Where etcd can stop. After the jumps, from one stop to the next, the revision rises by at most 1. */
  stops: Stop[] = [];
  /** How many of the first stops are known to be no further than the target. */
  jumps = 0;
  sizeBytes = 0;
  readonly #rules: RoundRules;
  #position = 0;
  #etcdVersion: string | undefined;
  #runsPastTarget = 0;
  /** The last added entry, unless it is already a stop. */
  #open: Stop | undefined;

  constructor(rules: RoundRules) {
    this.#rules = rules;
  }

  get isFull(): boolean {
    return this.sizeBytes >= this.#rules.maxBytes || this.#runsPastTarget >= MAX_RUNS_PAST_TARGET;
  }

  /** Whether the target revision can be among these entries. */
  get mayReachTarget(): boolean {
    return this.jumps < this.stops.length;
  }

  /** Adds a request that is not in the log, and that does not raise the revision. */
  addOwn(request: Buffer): Buffer[] {
    this.#position += 1;
    return [request];
  }

  /** Adds entries to the round. Returns the requests to write for them. */
  add(run: CheckedRun): (Buffer | undefined)[] {
    const { revisionAtMost, checkpoint, note } = run;
    const isBelow = isBelowTarget(revisionAtMost, this.#rules.target);
    this.#etcdVersion = newerVersion(this.#etcdVersion, note?.etcdVersion);
    // Without the member's compactions, etcd would refuse other reads than the member did.
    const requests = this.#addEntries(this.#rules.skipsCompactions ? run : withoutHiddenWrites(run), isBelow);
    if (isBelow) {
      while (this.stops.length > 0 && this.#canPassLastStop(checkpoint)) this.stops.pop();
      this.jumps = this.stops.length + 1;
    } else if (checkpoint !== undefined) this.#runsPastTarget = MAX_RUNS_PAST_TARGET;
    else if (revisionAtMost !== undefined) this.#runsPastTarget += 1;
    return [...requests, ...this.addStop()];
  }

  #addEntries(
    { entries, atMs, revisionAtMost, checkpoint }: CheckedRun,
    isBelow: boolean,
  ): (Buffer | undefined)[] {
    const requests: (Buffer | undefined)[] = [];
    const etcdVersion = this.#etcdVersion;
    for (const { index, term, request } of entries) {
      requests.push(this.#isSkipped(request) ? undefined : request);
      this.sizeBytes += ENTRY_BYTES + (request?.length ?? 0);
      this.#position += 1;
      const due = index === checkpoint?.index ? checkpoint : undefined;
      this.#open = {
        position: this.#position,
        index,
        term,
        atMs,
        revisionAtMost,
        etcdVersion,
        checkpoint: due,
      };
      if (!isBelow && canRaiseRevision(request)) requests.push(...this.addStop());
    }
    return requests;
  }

  #canPassLastStop(next: DueCheckpoint | undefined): boolean {
    const last = this.stops.at(-1)?.checkpoint;
    return last === undefined || (last.allWrote && next?.allWrote === true);
  }

  /** Makes the last entry a stop. Returns the requests to write for that. */
  addStop(): undefined[] {
    if (this.#open === undefined) return [];
    this.stops.push(this.#open);
    this.#open = undefined;
    this.#position += 1;
    this.sizeBytes += ENTRY_BYTES;
    return [undefined];
  }

  #isSkipped(bytes: Buffer | undefined): boolean {
    if (bytes === undefined || !this.#rules.skipsCompactions) return false;
    return requestTypeOf({ bytes, sizeBytes: bytes.length }) === COMPACTION;
  }
}

export function targetRevision(target: ReplayTarget): number | undefined {
  return target !== 'end' && 'revision' in target ? target.revision : undefined;
}

/** The stops of a round. `checkpoints` has one item for each. */
export interface Course extends Pick<Round, 'jumps'> {
  readonly checkpoints: readonly (Checkpoint | undefined)[];
}

/**
 * Returns the furthest stop that is not after a checkpoint, or after the write of the target.
 *
 * @param reached - The number of the last stop that was applied, from 0 on. -1 before the first.
 */
export function nextStop({ jumps, checkpoints }: Course, reached: number, missingRevisions: number): number {
  const furthest =
    reached < jumps - 1 ? jumps - 1 : Math.min(reached + missingRevisions, checkpoints.length - 1);
  let stop = reached + 1;
  while (stop < furthest && checkpoints[stop] === undefined) stop += 1;
  return stop;
}

function isBelowTarget(revisionAtMost: number | undefined, target: ReplayTarget): boolean {
  const revision = targetRevision(target);
  return revision === undefined || (revisionAtMost ?? Infinity) < revision;
}
