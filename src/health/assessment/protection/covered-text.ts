import type { TimeRange } from '../../../backup/pieces/coverage.ts';
import { momentText } from '../../../base/text/moment-text.ts';
import type { CoveredList } from '../../../formats/log/log-status.ts';

// Shows the times to which a restore can go back. The web page uses this too. Pure.

export function timeRangesOf(covered: CoveredList): TimeRange[] {
  return covered.map(({ from, to }) => ({ fromMs: Date.parse(from), toMs: Date.parse(to) }));
}

export function timeGapsOf(ranges: readonly TimeRange[]): TimeRange[] {
  return ranges.slice(1).map(({ fromMs }, index) => ({ fromMs: ranges[index]?.toMs ?? 0, toMs: fromMs }));
}

/** Returns `from … to …`, and the number of gaps. `--at` takes both times as they are. */
export function coveredText(covered: CoveredList): string {
  const ranges = timeRangesOf(covered);
  const [first, last] = [ranges[0], ranges.at(-1)];
  if (first === undefined || last === undefined) return 'to no time yet';
  const gaps = ranges.length - 1;
  const withGaps = gaps === 0 ? '' : `, with ${gaps === 1 ? '1 gap' : `${gaps} gaps`}`;
  return `${rangeText({ fromMs: first.fromMs, toMs: last.toMs })}${withGaps}`;
}

/** Shows whole seconds that are inside the range, if it has any. */
export function rangeText({ fromMs, toMs }: TimeRange): string {
  const inside = [Math.ceil(fromMs / 1000) * 1000, Math.floor(toMs / 1000) * 1000] as const;
  const [from, to] = inside[0] <= inside[1] ? inside : [fromMs, toMs];
  return `from ${momentText(from)} to ${momentText(to)}`;
}
