import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import type { ScheduleRecord } from '../../../../src/formats/snapshot/schedule-record.ts';
import { advance, openScheduleLab, until, type ScheduleLab } from '../../../support/schedule-lab.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

let lab: ScheduleLab;

beforeEach(async () => {
  lab = await openScheduleLab(new Date('2026-03-02T10:00:30Z'));
});

afterEach(async () => {
  vi.restoreAllMocks();
  await lab[Symbol.asyncDispose]();
});

test('runs the job at each due time and passes the time', async () => {
  const job = await lab.scheduled({ cron: '*/15 * * * *' });
  expect(job.schedule.status()).toMatchObject({ next: '2026-03-02T10:15:00.000Z', running: false });

  await advance(14 * MINUTE);
  expect(job.dues).toEqual([]);
  await advance(MINUTE);
  await job.idle();
  expect(job.schedule.status().counts.done).toBe(1);
  await advance(15 * MINUTE);
  await job.idle();
  expect(job.schedule.status().counts.done).toBe(2);

  expect(job.dues).toEqual(['2026-03-02T10:15:00.000Z', '2026-03-02T10:30:00.000Z']);
  expect(job.schedule.status()).toMatchObject({
    next: '2026-03-02T10:45:00.000Z',
    last: { dueAt: '2026-03-02T10:30:00.000Z', late: false, outcome: 'done' },
    dropped: 0,
    missed: 0,
  });
});

test('uses the configured time zone', async () => {
  const job = await lab.scheduled({ cron: '0 3 * * *', timeZone: 'Europe/Berlin' });
  expect(job.schedule.status().next).toBe('2026-03-03T02:00:00.000Z');
});

test('the next run is at the change of the clocks if summer time skips its time', async () => {
  vi.setSystemTime(new Date('2026-03-28T12:00:00Z'));
  const job = await lab.scheduled({ cron: '30 2 * * *', timeZone: 'Europe/Berlin' });
  // 02:30 does not exist on the 29th in Berlin.
  expect(job.schedule.status().next).toBe('2026-03-29T01:00:00.000Z');
});

test('delays a run by a random part of the jitter', async () => {
  const job = await lab.scheduled({ cron: '0 * * * *', jitterMs: 30_000, random: () => 0.5 });
  await advance(59 * MINUTE + 30_000 + 14_000);
  expect(job.schedule.status().running).toBe(true);
  expect(job.dues).toEqual([]);

  await advance(2000);
  await until(() => job.dues.length === 1);
  expect(job.schedule.status().last?.startedAt).toBe('2026-03-02T11:00:15.000Z');
});

test('drops and counts runs that are due during another run', async () => {
  const job = await lab.scheduled({ cron: '* * * * *', run: 'endless' });
  await advance(30_000);
  await until(() => job.dues.length === 1);
  await advance(3 * MINUTE);

  expect(job.dues).toHaveLength(1);
  expect(job.schedule.status()).toMatchObject({ running: true, dropped: 3, missed: 0 });
  job.finish();
  await job.idle();
  await advance(MINUTE);
  await until(() => job.dues.length === 2);
});

test('records a failed run and continues with the next one', async () => {
  const failure = new AgentError('NO_SPACE', 'the disk is full');
  const job = await lab.scheduled({ cron: '* * * * *', run: failure });
  await advance(30_000);
  await job.idle();
  expect(job.schedule.status().counts.failed).toBe(1);
  expect(job.schedule.status().last).toMatchObject({
    outcome: 'failed',
    error: { code: 'NO_SPACE', message: 'the disk is full' },
  });
  expect(job.said).toContain('error scheduled run failed');

  await advance(MINUTE);
  await job.idle();
  expect(job.schedule.status().counts.failed).toBe(2);
});

test('one late run replaces all runs that were missed while the agent was stopped', async () => {
  const before = await lab.scheduled({ cron: '0 * * * *' });
  await before.schedule.close();
  vi.setSystemTime(Date.now() + 5 * HOUR);

  const after = await lab.scheduled({ cron: '0 * * * *' });
  await after.idle();
  expect(after.schedule.status().counts.done).toBe(1);
  expect(after.dues).toEqual(['2026-03-02T11:00:00.000Z']);
  expect(after.schedule.status()).toMatchObject({ missed: 1, last: { late: true, outcome: 'done' } });
  expect(after.schedule.status().next).toBe('2026-03-02T16:00:00.000Z');

  await after.schedule.close();
  const again = await lab.scheduled({ cron: '0 * * * *' });
  expect(again.schedule.status()).toMatchObject({ running: false, missed: 1 });
});

test('without catchUp, counts a missed run once and does not repeat it', async () => {
  await (await lab.scheduled({ cron: '0 * * * *' })).schedule.close();
  vi.setSystemTime(Date.now() + 5 * HOUR);
  const after = await lab.scheduled({ cron: '0 * * * *', catchUp: false });
  expect(after.schedule.status()).toMatchObject({ running: false, missed: 1 });
  await after.schedule.close();
  const again = await lab.scheduled({ cron: '0 * * * *', catchUp: false });
  expect(again.schedule.status()).toMatchObject({ running: false, missed: 1 });
});

