import type { Clock } from '../../../base/time/clock.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { isInFuture, undatedKind } from './dates.ts';

/** Returns dates from which an age can be computed, also while snapshots are dated in the future. */
export class UsableDates {
  readonly #clock: Clock;
  /** For snapshots dated in the future: ID to milliseconds since the epoch. */
  readonly #firstSeenMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns the time of the newest snapshot whose data has a known age, never in the future. If its
   * date is in the future, this is the time when this agent first saw it, or the earlier time of its
   * file.
   *
   * @param newestFirst - The snapshots to choose from.
   * @param modifiedMs - Returns the time of a snapshot's file.
   * @returns ISO 8601 in UTC, or `undefined` if there is no such snapshot.
   */
  async ofNewest(
    newestFirst: readonly SnapshotManifest[],
    modifiedMs: (id: string) => Promise<number>,
  ): Promise<string | undefined> {
    const newest = newestFirst.find((manifest) => undatedKind(manifest) === undefined);
    if (newest === undefined) return undefined;
    const nowMs = this.#clock.now();
    const takenMs = isInFuture(newest, nowMs)
      ? await this.#firstSeen(newest.id, modifiedMs)
      : Date.parse(newest.takenAt);
    return new Date(Math.min(takenMs, nowMs)).toISOString();
  }

  async #firstSeen(id: string, modifiedMs: (id: string) => Promise<number>): Promise<number> {
    const known = this.#firstSeenMs.get(id);
    if (known !== undefined) return known;
    const fileMs = await modifiedMs(id).catch(() => Infinity);
    const seenMs = Math.min(fileMs, this.#clock.now());
    this.#firstSeenMs.set(id, seenMs);
    return seenMs;
  }
}
