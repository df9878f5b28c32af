import type { CronTimes } from '../../base/cron-expression.ts';

const DAY_MS = 86_400_000;

/** Weekdays and leap years repeat after 28 years. Two such cycles contain each pause in full. */
const CALENDAR = { fromMs: Date.UTC(2028, 0, 1), days: 56 * 366 };

/** Returns the longest time between two runs, by the local clock. It does not depend on today's date. */
export function longestPauseMs(times: CronTimes): number {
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

/** Returns by how much the clocks of a time zone change in the year after `from`. A pause can be longer by this much. */
export function clockChangeMs(timeZone: string, from: Date): number {
  const format = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' });
  const offsetsMs = Array.from({ length: 27 }, (_, index) => {
    const text = format.format(from.getTime() + index * 14 * DAY_MS);
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d\d):(\d\d)/.exec(text) ?? [];
    return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  });
  return Math.max(...offsetsMs) - Math.min(...offsetsMs);
}

function isDueOn(date: Date, { days, months, weekdays, isEitherDay }: CronTimes): boolean {
  if (!months.includes(date.getUTCMonth() + 1)) return false;
  const [isDay, isWeekday] = [days.includes(date.getUTCDate()), weekdays.includes(date.getUTCDay())];
  return isEitherDay ? isDay || isWeekday : isDay && isWeekday;
}

function largestGap(ascending: readonly number[]): number {
  return ascending.reduce(
    (largest, value, index) => Math.max(largest, value - (ascending[index - 1] ?? value)),
    0,
  );
}
