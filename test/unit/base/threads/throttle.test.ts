import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import {
  computeSteps,
  createThrottle,
  pauseAfterStepMs,
  setThrottle,
  transferSteps,
} from '../../../../src/base/threads/throttle.ts';

const bytes = randomBytes(300_001);

test.each([
  { stepMs: 1, cores: 2, pauseMs: 7 },
  { stepMs: 1, cores: 4, pauseMs: 3 },
  { stepMs: 1, cores: 64, pauseMs: 2 },
  { stepMs: 0.1, cores: 2, pauseMs: 2 },
  { stepMs: 1000, cores: 2, pauseMs: 20 },
])(
  'a step of $stepMs ms on $cores cores is followed by a pause of $pauseMs ms',
  ({ stepMs, cores, pauseMs }) => {
    expect(pauseAfterStepMs(stepMs, cores)).toBe(pauseMs);
  },
);

describe.each([
  ['computeSteps', computeSteps],
  ['transferSteps', transferSteps],
])('%s', (_name, stepsOf) => {
  /** Returns the sizes of the steps, with a throttle that is on for the first ones. */
  async function sizesOfSteps(throttledSteps: number): Promise<number[]> {
    const throttle = createThrottle(throttledSteps > 0);
    const steps: Buffer[] = [];
    for await (const step of stepsOf(bytes, throttle))
      setThrottle(throttle, steps.push(step) < throttledSteps);
    expect(Buffer.concat(steps).equals(bytes)).toBe(true);
    return steps.map(({ length }) => length);
  }

  test('yields all bytes at once while the throttle is off', async () => {
    expect(await sizesOfSteps(0)).toEqual([bytes.length]);
  });

  test('yields small steps while the throttle is on', async () => {
    expect(Math.max(...(await sizesOfSteps(Infinity)))).toBeLessThanOrEqual(64 << 10);
  });

  test('yields the rest at once when the throttle is turned off', async () => {
    expect(await sizesOfSteps(2)).toHaveLength(3);
  });
});