test('does not run at the first start or at a start before the next due time', async () => {
  const first = await lab.scheduled({ cron: '0 * * * *' });
  expect(first.schedule.status().running).toBe(false);
  await first.schedule.close();
  vi.setSystemTime(Date.now() + 20 * MINUTE);
  const second = await lab.scheduled({ cron: '0 * * * *' });
  expect(second.schedule.status()).toMatchObject({ running: false, missed: 0 });
});

test('catches up a run that was waiting for its jitter when the agent stopped', async () => {
  const before = await lab.scheduled({ cron: '0 * * * *', jitterMs: 30_000, random: () => 0.9 });
  await advance(59 * MINUTE + 30_000 + 1000);
  expect(before.schedule.status().running).toBe(true);
  await before.schedule.close();
  expect(before.dues).toEqual([]);

  const after = await lab.scheduled({ cron: '0 * * * *' });
  await until(() => after.dues.length === 1);
  expect(after.dues).toEqual(['2026-03-02T11:00:00.000Z']);
});

test('close aborts the run, waits for its end and records it as interrupted', async () => {
  const job = await lab.scheduled({ cron: '* * * * *', run: 'endless' });
  await advance(30_000);
  await until(() => job.dues.length === 1);
  expect((await lab.recordOnDisk()).last).toMatchObject({ dueAt: '2026-03-02T10:01:00.000Z' });
  expect((await lab.recordOnDisk()).last).not.toHaveProperty('endedAt');

  await job.schedule.close();
  expect(job.aborted()).toBe(true);
  expect(await lab.recordOnDisk()).toMatchObject({
    last: { outcome: 'interrupted', endedAt: '2026-03-02T10:01:00.000Z' },
    counts: { interrupted: 1, failed: 0 },
  });
  await advance(5 * MINUTE);
  expect(job.dues).toHaveLength(1);
});

test('repeats an interrupted run only once, because the run can be the cause of a crash', async () => {
  await writeFile(
    lab.recordPath,
    JSON.stringify({
      version: 1,
      nextDueAt: '2026-03-02T11:00:00.000Z',
      last: { dueAt: '2026-03-02T10:00:00.000Z', startedAt: '2026-03-02T10:00:01.000Z', late: false },
      counts: { done: 7, skipped: 0, failed: 0, interrupted: 0, dropped: 0, missed: 0 },
    } satisfies ScheduleRecord),
  );
  const second = await lab.scheduled({ cron: '0 * * * *', run: 'endless' });
  await until(() => second.dues.length === 1);
  expect(second.dues).toEqual(['2026-03-02T10:00:00.000Z']);
  expect(second.schedule.status().counts).toMatchObject({ done: 7, interrupted: 1 });
  await second.schedule.close();

  const third = await lab.scheduled({ cron: '0 * * * *' });
  expect(third.schedule.status()).toMatchObject({ running: false, counts: { interrupted: 2 } });
});

test('one run replaces all runs that were missed while the event loop was blocked', async () => {
  const job = await lab.scheduled({ cron: '* * * * * *', run: 'endless' });
  await advance(1000);
  await until(() => job.dues.length === 1);
  job.finish();
  await job.idle();
  expect(job.schedule.status().counts.done).toBe(1);

  vi.setSystemTime(Date.now() + 5500);
  await advance(1000);
  await until(() => job.dues.length === 2);
  expect(job.schedule.status().missed).toBeGreaterThanOrEqual(4);
});

test('does not repeat a run after the clock is set back slightly', async () => {
  const job = await lab.scheduled({ cron: '*/15 * * * *' });
  await advance(15 * MINUTE);
  await until(() => job.dues.length === 1);
  vi.setSystemTime(Date.now() - 1500);
  await advance(2 * MINUTE);
  expect(job.dues).toHaveLength(1);
});

test('continues after a clock that was years ahead is corrected', async () => {
  vi.setSystemTime(new Date('2031-01-01T00:00:30Z'));
  const job = await lab.scheduled({ cron: '0 * * * *' });
  expect(job.schedule.status().next).toBe('2031-01-01T01:00:00.000Z');

  vi.setSystemTime(new Date('2026-03-02T10:00:30Z'));
  await advance(2 * MINUTE);
  await advance(HOUR);
  await until(() => job.dues.length === 1);
  expect(job.dues).toEqual(['2026-03-02T11:00:00.000Z']);
});

