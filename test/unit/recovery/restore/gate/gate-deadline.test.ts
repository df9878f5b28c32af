import { expect, test } from 'vitest';
import type { GateFacts } from '../../../../../src/formats/recovery/messages.ts';
import { GateDeadline, LoadingWatch } from '../../../../../src/recovery/restore/gate/gate-deadline.ts';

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

test('an etcd that is busy and never responds ends the gate after ten timeouts', () => {
  const deadline = new GateDeadline(10_000, 0);
  const leftAt = (nowMs: number): number => {
    deadline.note([facts({ cpuMs: nowMs })], nowMs);
    return deadline.leftMs(nowMs);
  };
  expect([0, 6000, 60_000, 96_000, 102_000].map(leftAt)).toEqual([10_000, 10_000, 10_000, 4000, -2000]);
  expect(deadline.failure(['h1: no leader yet'], [], 102_000).message).toBe(
    'etcd was busy for 100 s, but did not pass the checks of the new cluster: h1: no leader yet. If the hosts are only slow, raise `restore.gateTimeoutSeconds` on each of them',
  );
});

test('the failure also names the timeout of a request if the status was late', () => {
  const late = { ...facts({}), problem: { code: 'ETCD_TIMEOUT', message: 'late' } };
  const messageFor = (seen: GateFacts) => new GateDeadline(10_000, 0).failure([], [seen], 10_001).message;
  expect(messageFor(late)).toMatch(
    /no progress for 10 s.*gateTimeoutSeconds` and `etcd.requestTimeoutSeconds`/,
  );
  expect(messageFor({ ...late, clusterId: '1' })).not.toContain('requestTimeoutSeconds');
});
