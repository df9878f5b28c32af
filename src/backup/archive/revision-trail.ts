import { canRaiseRevision } from '../../etcd/wal/requests/replay-risks.ts';
import type { Checkpoint } from '../../formats/log/log-piece.ts';
import type { LogEntry } from '../pieces/log-block.ts';

/** A revision that the member had after one of the entries from `fromIndex` to `toIndex`. */
export interface RevisionSample {
  readonly fromIndex: number;
  readonly toIndex: number;
  readonly revision: number;
}

/** Enough for the seconds between a checkpoint of a peer and its question. */
const MAX_CHECKPOINTS = 32;
const MAX_WITHOUT_WRITE = 16_384;

/** The last checkpoints of the member. They bound its revision at any entry near them. Pure. */
export class RevisionTrail {
  #checkpoints: Checkpoint[] = [];
  /** The last entries that cannot raise the revision. Each other one adds at most 1. */
  #withoutWrite: number[] = [];

  get last(): Checkpoint | undefined {
    return this.#checkpoints.at(-1);
  }

  addEntry({ index, request }: LogEntry): void {
    if (!canRaiseRevision(request) && this.#withoutWrite.push(index) > 2 * MAX_WITHOUT_WRITE)
      this.#withoutWrite = this.#withoutWrite.slice(-MAX_WITHOUT_WRITE);
  }

  addCheckpoint(checkpoint: Checkpoint): void {
    if (checkpoint.index > (this.last?.index ?? 0))
      this.#checkpoints = [...this.#checkpoints, checkpoint].slice(-MAX_CHECKPOINTS);
  }

  /** For a member that can come back with another database. */
  forgetCheckpoints(): void {
    this.#checkpoints = [];
  }

  /**
   * Returns the bounds of the revision after an entry. `undefined` if the evidence contradicts
   * itself.
   */
  boundsAt(index: number, live: RevisionSample): { atLeast: number; atMost: number } | undefined {
    const nearest = [
      this.#checkpoints.findLast((each) => each.index <= index),
      this.#checkpoints.find((each) => each.index >= index),
    ].flatMap((each) => (each ? [{ ...each, fromIndex: each.index, toIndex: each.index }] : []));
    const samples = [live, ...nearest];
    const atLeast = Math.max(0, ...samples.map((each) => each.revision - this.#writes(index, each.toIndex)));
    const atMost = Math.min(...samples.map((each) => each.revision + this.#writes(each.fromIndex, index)));
    return atLeast <= atMost ? { atLeast, atMost } : undefined;
  }

  #writes(afterIndex: number, lastIndex: number): number {
    const without = this.#withoutWrite.filter((index) => index > afterIndex && index <= lastIndex);
    return Math.max(0, lastIndex - afterIndex - without.length);
  }
}
