import { joined, type TimeRange } from '../../../backup/pieces/coverage.ts';
import { MAX_COVERED_TIMES, type CoveredList } from '../../../formats/log/log-status.ts';
import { timeRangesOf } from './covered-text.ts';

// The times to which a restore can go back, as the status has them. Pure.

export function coveredListOf(ranges: readonly TimeRange[]): CoveredList {
  return joined(ranges)
    .slice(-MAX_COVERED_TIMES)
    .map(({ fromMs, toMs }) => ({ from: new Date(fromMs).toISOString(), to: new Date(toMs).toISOString() }));
}

/** Returns the times that any host covers. `undefined` if no host tells. */
export function mergeCovered(hosts: readonly (CoveredList | undefined)[]): CoveredList | undefined {
  const lists = hosts.filter((list) => list !== undefined);
  return lists.length === 0 ? undefined : coveredListOf(timeRangesOf(lists.flat()));
}
