import { afterEach, expect, test, vi } from 'vitest';
import { longestWaitOf, startTicker } from '../../../../src/backup/schedule/cron-ticker.ts';
import { validateCron } from '../../../../src/backup/schedule/validate-cron.ts';
import { silentLog } from '../../../support/silent-log.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

afterEach(() => {
  vi.useRealTimers();
});

/** Lets the ticker run on a replaced clock, and returns the times at which it was due. */
async function dueTimes(cron: string, from: string, forMs: number, timeZone = 'UTC'): Promise<Date[]> {
  vi.useFakeTimers({ now: new Date(from) });
  const due = new Set<number>();
  const note = (date: Date): void => {
    due.add(date.getTime());
  };
  const ticker = startTicker({ cron, timeZone, log: silentLog, onDue: note, onMissed: note });
  const announced = ticker.next();
  await vi.advanceTimersByTimeAsync(forMs);
  await ticker.stop();
  const dates = [...due].map((ms) => new Date(ms));
  expect(dates[0]).toEqual(announced);
  return dates;
}

// 1 February 2027 is a Monday.
test.each([
  ['0 3 10,15 * mon', [1, 8, 10, 15, 22]],
  ['0 0 3 10,15 * MON', [1, 8, 10, 15, 22]],
  ['0 3 31 2 fri', [5, 12, 19, 26]],
  ['0 3 */2 * mon', [1, 15]],
  ['0 3 1-7 * */7', [7]],
  ['0 3 * * 7', [7, 14, 21, 28]],
  ['0 3 * * sat-sun', [6, 7, 13, 14, 20, 21, 27, 28]],
  ['0 3 * * 5-7/2', [5, 7, 12, 14, 19, 21, 26, 28]],
  ['0\t3\t2-20/9  jan-mar\t*', [2, 11, 20]],
  ['@weekly', [7, 14, 21, 28]],
])('%j is due on the days %j of February 2027', async (cron, days) => {
  expect(validateCron(cron, 'UTC')).toBeUndefined();
  const due = await dueTimes(cron, '2027-02-01T00:30:00Z', 27.5 * DAY_MS - HOUR_MS);
  expect(due.map((date) => date.getUTCDate())).toEqual(days);
});

test.each([
  ['* * * * * *', 1000],
  ['*/7 * * * *', 7 * MINUTE_MS],
  ['@hourly', HOUR_MS],
  ['@daily', DAY_MS],
  ['@midnight', DAY_MS],
  ['@monthly', 31 * DAY_MS],
  ['@yearly', 366 * DAY_MS],
  ['@annually', 366 * DAY_MS],
  ['* 8-17 * * *', 14 * HOUR_MS + MINUTE_MS],
  ['*/5 * * * 1-5', 2 * DAY_MS + 5 * MINUTE_MS],
  ['0 * * jan-nov *', 31 * DAY_MS + HOUR_MS],
  ['0 3 1 * mon', 7 * DAY_MS],
  ['0 0 31 * *', 61 * DAY_MS],
  ['0 0 29 2 *', 1461 * DAY_MS],
])('the longest pause of %j is %i ms', (cron, pauseMs) => {
  expect(longestWaitOf(cron, 'UTC')).toBe(pauseMs);
});

test.each([
  ['*/20 * * * *', '2027-10-30T12:00:00Z', 80 * MINUTE_MS],
  ['0 12 * * *', '2027-10-30T00:00:00Z', 25 * HOUR_MS],
])('the longest pause of %j covers the end of daylight saving time', async (cron, from, pauseMs) => {
  const due = await dueTimes(cron, from, 2 * DAY_MS, 'Europe/Berlin');
  const pauses = due.slice(1).map((date, index) => Number(date) - Number(due[index]));
  expect(Math.max(...pauses)).toBe(pauseMs);
  expect(longestWaitOf(cron, 'Europe/Berlin')).toBe(pauseMs);
});
