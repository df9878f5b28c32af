import type { CronTimes } from '../../base/time/cron-expression.ts';
import { isDueOn, isEveryHour, type ZoneOffset } from './due-times.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 86_400_000;

/** Weekdays and leap years repeat after 28 years. Two such cycles contain each pause in full. */
const CALENDAR = { fromMs: Date.UTC(2028, 0, 1), days: 56 * 366 };

/** Returns the longest time between two runs, with the changes of the clocks in the year after `fromMs`. */
export function longestPauseMs(times: CronTimes, offsetAt: ZoneOffset, fromMs: number): number {
  const pauseMs = longestLocalPauseMs(times);
  const changeMs = clockChangeMs(offsetAt, fromMs);
  const isSameAfterChange =
    isEveryHour(times) &&
    pauseMs <= HOUR_MS &&
    times.minutes.every((minute) => times.minutes.includes((minute + changeMs / 60_000) % 60));
  return isSameAfterChange ? pauseMs : pauseMs + changeMs;
}

/** Returns the longest time between two runs, by the local clock. It does not depend on today's date. */
function longestLocalPauseMs(times: CronTimes): number {
  const timesOfDayMs = times.hours.flatMap((hour) =>
    times.minutes.flatMap((minute) =>
      times.seconds.map((second) => ((hour * 60 + minute) * 60 + second) * 1000),
    ),
  );
  const busyMs = (timesOfDayMs.at(-1) ?? 0) - (timesOfDayMs[0] ?? 0);
  const daysMs = Array.from({ length: CALENDAR.days }, (_, index) => CALENDAR.fromMs + index * DAY_MS);
  const dueDaysMs = daysMs.filter((dayMs) => isDueOn(new Date(dayMs), times));
  return Math.max(largestGap(timesOfDayMs), largestGap(dueDaysMs) - busyMs);
}

function clockChangeMs(offsetAt: ZoneOffset, fromMs: number): number {
  const offsetsMs = Array.from({ length: 27 }, (_, index) => offsetAt(fromMs + index * 14 * DAY_MS));
  return Math.max(...offsetsMs) - Math.min(...offsetsMs);
}

function largestGap(ascending: readonly number[]): number {
  return ascending.reduce(
    (largest, value, index) => Math.max(largest, value - (ascending[index - 1] ?? value)),
    0,
  );
}
