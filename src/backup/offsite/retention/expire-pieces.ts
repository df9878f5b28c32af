import { compareHistories } from '../../../formats/cluster/history.ts';
import { basesOf, stretchesOf, type Base, type Stretch } from '../../pieces/coverage.ts';
import { MAX_CLOCK_OFFSET_MS } from '../../stores/remote/remote-store.ts';
import type { StoredPiece } from '../stored-log/list-pieces.ts';

// Which pieces `prune` removes from the store, and which copies it must leave for the others. Pure.

/** A usable off-site copy from which a replay can begin. */
export interface StoredBase extends Base {
  readonly id: string;
  readonly clusterId: string;
  /** Its history has ended, so the pieces after the last such base have its last writes. */
  readonly isOfEnded?: boolean;
}

export interface PieceExpiry {
  /** The pieces to remove, the oldest first, so that an interrupted removal leaves no gap. */
  readonly expired: readonly StoredPiece[];
  readonly baseIds: ReadonlySet<string>;
}

/**
 * Keeps what a replay to any time in the window needs: the last copy before the window, and the pieces after it. The
 * pieces after the last copy of a cluster that has stopped stay, too: they have its last writes.
 *
 * @param windowStartMs - By the clock of the store.
 */
export function expirePieces(
  pieces: readonly StoredPiece[],
  bases: readonly StoredBase[],
  windowStartMs: number,
): PieceExpiry {
  const lastStoredMs = pieces.reduce((latest, { storedAtMs }) => Math.max(latest, storedAtMs), 0);
  const kept = new Set(pieces.filter(({ storedAtMs }) => storedAtMs >= windowStartMs));
  const baseIds = new Set<string>();
  const chains = new Map(pieces.map((piece) => [piece.clusterId + (piece.origin ?? ''), piece]));
  for (const chain of chains.values()) {
    const ofCluster = bases.filter(({ clusterId }) => clusterId === chain.clusterId);
    for (const stretch of stretchesOf(pieces.filter((piece) => compareHistories(piece, chain) !== 'other'))) {
      const isOver = stretch.pieces.every(
        ({ storedAtMs }) => storedAtMs < Math.min(windowStartMs, lastStoredMs),
      );
      const needed = neededBases(stretch, ofCluster, windowStartMs).filter(
        ({ isOfEnded }) => !isOver || isOfEnded,
      );
      for (const { id } of needed) baseIds.add(id);
      for (const piece of stretch.pieces) if (needed.some((base) => follows(piece, base))) kept.add(piece);
    }
  }
  const expired = pieces.filter((piece) => !kept.has(piece)).sort((a, b) => a.endMs - b.endMs);
  return { expired, baseIds };
}

/** Returns the last base before the window, and the next one, which later lets old pieces go. */
function neededBases(stretch: Stretch, bases: readonly StoredBase[], windowStartMs: number): StoredBase[] {
  const byTime = basesOf(stretch, bases).sort((a, b) => a.takenAtMs - b.takenAtMs);
  return [
    byTime.findLast(({ takenAtMs }) => takenAtMs <= windowStartMs),
    byTime.find(({ takenAtMs }) => takenAtMs > windowStartMs),
  ].filter((base) => base !== undefined);
}

/** Whether a piece ends after a base, by index or time: an earlier history can have any index. */
function follows({ lastIndex, endMs }: StoredPiece, { index, takenAtMs }: Base): boolean {
  return lastIndex > index || endMs > takenAtMs + MAX_CLOCK_OFFSET_MS;
}
