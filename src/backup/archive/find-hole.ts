import { momentText } from '../../base/text/moment-text.ts';
import type { PieceSummary, ChainId } from '../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { isBaseFrom, logStartOf } from '../catalog/ranking/base-index.ts';
import { stretchesOf } from '../pieces/coverage.ts';

// How far the pieces of one chain continue a base. Pure.

/** The entries between two indices are missing. The entries at these indices exist. */
export interface Hole {
  readonly afterIndex: number;
  /** `Infinity` if no later entry is stored. */
  readonly beforeIndex: number;
}

export interface Continuation {
  /** The last entry that a replay reaches. */
  readonly lastIndex: number;
  /** A replay has all writes up to this time. */
  readonly untilMs: number;
  /** The oldest first. */
  readonly holes: readonly Hole[];
}

/** @param expectedIndex - The last entry that the pieces should have. */
export function continuationOf(
  base: SnapshotManifest,
  pieces: readonly PieceSummary[],
  expectedIndex = 0,
): Continuation {
  const baseIndex = logStartOf(base).afterIndex;
  const later = pieces.filter(({ lastIndex }) => lastIndex > baseIndex);
  const holes: Hole[] = [];
  let afterIndex = baseIndex;
  for (const { firstIndex, lastIndex } of stretchesOf(later)) {
    if (firstIndex > afterIndex + 1) holes.push({ afterIndex, beforeIndex: firstIndex });
    afterIndex = lastIndex;
  }
  if (afterIndex < expectedIndex) holes.push({ afterIndex, beforeIndex: expectedIndex + 1 });
  const lastIndex = holes[0]?.afterIndex ?? afterIndex;
  const untilMs = later
    .filter((piece) => piece.lastIndex <= lastIndex)
    .reduce((latest, { lastMs = 0 }) => Math.max(latest, lastMs), Date.parse(base.takenAt));
  return { lastIndex, untilMs, holes };
}

export function holeText({ untilMs }: Continuation, problem = 'a file of the log is missing'): string {
  return `the log has a hole after ${momentText(untilMs)}: ${problem}`;
}

/** Returns the snapshot from which a replay to the end of a chain needs the fewest entries. */
export function lastBaseOf(
  manifests: readonly SnapshotManifest[],
  chain: ChainId,
): SnapshotManifest | undefined {
  return manifests
    .filter((each) => isBaseFrom(each, chain, 0))
    .sort(
      (a, b) => logStartOf(b).afterIndex - logStartOf(a).afterIndex || b.takenAt.localeCompare(a.takenAt),
    )[0];
}

/** A check that somebody waits for reads no more than this. */
const MAX_READ = { pieces: 400, bytes: 32 << 20 };

/** Returns the pieces that a check has the time to read. Damage to the oldest would lose the most. */
export function withinReadLimit<P extends PieceSummary>(pieces: readonly P[]): P[] {
  let sizeBytes = 0;
  return pieces
    .toSorted((a, b) => a.firstIndex - b.firstIndex)
    .slice(0, MAX_READ.pieces)
    .filter((piece) => (sizeBytes += piece.sizeBytes) <= MAX_READ.bytes);
}
