import { expect, test } from 'vitest';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import { repeat, type RepeatedJob } from '../../../../src/base/tasks/repeat.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { silentLog } from '../../../support/silent-log.ts';

/** Runs one step for each result. Returns the waits and the lines of the log. */
async function play(results: (Error | number | 'skipped')[], changes: Partial<RepeatedJob> = {}) {
  const stop = new AbortController();
  const [waitsMs, lines] = [[] as number[], [] as string[]];
  const write = (_: unknown, message: string): void => void lines.push(message);
  const sleep = (ms: number): Promise<void> => {
    waitsMs.push(ms);
    if (results.length === 0) stop.abort();
    return Promise.resolve();
  };
  const step = () => {
    const result = results.shift() ?? new Error('a step after the end');
    return result instanceof Error ? Promise.reject(result) : Promise.resolve(result);
  };
  const tools = { clock: { now: () => 0, sleep }, log: { ...silentLog, info: write, warn: write } };
  await repeat({ what: 'work', everyMs: 7, step, ...changes }, tools, stop.signal).ended;
  return { waitsMs, lines };
}

const FULL = new Error('full');

test('a failure is logged once, then each other one, and then the recovery', async () => {
  expect(await play([FULL, 'skipped', FULL, new Error('gone'), 3, 4], { firstWaitMs: 1 })).toEqual({
    waitsMs: [1, 7, 7, 7, 7, 3, 4],
    lines: ['cannot work; retrying', 'cannot work; retrying', 'can work again'],
  });
});

test('the wait grows with each failure up to its limit, and a success resets it', async () => {
  const { waitsMs } = await play([FULL, FULL, FULL, FULL, 1, FULL], {
    retry: { firstMs: 100, longestMs: 400 },
  });
  for (const [index, mostMs] of [100, 200, 400, 400, 1, 100].entries()) {
    expect(waitsMs[index]).toBeGreaterThanOrEqual(mostMs / 2);
    expect(waitsMs[index]).toBeLessThanOrEqual(mostMs);
  }
});

test('work that a restore cancels is no failure', async () => {
  expect(await play([new AgentError('CANCELLED', 'a restore began'), 1], { givesWay: true })).toEqual({
    waitsMs: [7, 1],
    lines: [],
  });
});

test('a wake counts during a step and during a wait, and the signal ends the wait', async () => {
  const stop = new AbortController();
  let steps = 0;
  const step = async (): Promise<void> => {
    await systemClock.sleep(1);
    steps += 1;
  };
  const loop = repeat(
    { what: 'work', everyMs: 3_600_000, step },
    { clock: systemClock, log: silentLog },
    stop.signal,
  );
  loop.wake();
  await expect.poll(() => steps, { timeout: 20_000 }).toBe(2);
  loop.wake();
  await expect.poll(() => steps, { timeout: 20_000 }).toBe(3);
  stop.abort();
  await loop.ended;
  expect(steps).toBe(3);
});
