import fc from 'fast-check';
import type { KeepPolicy } from '../../../../src/backup/catalog/retention/keep-rules.ts';

const MAX_WITHIN_MS = 40 * 86_400_000;

/** Generates retention rules. Each count is unset, or at most `maxCount`. */
export function anyPolicyUpTo(maxCount: number): fc.Arbitrary<KeepPolicy> {
  const count = fc.option(fc.nat({ max: maxCount }), { nil: undefined });
  return fc.record({
    last: count,
    hourly: count,
    daily: count,
    weekly: count,
    monthly: count,
    withinMs: fc.option(fc.nat({ max: MAX_WITHIN_MS }), { nil: undefined }),
  });
}
