import { EventEmitter, once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { throttleDuringWrites } from '../../../../../src/backup/offsite/store/throttle-during-writes.ts';
import { isThrottled } from '../../../../../src/base/threads/throttle.ts';
import { systemClock } from '../../../../../src/base/time/clock.ts';
import { connectEtcd } from '../../../../../src/etcd/client/client.ts';
import { startEtcd } from '../../../../support/etcd/etcd-process.ts';

/** Opens a throttle for a new etcd. Time passes only in `isOnAfter`. */
async function openThrottle(isUrgent = (): boolean => false) {
  const member = await startEtcd();
  const etcd = connectEtcd({ endpoint: member.endpoint, requestTimeoutMs: 2000 });
  const events = new EventEmitter();
  let passedMs = 0;
  const sleep = async (ms: number, signal?: AbortSignal): Promise<void> => {
    events.emit('sleeping');
    await once(events, 'wake', { signal });
    passedMs += ms;
  };
  const writes = throttleDuringWrites({ etcd, clock: { ...systemClock, sleep }, isUrgent });
  onTestFinished(async () => {
    await writes[Symbol.asyncDispose]();
    etcd.close();
    await member[Symbol.asyncDispose]();
  });
  await once(events, 'sleeping');
  const isOnAfter = async (ms: number): Promise<boolean> => {
    for (const untilMs = passedMs + ms; passedMs < untilMs;) {
      events.emit('wake');
      await once(events, 'sleeping');
    }
    return isThrottled(writes.throttle);
  };
  return { member, isOnAfter };
}

test('the throttle is on from a write until ten seconds after it', async () => {
  const { member, isOnAfter } = await openThrottle();
  await member.ctl('get', 'key');
  expect(await isOnAfter(1000)).toBe(false);
  await member.ctl('put', 'key', 'value');
  expect(await isOnAfter(1)).toBe(true);
  expect(await isOnAfter(9000)).toBe(true);
  expect(await isOnAfter(1000)).toBe(false);
});

test('an etcd that stops responding keeps the throttle on for ten seconds, but not longer', async () => {
  const { member, isOnAfter } = await openThrottle();
  await member.ctl('put', 'key', 'value');
  expect(await isOnAfter(1)).toBe(true);
  process.kill(member.pid, 'SIGSTOP');
  expect(await isOnAfter(1)).toBe(true);
  expect(await isOnAfter(10_000)).toBe(false);
});

test('the throttle is off while an upload is urgent', async () => {
  let isUrgent = true;
  const { member, isOnAfter } = await openThrottle(() => isUrgent);
  await member.ctl('put', 'key', 'value');
  expect(await isOnAfter(1)).toBe(false);
  isUrgent = false;
  expect(await isOnAfter(1)).toBe(true);
});
