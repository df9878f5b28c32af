import { expect, test } from 'vitest';
import { runSchedule } from '../../../simulation/run-schedule.ts';
import { scheduleOf } from '../../../simulation/schedule.ts';

const RUNS = 400;
const SEED = 1;

test('a restore ends the same way on all hosts, whatever faults happen', { timeout: 120_000 }, () => {
  const breaches: string[] = [];
  const ends = new Map<string, number>();
  for (let run = 0; run < RUNS; run += 1) {
    const { breach, end } = runSchedule(scheduleOf(SEED, run));
    if (breach !== undefined) breaches.push(`npm run simulate -- --seed ${SEED} --run ${run}: ${breach}`);
    ends.set(end, (ends.get(end) ?? 0) + 1);
  }

  expect(breaches.slice(0, 5)).toEqual([]);
  // Check that the runs reach each of the three outcomes often enough.
  const seldom = ['finished', 'aborted', 'rolled-back'].filter((end) => (ends.get(end) ?? 0) < RUNS / 50);
  expect(seldom).toEqual([]);
});

test('the same schedule gives the same events', () => {
  const events: string[][] = [[], []];
  for (const list of events) {
    runSchedule(scheduleOf(SEED, 7), undefined, (event) => {
      list.push(event);
    });
  }
  expect(events[0]?.length).toBeGreaterThan(20);
  expect(events[1]).toEqual(events[0]);
});
