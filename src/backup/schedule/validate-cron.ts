import { createTask, validate } from 'node-cron';
import { messageOf } from '../../base/errors/agent-error.ts';
import { parseCron, type CronTimes } from '../../base/time/cron-expression.ts';
import { zoneOffsetOf } from './due-times.ts';

/** Returns why a cron expression is invalid or never due, or why the time zone is unknown, or `undefined`. */
export function validateCron(expression: string, timeZone: string): string | undefined {
  const times = parseCron(expression);
  if ('problem' in times) return times.problem;
  const patterns = patternsOf(times);
  if (patterns.length === 0) return 'is never due: its day of month is impossible in its months';
  try {
    zoneOffsetOf(timeZone);
    for (const pattern of patterns) createTask(pattern, () => undefined, { timezone: 'UTC' }).getNextRuns(1);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

/**
 * Returns patterns for node-cron that together have these times. node-cron always requires both the day of month and the day
 * of week, so "either" needs two patterns. Leaves out a pattern for a date that does not exist.
 */
export function patternsOf({
  seconds,
  minutes,
  hours,
  days,
  months,
  weekdays,
  isEitherDay,
}: CronTimes): string[] {
  const pattern = (day: string, weekday: string): string =>
    [seconds.join(), minutes.join(), hours.join(), day, months.join(), weekday].join(' ');
  const patterns = isEitherDay
    ? [pattern(days.join(), '*'), pattern('*', weekdays.join())]
    : [pattern(days.join(), weekdays.join())];
  return patterns.filter((one) => validate(one));
}
