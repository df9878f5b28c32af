import { expect, test } from 'vitest';
import { GateDeadline, LoadingWatch } from '../../../../src/recovery/restore/gate/gate-deadline.ts';

const facts = (work: { cpuMs?: number; majorFaults?: number; pid?: number }, agent = 'h1') => ({
  ...({ agent, process: 'running' } as const),
  work: { pid: 7, cpuMs: 0, majorFaults: 0, ...work },
});

test.each([
  ['a busy process', { cpuMs: 5000 }, true],
  ['a process that waits for the disk', { cpuMs: 50, majorFaults: 200 }, true],
  ['an etcd that waits for other members', { cpuMs: 100, majorFaults: 2 }, false],
  ['a process that replaced the first one', { cpuMs: 5000, pid: 8 }, false],
])('%s after 6 s', (_, work, expected) => {
  const watch = new LoadingWatch();
  expect(watch.hasProgress([facts({})], 0)).toBe(false);
  expect(watch.hasProgress([facts(work)], 6000)).toBe(expected);
});

test('one etcd that loads is enough, and progress ends with its work', () => {
  const watch = new LoadingWatch();
  const at = (cpuMs: number, nowMs: number) =>
    watch.hasProgress([undefined, facts({}, 'h2'), facts({ cpuMs })], nowMs);
  expect([at(0, 0), at(900, 1000), at(6000, 6000), at(6010, 12_000)]).toEqual([false, false, true, false]);
});

test('a response ends the wait for its host', () => {
  const watch = new LoadingWatch();
  watch.hasProgress([facts({})], 0);
  expect(watch.hasProgress([{ agent: 'h1', process: 'running' }], 6000)).toBe(false);
});
