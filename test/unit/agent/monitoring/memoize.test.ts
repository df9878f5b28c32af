import { expect, test } from 'vitest';
import { memoize } from '../../../../src/base/time/memoize.ts';

function counter(): {
  read: () => Promise<number>;
  clock: { nowMs: number; now(): number; sleep(): Promise<void> };
} {
  let reads = 0;
  const clock = { nowMs: 1000, now: () => clock.nowMs, sleep: () => Promise.resolve() };
  return {
    clock,
    read: () => {
      reads += 1;
      return Promise.resolve(reads);
    },
  };
}

test('returns the cached result until it expires', async () => {
  const { read, clock } = counter();
  const cached = memoize(read, { clock, cacheMs: () => 100 });
  expect(await cached()).toBe(1);
  clock.nowMs += 99;
  expect(await cached()).toBe(1);
  clock.nowMs += 1;
  expect(await cached()).toBe(2);
});

test('concurrent calls share one read', async () => {
  const { read, clock } = counter();
  const cached = memoize(read, { clock, cacheMs: () => 0 });
  expect(await Promise.all([cached(), cached(), cached()])).toEqual([1, 1, 1]);
  expect(await cached()).toBe(2);
});

test('reads again after the clock was set back', async () => {
  const { read, clock } = counter();
  const cached = memoize(read, { clock, cacheMs: () => 100 });
  expect(await cached()).toBe(1);
  clock.nowMs -= 500;
  expect(await cached()).toBe(2);
});

test('does not cache errors', async () => {
  const { clock } = counter();
  let fails = true;
  const cached = memoize(() => (fails ? Promise.reject(new Error('no')) : Promise.resolve('yes')), {
    clock,
    cacheMs: () => 100,
  });
  await expect(cached()).rejects.toThrow('no');
  fails = false;
  expect(await cached()).toBe('yes');
});