test.each([
  ['ran while the clock was ahead', '2031-01-01T00:00:00.000Z'],
  ['only knew its next run', undefined],
])('a record that %s does not delay the next run', async (_case, endedAt) => {
  const last = { dueAt: '2031-01-01T00:00:00.000Z', startedAt: '2031-01-01T00:00:00.000Z', late: false };
  await writeFile(
    lab.recordPath,
    JSON.stringify({
      version: 1,
      nextDueAt: '2031-01-02T03:00:00.000Z',
      ...(endedAt === undefined ? {} : { last: { ...last, endedAt, outcome: 'done' } }),
      counts: { done: 1, skipped: 0, failed: 0, interrupted: 0, dropped: 0, missed: 0 },
    } satisfies ScheduleRecord),
  );
  const job = await lab.scheduled({ cron: '0 3 * * *' });
  await until(() => job.dues.length === 1);
  await job.idle();
  expect(job.schedule.status()).toMatchObject({ missed: 0, next: '2026-03-03T03:00:00.000Z' });
  await job.schedule.close();

  const again = await lab.scheduled({ cron: '0 3 * * *' });
  expect(again.schedule.status().running).toBe(false);
});

test('starts one late run soon after the clock is set forward past a due time', async () => {
  const job = await lab.scheduled({ cron: '0 3 * * *' });
  vi.setSystemTime(new Date('2026-03-05T12:00:00Z'));
  await advance(MINUTE);
  await until(() => job.dues.length === 1);
  expect(job.dues).toEqual(['2026-03-03T03:00:00.000Z']);
  expect(job.schedule.status()).toMatchObject({ missed: 1, next: '2026-03-06T03:00:00.000Z' });
});

test('renames a damaged record and starts one run', async () => {
  await writeFile(lab.recordPath, '{"version": 1, "nextDueAt": "soon"}');
  const job = await lab.scheduled({ cron: '0 * * * *' });
  await job.idle();
  expect(job.schedule.status().counts.done).toBe(1);
  await job.schedule.close();

  expect(await readFile(`${lab.recordPath}.damaged`, 'utf8')).toContain('soon');
  expect((await lab.recordOnDisk()).counts.done).toBe(1);
  expect(job.said[0]).toBe('warn schedule record cannot be used and was renamed, one extra run is possible');
});

test('continues if the record cannot be written, and reports the error in the status', async () => {
  const job = await lab.scheduled({ cron: '* * * * *' });
  await lab.recordOnDisk();
  await rm(lab.recordPath);
  await mkdir(lab.recordPath);
  await advance(30_000);
  await job.idle();
  expect(job.schedule.status().counts.done).toBe(1);
  expect(job.schedule.status().recordError).toContain('EISDIR');

  await rm(lab.recordPath, { recursive: true });
  await advance(MINUTE);
  await job.idle();
  expect(job.schedule.status().counts.done).toBe(2);
  await job.schedule.close();
  expect(job.schedule.status().recordError).toBeUndefined();
  expect(await readdir(lab.directory)).toEqual(['schedule.json']);
});

test('repeats a failed write of the record before the next run', async () => {
  const job = await lab.scheduled({ cron: '* * * * *' });
  await lab.recordOnDisk();
  await rm(lab.recordPath);
  await mkdir(lab.recordPath);
  await advance(30_000);
  await job.idle();

  await rm(lab.recordPath, { recursive: true });
  await advance(10_000);
  await job.schedule.close();
  expect((await lab.recordOnDisk()).counts.done).toBe(1);
  expect(job.said.filter((line) => line.includes('cannot write'))).toHaveLength(1);
});

test('rejects an expression that is never due', async () => {
  await expect(lab.scheduled({ cron: '0 0 31 2 *' })).rejects.toMatchObject({ code: 'CONFIG_INVALID' });
  await expect(lab.scheduled({ cron: '* * * * *', timeZone: 'Mars/Olympus' })).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
  });
});

test('node-cron prints nothing to the console', async () => {
  const printers = (['log', 'info', 'warn', 'error', 'debug'] as const).map((name) =>
    vi.spyOn(console, name),
  );
  const job = await lab.scheduled({ cron: '* * * * * *', run: new Error('no') });
  vi.setSystemTime(Date.now() + 5500);
  await advance(3000);
  await until(() => job.schedule.status().counts.failed > 0);
  expect(printers.flatMap((printer) => printer.mock.calls)).toEqual([]);
});

test.each([
  ['*/30 * * * *', 30 * MINUTE],
  ['0 2 * * *', 24 * HOUR],
  // From Friday to Monday.
  ['0 2 * * 1-5', 72 * HOUR],
  // From the evening to the morning.
  ['*/15 9-17 * * *', 15 * HOUR + 15 * MINUTE],
])('computes the longest interval of %s, including the jitter', async (cron, waitMs) => {
  const job = await lab.scheduled({ cron, jitterMs: 30_000 });
  expect(job.schedule.longestWaitMs).toBe(waitMs + 30_000);
});

test('keeps the result of the previous run during a run', async () => {
  const job = await lab.scheduled({ cron: '*/15 * * * *', run: 'endless' });
  await advance(15 * MINUTE);
  await until(() => job.dues.length === 1);
  job.finish();
  await job.idle();
  const { last } = job.schedule.status();
  expect(job.schedule.status().lastEnded).toEqual(last);

  await advance(15 * MINUTE);
  await until(() => job.dues.length === 2);

  expect(job.schedule.status().last?.endedAt).toBeUndefined();
  expect(job.schedule.status().lastEnded).toEqual(last);
  job.finish();
  await job.idle();
});
