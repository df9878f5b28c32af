import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import {
  computeSteps,
  createThrottle,
  setThrottle,
  transferSteps,
} from '../../../src/base/threads/throttle.ts';

const bytes = randomBytes(300_001);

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
