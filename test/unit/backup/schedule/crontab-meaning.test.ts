import { afterEach, expect, test, vi } from 'vitest';
import { longestWaitOf, startTicker } from '../../../../src/backup/schedule/cron-ticker.ts';
import { nextDueMs, zoneOffsetOf } from '../../../../src/backup/schedule/due-times.ts';
import { longestPauseMs } from '../../../../src/backup/schedule/longest-pause.ts';
import { validateCron } from '../../../../src/backup/schedule/validate-cron.ts';
import { parseCron } from '../../../../src/base/time/cron-expression.ts';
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
  ['*/20 * * * *', '2027-10-30T12:00:00Z', 20 * MINUTE_MS],
  ['0 12 * * *', '2027-10-30T00:00:00Z', 25 * HOUR_MS],
])('the longest pause of %j covers the end of daylight saving time', async (cron, from, pauseMs) => {
  const due = await dueTimes(cron, from, 2 * DAY_MS, 'Europe/Berlin');
  const pauses = due.slice(1).map((date, index) => Number(date) - Number(due[index]));
  expect(Math.max(...pauses)).toBe(pauseMs);
  expect(longestWaitOf(cron, 'Europe/Berlin')).toBe(pauseMs);
});

/** Each time is one hour before the clocks change. */
const CHANGES = {
  'New York, 02:00 to 01:00': ['America/New_York', '2027-11-07T05:00Z'],
  'New York, 02:00 to 03:00': ['America/New_York', '2027-03-14T06:00Z'],
  'Berlin, 03:00 to 02:00': ['Europe/Berlin', '2027-10-31T00:00Z'],
  'Lord Howe, 02:00 to 01:30': ['Australia/Lord_Howe', '2027-04-03T14:00Z'],
  'Lord Howe, 02:00 to 02:30': ['Australia/Lord_Howe', '2027-10-02T14:30Z'],
  'Santiago, Sunday 00:00 to Saturday 23:00': ['America/Santiago', '2027-04-04T02:00Z'],
  'Santiago, Sunday 00:00 to 01:00': ['America/Santiago', '2027-09-05T03:00Z'],
  'Chatham, 02:45 to 03:45': ['Pacific/Chatham', '2027-09-25T13:00Z'],
} as const;

test.each<[keyof typeof CHANGES, string, number[]]>([
  ['New York, 02:00 to 01:00', '10,40 * * * *', [-50, -20, 10, 40, 70, 100]],
  ['New York, 02:00 to 01:00', '@hourly', [0, 60]],
  ['New York, 02:00 to 01:00', '30 0-23 * * *', [-30, 30, 90]],
  ['New York, 02:00 to 01:00', '*/30 1 * * *', [-30, 0, 30]],
  ['New York, 02:00 to 01:00', '30 1 * * *', [-30]],
  ['Berlin, 03:00 to 02:00', '30 2 * * *', [-30]],
  ['Berlin, 03:00 to 02:00', '30 * * * *', [-30, 30, 90]],
  ['New York, 02:00 to 03:00', '30 * * * *', [-30, 30, 90]],
  ['New York, 02:00 to 03:00', '7 10,40 2 * * *', [0]],
  ['New York, 02:00 to 03:00', '0 2,3 * * *', [0]],
  ['New York, 02:00 to 03:00', '30 2 * * mon', []],
  ['Lord Howe, 02:00 to 01:30', '45 1 * * *', [-15]],
  ['Lord Howe, 02:00 to 01:30', '45 * * * *', [-15, 15, 75]],
  ['Lord Howe, 02:00 to 02:30', '10,40 2 * * *', [0, 10]],
  ['Santiago, Sunday 00:00 to Saturday 23:00', '@daily', [60]],
  ['Santiago, Sunday 00:00 to Saturday 23:00', '30 * * * sat', [-30, 30]],
  ['Santiago, Sunday 00:00 to 01:00', '@weekly', [0]],
  ['Chatham, 02:45 to 03:45', '7 3 * * *', [0]],
])('in %s, %j is due at the minutes %j after the change', async (change, cron, minutes) => {
  const [timeZone, from] = CHANGES[change];
  const changeMs = Date.parse(from) + HOUR_MS;
  const due = await dueTimes(cron, from, (minutes.length === 0 ? 26 : 3) * HOUR_MS, timeZone);
  const afterChange = due.map((date) => (Number(date) - changeMs) / MINUTE_MS);
  expect(afterChange.filter((minute) => minute < 120)).toEqual(minutes);
});

test('a ticker that starts in the repeated hour does not repeat the daily run', async () => {
  const due = await dueTimes('30 1 * * *', '2027-11-07T06:10Z', 25 * HOUR_MS, 'America/New_York');
  expect(due).toEqual([new Date('2027-11-08T06:30Z')]);
});

test.each(Object.entries(CHANGES))('in %s, no pause is longer than the longest', (_, [timeZone, from]) => {
  const offsetAt = zoneOffsetOf(timeZone);
  for (const cron of ['*/30 * * * *', '15 * * * *', '0 */12 * * *', '*/10 2 * * *', '15 2 * * *', '@daily']) {
    const times = parseCron(cron);
    if ('problem' in times) throw new Error(times.problem);
    const longestMs = longestPauseMs(times, offsetAt, Date.parse(from));
    for (let dueMs = Date.parse(from) - DAY_MS; dueMs < Date.parse(from) + DAY_MS;) {
      const nextMs = nextDueMs(times, offsetAt, dueMs);
      expect(nextMs - dueMs).toBeLessThanOrEqual(longestMs);
      dueMs = nextMs;
    }
  }
});
