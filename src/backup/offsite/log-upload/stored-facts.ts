import { MAX_STORED_RANGES, type StoredFacts } from '../../../formats/offsite/log-upload.ts';
import type { Hole } from '../../archive/find-hole.ts';

export function endOf({ ranges }: StoredFacts): number {
  return ranges.at(-1)?.lastIndex ?? 0;
}

/** Returns what two hosts know together. The order does not matter, so all hosts agree on the uploader. */
export function mergeFacts(one: StoredFacts, other: StoredFacts): StoredFacts {
  const ranges: StoredFacts['ranges'] = [];
  for (const range of [...one.ranges, ...other.ranges].sort((a, b) => a.firstIndex - b.firstIndex)) {
    const last = ranges.at(-1);
    if (last === undefined || range.firstIndex > last.lastIndex + 1) ranges.push({ ...range });
    else last.lastIndex = Math.max(last.lastIndex, range.lastIndex);
  }
  const lead = endOf(one) - endOf(other);
  const { by, lastMs } = lead > 0 || (lead === 0 && (one.by ?? '') >= (other.by ?? '')) ? one : other;
  const bases = [one.baseIndex, other.baseIndex].filter((index) => index !== undefined);
  const baseIndex = bases.length === 0 ? undefined : Math.max(...bases);
  return { ranges: ranges.slice(-MAX_STORED_RANGES), by, lastMs, baseIndex };
}

/** Returns the gaps between the ranges, the oldest first. Another host can have what the uploader missed. */
export function gapsOf({ ranges }: StoredFacts): Hole[] {
  return ranges
    .slice(1)
    .map(({ firstIndex }, place) => ({ afterIndex: ranges[place]?.lastIndex ?? 0, beforeIndex: firstIndex }));
}

/** The uploader needs this long to start its thread, and to tell the others. */
const FIRST_STEP_MS = 2000;
const STEP_MS = 1500;

/**
 * Returns how long a host lets the store lack entries before it takes over. It needs no election: each host waits longer than
 * the one before it in the alphabet, and two uploaders are harmless.
 *
 * @param place - The position of this host among the sorted names of all hosts.
 */
export function patienceMs(everyMs: number, place: number): number {
  return 1.5 * everyMs + FIRST_STEP_MS + place * STEP_MS;
}
