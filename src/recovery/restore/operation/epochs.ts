import type { Epoch } from '../../../formats/recovery/journal.ts';

/**
 * Returns a negative number if `a` is older. Compares the counter, then the agent name, so that
 * epochs are unique.
 */
export function compareEpochs(a: Epoch, b: Epoch): number {
  if (a.counter !== b.counter) return a.counter - b.counter;
  return a.agent === b.agent ? 0 : a.agent < b.agent ? -1 : 1;
}
