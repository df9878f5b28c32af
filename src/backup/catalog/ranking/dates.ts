import { MAX_CLOCK_DIFFERENCE_MS } from '../../../base/text/age.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';

// Dates of snapshots come from the clock of the host that took them, which can be wrong.

/** Returns true if the clock was ahead when the snapshot was taken, or is behind now. */
export function isInFuture({ takenAt }: Pick<SnapshotManifest, 'takenAt'>, nowMs: number): boolean {
  return Date.parse(takenAt) > nowMs + MAX_CLOCK_DIFFERENCE_MS;
}

/**
 * Returns the kind of a snapshot if the age of its data is unknown: a copied or imported file does not
 * show when etcd wrote its newest data. `undefined` if `takenAt` is the time of the data. This is also
 * true for a pinned copy, because etcd commits everything first.
 */
export function undatedKind({
  kind,
  method,
}: Pick<SnapshotManifest, 'kind' | 'method'>): 'copied' | 'imported' | undefined {
  return kind === 'streamed' || method === 'pinned-copy' ? undefined : kind;
}

/** How a copy whose time is known is stored. Earlier releases trust `takenAt` only for `streamed`. */
export function copyThatEarlierReleasesDate(): { kind: 'streamed'; method: 'offline-copy' } {
  return { kind: 'streamed', method: 'offline-copy' };
}

/**
 * Decides whether the newest snapshot is too old. An `unchanged` one is old but has all data:
 * the schedule skips its snapshots while nothing is written.
 */
export function freshnessOf(
  newest: { readonly takenAt: string; readonly revision: number },
  now: {
    readonly nowMs: number;
    readonly staleAfterMs: number | undefined;
    readonly memberRevision: number | undefined;
  },
): { readonly state: 'fresh' | 'unchanged' | 'stale'; readonly ageMs: number } {
  const { nowMs, staleAfterMs = Infinity, memberRevision } = now;
  const ageMs = Math.max(0, nowMs - Date.parse(newest.takenAt));
  if (ageMs <= staleAfterMs) return { state: 'fresh', ageMs };
  return { state: newest.revision === memberRevision ? 'unchanged' : 'stale', ageMs };
}

/** The message for snapshots with a date in the future. */
export function futureDatesText(count: number, example: string): string {
  return count === 1
    ? `snapshot ${example} is dated in the future`
    : `${count} snapshots are dated in the future, for example ${example}`;
}

export const FUTURE_DATES_HINT =
  'Check the clock of this host: `timedatectl`. When it is right, take a new snapshot: `lifeboat snapshot save`.';
