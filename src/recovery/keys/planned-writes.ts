import type { ChangePlace } from '../../etcd/mvcc/changes/keyspace-entries.ts';

/**
 * One value to write: its place in the snapshot, and the expected state of the key in the cluster.
 */
export interface PlannedWrite extends ChangePlace {
  /**
   * Mod revision of the key in the cluster, 0 if it was missing. The write needs the same revision.
   */
  readonly guardRevision: number;
  /** The key is deleted. Its place is in the snapshot of the present state. */
  readonly isDeletion?: true;
}

/**
 * A compact list. It stores three numbers per write, so a plan for a million keys needs tens of
 * megabytes.
 */
export class PlannedWrites implements Iterable<PlannedWrite> {
  /** A deletion has a negative guard. */
  readonly #numbers: number[] = [];

  get count(): number {
    return this.#numbers.length / 3;
  }

  add({ modRevision, sub, guardRevision, isDeletion }: PlannedWrite): void {
    this.#numbers.push(modRevision, sub, isDeletion ? -guardRevision : guardRevision);
  }

  *[Symbol.iterator](): Generator<PlannedWrite> {
    for (let at = 0; at < this.#numbers.length; at += 3) {
      const [modRevision = 0, sub = 0, guardRevision = 0] = this.#numbers.slice(at, at + 3);
      yield {
        modRevision,
        sub,
        guardRevision: Math.abs(guardRevision),
        ...(guardRevision < 0 && { isDeletion: true }),
      };
    }
  }
}
