import { test } from 'vitest';

/** Whether tests run more cases, as in `npm run test:matrix`. It never hides a whole feature. */
export const RUNS_ALL = process.env['LIFEBOAT_ALL_CASES'] !== undefined;

/**
 * Declares a test that exists only with `RUNS_ALL`. Another test of its feature must run in the
 * gate, and no such test may need the state that this one leaves.
 */
export const variant: (name: string, run: () => Promise<void>, timeoutMs?: number) => void = RUNS_ALL
  ? test
  : () => undefined;

/** Returns the cases for `test.each`: those of the gate, and with `RUNS_ALL` also the variants. */
export function withVariants<T>(cases: readonly T[], variants: readonly T[]): readonly T[] {
  return RUNS_ALL ? [...cases, ...variants] : cases;
}
