import { formatDuration } from './units.ts';

/** Two clocks, or one clock before and after a correction, normally differ by less. */
export const MAX_CLOCK_DIFFERENCE_MS = 60_000;

/**
 * Formats the age of `time`: `32m 0s ago`, or `2h 0m in the future` if a clock is wrong. Clocks of two hosts can differ by a
 * few seconds: then it is `just now`.
 */
export function formatAge(time: string, nowMs: number): string {
  const ageMs = nowMs - Date.parse(time);
  if (ageMs < -MAX_CLOCK_DIFFERENCE_MS) return `${formatDuration(-ageMs)} in the future`;
  return ageMs < 1000 ? 'just now' : `${formatDuration(ageMs)} ago`;
}

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
] as const;

/** Like `formatAge`, with the largest unit only: `12 min ago`. For tables and summaries. */
export function formatRoughAge(time: string, nowMs: number): string {
  const ageMs = nowMs - Date.parse(time);
  const largest = UNITS.find(([, unitMs]) => ageMs >= unitMs);
  return largest === undefined
    ? formatAge(time, nowMs)
    : `${Math.floor(ageMs / largest[1])} ${largest[0]} ago`;
}
