import { MAX_CLOCK_DIFFERENCE_MS } from '../../../base/text/age.ts';
import type { WantedPoint } from '../../../formats/log/point.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';

/** The times for which to list the pieces in the store, in milliseconds since 1970. */
export interface StoredWindow {
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
}

/**
 * Returns the part of the stored log that normally leads to a point. A day can have 86,400 pieces, and a list of all is
 * slow. The part begins one copy earlier than needed, because the nearest one can be damaged. Pure.
 */
export function windowFor(wanted: WantedPoint, copies: readonly SnapshotManifest[]): StoredWindow {
  const timeOf = ({ takenAt }: SnapshotManifest): number => Date.parse(takenAt);
  const isBefore = (copy: SnapshotManifest): boolean =>
    wanted.by === 'now' ||
    (wanted.by === 'time' ? timeOf(copy) <= wanted.atMs : copy.revision < wanted.revision);
  const sorted = copies.toSorted((a, b) => timeOf(a) - timeOf(b));
  const [first] = sorted.filter(isBefore).slice(-2);
  if (first === undefined) return {};
  const next = sorted[sorted.findLastIndex(isBefore) + 1];
  const untilMs = wanted.by === 'time' ? wanted.atMs : next && timeOf(next) + MAX_CLOCK_DIFFERENCE_MS;
  return { sinceMs: timeOf(first) - MAX_CLOCK_DIFFERENCE_MS, untilMs };
}
