import { expect, test } from 'vitest';
import { assessEtcd, countExits, type EtcdSample } from '../../../../src/recovery/rejoin/assess-etcd.ts';

const silence = 'not reachable';
const running = { state: 'running', pid: 7 } as const;
const between = { state: 'starting', detail: 'exit status 2\npanic: tocommit(9) is out of range' } as const;

test('an etcd that responds runs, unless it has just exited twice', () => {
  const response = 'etcd serves';
  expect(assessEtcd({ state: running, response }, 0, false)).toEqual({ runs: 'yes', evidence: response });
  expect(assessEtcd({ state: { ...running, quickExits: 2 }, response }, 0, false)).toBeUndefined();
  expect(assessEtcd({ state: { ...running, quickExits: 2 }, response }, 0, true)).toMatchObject({
    runs: 'yes',
  });
  expect(assessEtcd({ state: { state: 'stopped' }, response }, 0, false)).toMatchObject({ runs: 'yes' });
});

test('an etcd without a process is stopped or has failed', () => {
  expect(assessEtcd({ state: { state: 'stopped' }, silence }, 0, false)).toMatchObject({ cause: 'stopped' });
  const failed = { state: 'failed', detail: 'failed (failed), result exit-code, exit status 2' } as const;
  expect(assessEtcd({ state: failed, silence }, 0, false)).toMatchObject({
    cause: 'failed',
    evidence: 'etcd has failed: failed (failed), result exit-code, exit status 2',
  });
});

test('one exit is not enough, because the next start can succeed', () => {
  expect(assessEtcd({ state: between, silence }, 1, false)).toBeUndefined();
  expect(assessEtcd({ state: between, silence }, 1, true)).toMatchObject({ runs: 'unknown' });
  expect(assessEtcd({ state: between, silence }, 2, false)).toEqual({
    runs: 'no',
    cause: 'failed',
    evidence: 'etcd has failed: exit status 2, panic: tocommit(9) is out of range',
  });
  expect(assessEtcd({ state: { ...between, quickExits: 2 }, silence }, 0, false)).toMatchObject({
    runs: 'no',
  });
});

test.each<[string, EtcdSample]>([
  ['a silent process', { state: running, silence }],
  ['a silent process after failures', { state: { ...running, quickExits: 5 }, silence }],
  ['another process on the data', { state: { state: 'stopped' }, silence, writers: 'process 8 (etcd)' }],
])('%s can be a running etcd', (_what, sample) => {
  expect(assessEtcd(sample, 0, false)).toBeUndefined();
  expect(assessEtcd(sample, 0, true)).toMatchObject({ runs: 'unknown' });
});

test('an exit shows in the process ID', () => {
  const ids = [undefined, 7, 7, undefined, undefined, 8, 9];
  const samples = ids.map((pid): EtcdSample => ({
    state: pid === undefined ? between : { ...running, pid },
  }));
  let seen: Parameters<typeof countExits>[0] = { exits: 0 };
  for (const sample of samples) seen = countExits(seen, sample);
  expect(seen).toEqual({ pid: 9, exits: 2 });
});
