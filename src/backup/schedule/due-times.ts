import type { CronTimes } from '../../base/time/cron-expression.ts';

const SECOND_MS = 1000;
const DAY_MS = 86_400_000;
/** No time zone changes its clocks twice within this time. */
const STEADY_MS = 7 * DAY_MS;

/** Returns by how much the local clock is ahead of UTC at a time. */
export type ZoneOffset = (timeMs: number) => number;

/** @throws {RangeError} For an unknown time zone. */
export function zoneOffsetOf(timeZone: string): ZoneOffset {
  const format = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' });
  return (timeMs) => {
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d\d):(\d\d)/.exec(format.format(timeMs)) ?? [];
    return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  };
}

/**
 * Returns the first due time after `afterMs`. The expression must be due on some day.
 *
 * - Runs that a change of the clocks skips become one run at the change. An expression for every
 *   hour needs none.
 * - A local time that comes twice is due the first time. With `isRepeated`, it is due both times.
 */
export function nextDueMs(times: CronTimes, offsetAt: ZoneOffset, afterMs: number): number {
  let fromMs = Math.floor(afterMs / SECOND_MS) * SECOND_MS;
  let offsetMs = offsetAt(fromMs);
  for (;;) {
    const dueMs = nextOnClock(times, fromMs + offsetMs) - offsetMs;
    const changeMs = findChange(offsetAt, offsetMs, fromMs + SECOND_MS, dueMs);
    if (changeMs === undefined) {
      if (times.isRepeated || !isSecondPass(offsetAt, dueMs)) return dueMs;
      fromMs = dueMs;
      continue;
    }
    const skippedMs = offsetAt(changeMs) - offsetMs;
    if (dueMs < changeMs + skippedMs && !isEveryHour(times)) return changeMs;
    fromMs = changeMs - SECOND_MS;
    offsetMs += skippedMs;
  }
}

export function isEveryHour({ hours }: CronTimes): boolean {
  return hours.length === 24;
}

/** `date` shows the local day in UTC. */
export function isDueOn(date: Date, { days, months, weekdays, isEitherDay }: CronTimes): boolean {
  if (!months.includes(date.getUTCMonth() + 1)) return false;
  const [isDay, isWeekday] = [days.includes(date.getUTCDate()), weekdays.includes(date.getUTCDay())];
  return isEitherDay ? isDay || isWeekday : isDay && isWeekday;
}

/** The argument and the result are readings of a clock that never changes. */
function nextOnClock(times: CronTimes, afterMs: number): number {
  for (let dayMs = Math.floor(afterMs / DAY_MS) * DAY_MS; ; dayMs += DAY_MS) {
    if (!isDueOn(new Date(dayMs), times)) continue;
    const minutesMs = times.hours.flatMap((hour) =>
      times.minutes.map((minute) => dayMs + (hour * 60 + minute) * 60_000),
    );
    for (const minuteMs of minutesMs.filter((startMs) => startMs + 60_000 > afterMs)) {
      const second = times.seconds.find((one) => minuteMs + one * SECOND_MS > afterMs);
      if (second !== undefined) return minuteMs + second * SECOND_MS;
    }
  }
}

/** Returns the first second from `firstMs` to `lastMs` that has another offset. */
function findChange(
  offsetAt: ZoneOffset,
  offsetMs: number,
  firstMs: number,
  lastMs: number,
): number | undefined {
  let [beforeMs, changedMs] = [firstMs - SECOND_MS, firstMs];
  while (offsetAt(changedMs) === offsetMs) {
    if (changedMs === lastMs) return undefined;
    [beforeMs, changedMs] = [changedMs, Math.min(changedMs + STEADY_MS, lastMs)];
  }
  while (changedMs - beforeMs > SECOND_MS) {
    const middleMs = beforeMs + Math.floor((changedMs - beforeMs) / 2 / SECOND_MS) * SECOND_MS;
    if (offsetAt(middleMs) === offsetMs) beforeMs = middleMs;
    else changedMs = middleMs;
  }
  return changedMs;
}

/** Whether the local clock has shown this time before, because it was set back. */
function isSecondPass(offsetAt: ZoneOffset, timeMs: number): boolean {
  const earlierOffsetMs = offsetAt(timeMs - DAY_MS);
  const backMs = earlierOffsetMs - offsetAt(timeMs);
  return backMs > 0 && offsetAt(timeMs - backMs) === earlierOffsetMs;
}
