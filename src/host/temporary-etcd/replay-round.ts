import { COMPACTION } from '../../etcd/wal/encode-request.ts';
import { requestTypeOf, writeKindOf } from '../../etcd/wal/write-kind.ts';
import type { ReplayEntry, ReplayRun, ReplayTarget } from './replay-types.ts';

// Decides which entries one start of the temporary etcd gets, and where it can stop. Pure.

/** An entry after which the replay can stop. An empty entry follows it: see `driveEtcd`. */
export interface Stop extends Pick<ReplayRun, 'atMs' | 'revisionAtMost'>, Omit<ReplayEntry, 'request'> {
  /** The position of the entry among the requests of the round, from 1 on. */
  readonly position: number;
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
  /** Where etcd can stop. From one stop to the next, the revision rises by at most 1. */
  stops: Stop[] = [];
  /** Whether the first stop is known to be no further than the target. */
  beginsWithJump = false;
  sizeBytes = 0;
  readonly #rules: RoundRules;
  #position = 0;
  #runsPastTarget = 0;
  /** The last added entry, unless it is already a stop. */
  #open: Stop | undefined;

  constructor(rules: RoundRules) {
    this.#rules = rules;
  }

  get isFull(): boolean {
    return this.sizeBytes >= this.#rules.maxBytes || this.#runsPastTarget >= MAX_RUNS_PAST_TARGET;
  }

  /** Adds a request that is not in the log, and that does not raise the revision. */
  addOwn(request: Buffer): Buffer[] {
    this.#position += 1;
    return [request];
  }

  /** Adds entries to the round. Returns the requests to write for them. */
  add({ entries, atMs, revisionAtMost }: ReplayRun): (Buffer | undefined)[] {
    const isBelow = isBelowTarget(revisionAtMost, this.#rules.target);
    if (!isBelow && revisionAtMost !== undefined) this.#runsPastTarget += 1;
    const requests: (Buffer | undefined)[] = [];
    for (const { index, term, request } of entries) {
      requests.push(this.#isSkipped(request) ? undefined : request);
      this.sizeBytes += ENTRY_BYTES + (request?.length ?? 0);
      this.#position += 1;
      this.#open = { position: this.#position, index, term, atMs, revisionAtMost };
      if (!isBelow && canWrite(request)) requests.push(...this.addStop());
    }
    if (!isBelow) return requests;
    [this.stops, this.beginsWithJump] = [[], true];
    return [...requests, ...this.addStop()];
  }

  /** Makes the last entry a stop. Returns the requests to write for that. */
  addStop(): undefined[] {
    if (this.#open === undefined) return [];
    this.stops.push(this.#open);
    this.#open = undefined;
    this.#position += 1;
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

/**
 * Returns the furthest stop that cannot be after the write of the target.
 *
 * @param reached - The number of the last stop that was applied, from 0 on. -1 before the first.
 */
export function nextStop(reached: number, missingRevisions: number, stopCount: number): number {
  return Math.min(reached + missingRevisions, stopCount - 1);
}

function isBelowTarget(revisionAtMost: number | undefined, target: ReplayTarget): boolean {
  const revision = targetRevision(target);
  return revision === undefined || (revisionAtMost ?? Infinity) < revision;
}

function canWrite(bytes: Buffer | undefined): boolean {
  return bytes !== undefined && ['put', 'maybe'].includes(writeKindOf({ bytes, sizeBytes: bytes.length }));
}
