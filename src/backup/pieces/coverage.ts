import { compareHistories, originOf, type SnapshotHistory } from '../../formats/cluster/history.ts';
import type { PieceSummary } from '../../formats/log/log-piece.ts';

// Which entries and times the pieces of one chain cover. Pure.

/** After a longer pause between looks, the new entries have no known time, and begin a piece. */
export const MAX_LOOK_DISTANCE_MS = 5000;

/** Consecutive entries of one chain, and the pieces that have them. */
export interface Stretch<P extends PieceSummary = PieceSummary> {
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The pieces with these entries, in the order in which the caller gave them. */
  readonly pieces: readonly P[];
}

/** A range of time in milliseconds since 1970. Both ends are included. */
export interface TimeRange {
  readonly fromMs: number;
  readonly toMs: number;
}

/** A snapshot from which a replay can begin. */
export interface Base {
  /** The last raft entry in the snapshot. */
  readonly index: number;
  readonly takenAtMs: number;
  readonly history?: SnapshotHistory | undefined;
}

/** Returns the stretches of one chain, the oldest first. */
export function stretchesOf<P extends PieceSummary>(pieces: readonly P[]): Stretch<P>[] {
  const ranges: { firstIndex: number; lastIndex: number }[] = [];
  for (const { firstIndex, lastIndex } of pieces.toSorted((a, b) => a.firstIndex - b.firstIndex)) {
    const last = ranges.at(-1);
    if (last === undefined || firstIndex > last.lastIndex + 1) ranges.push({ firstIndex, lastIndex });
    else last.lastIndex = Math.max(last.lastIndex, lastIndex);
  }
  return ranges.map((range) => ({
    ...range,
    pieces: pieces.filter(
      ({ firstIndex }) => firstIndex >= range.firstIndex && firstIndex <= range.lastIndex,
    ),
  }));
}

/** Whether a base names the history of some pieces. Without origins, the link decides when they are read. */
function isNamedBy({ history = {} }: Base, pieces: readonly PieceSummary[]): boolean | undefined {
  const chain = pieces.find(({ origin }) => origin !== undefined) ?? pieces[0] ?? {};
  const found = compareHistories({ ...chain, origin: history.origin }, chain);
  if (found !== 'unknown') return found === 'same';
  return originOf(chain) === history.origin && history.link !== undefined ? true : undefined;
}

/** Returns the bases from which a replay can reach the end of a stretch, the oldest first. */
export function basesOf<B extends Base>(
  { firstIndex, lastIndex, pieces }: Stretch,
  bases: readonly B[],
): B[] {
  // A snapshot that names no history, and is older than its last entry, is from an earlier one.
  const beginMs = pieces.find((piece) => piece.firstIndex === firstIndex)?.afterMs ?? 0;
  return bases
    .filter(({ index }) => index >= firstIndex - 1 && index <= lastIndex)
    .filter((base) => isNamedBy(base, pieces) ?? (base.index < firstIndex || base.takenAtMs >= beginMs))
    .sort((a, b) => a.index - b.index || a.takenAtMs - b.takenAtMs);
}

/** Returns the times that can be restored: they have a mark, and entries without a gap since a base. */
export function coveredTimes(pieces: readonly PieceSummary[], bases: readonly Base[]): TimeRange[] {
  return joined(
    stretchesOf(pieces).flatMap((stretch) => {
      const beginMs = Math.min(...basesOf(stretch, bases).map(({ takenAtMs }) => takenAtMs));
      return markedTimes(stretch)
        .filter(({ toMs }) => toMs >= beginMs)
        .map(({ fromMs, toMs }) => ({ fromMs: Math.max(fromMs, beginMs), toMs }));
    }),
  );
}

/** Returns the times for which the marks of a stretch tell where the log ended. */
export function markedTimes({ pieces }: Stretch): TimeRange[] {
  const byIndex = pieces.toSorted((a, b) => a.firstIndex - b.firstIndex);
  const ranges: TimeRange[] = [];
  let furthest: PieceSummary | undefined;
  for (const piece of byIndex) {
    const own = timesOf(piece);
    if (own !== undefined) ranges.push(own);
    // The time from the end of a piece to the look before the next is covered: it had no write.
    const [fromMs, toMs] = [furthest?.lastMs, piece.afterMs];
    if (fromMs !== undefined && toMs !== undefined && fromMs <= toMs) ranges.push({ fromMs, toMs });
    if (piece.lastIndex > (furthest?.lastIndex ?? 0)) furthest = piece;
  }
  return joined(ranges);
}

/** Returns the times that a piece covers by itself. */
export function timesOf({ afterMs, firstMs, lastMs }: PieceSummary): TimeRange | undefined {
  if (firstMs === undefined || lastMs === undefined) return undefined;
  const followsPause = afterMs === undefined || firstMs - afterMs > MAX_LOOK_DISTANCE_MS;
  return { fromMs: followsPause ? firstMs : Math.min(afterMs, firstMs), toMs: lastMs };
}

/** Returns the ranges without overlaps, the oldest first. */
export function joined(ranges: readonly TimeRange[]): TimeRange[] {
  const all: { fromMs: number; toMs: number }[] = [];
  for (const { fromMs, toMs } of ranges.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = all.at(-1);
    if (last === undefined || fromMs > last.toMs) all.push({ fromMs, toMs });
    else last.toMs = Math.max(last.toMs, toMs);
  }
  return all;
}
