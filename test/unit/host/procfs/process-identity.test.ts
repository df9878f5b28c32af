import { expect, test } from 'vitest';
import {
  identifyProcess,
  isAlive,
  parseProcessStat,
  startTimeOf,
} from '../../../../src/host/procfs/process-identity.ts';

test('a program name that contains parentheses does not change the parsed state', () => {
  const text = '42 (x) Z 1 (y) S 7 42 40 0 -1 4194560 1 0 5 0 30 12 0 0 20 0 1 0 98765 1000 10\n';
  expect(parseProcessStat(text)).toEqual({
    state: 'S',
    parent: 7,
    session: 40,
    startTicks: 98765,
    cpuMs: 420,
    majorFaults: 5,
  });
});

test('a process that reuses a process ID has another identity', async () => {
  const self = await identifyProcess(process.pid);
  if (self === undefined) throw new Error('this process was not found');
  expect(await isAlive(self)).toBe(true);
  expect(await isAlive({ ...self, startTicks: self.startTicks - 1 })).toBe(false);
  expect(await isAlive({ ...self, bootId: 'the boot before' })).toBe(false);
  expect(await identifyProcess(2 ** 22 + 1)).toBeUndefined();
});

test('the start time matches the one that Node.js reports', async () => {
  const self = await identifyProcess(process.pid);
  if (self === undefined) throw new Error('this process was not found');
  const bornMs = Date.now() - process.uptime() * 1000;
  // /proc/stat has the boot time in full seconds.
  expect(Math.abs(Date.parse(await startTimeOf(self)) - bornMs)).toBeLessThan(5000);
});
