import type { SetAside } from '../../../etcd/data-directory/list-set-aside.ts';
import type { Generation } from '../../../formats/cluster/generation.ts';
import { inHistoryOrder, lastOperationOf } from '../../../health/history/history-order.ts';

export interface CleanInput {
  /** Selects only the data of this operation, regardless of its age. */
  readonly operation?: string;
  readonly olderThanMs: number;
  readonly nowMs: number;
  readonly generations: readonly Generation[];
}

export interface CleanChoice {
  readonly item: SetAside;
  /** Why the data stays. `undefined` if it can be removed. */
  readonly keepReason: string | undefined;
}

/**
 * Decides which set-aside data can be removed. The newest data is needed to undo the last
 * operation, so it is removed only if `operation` names that operation. The same holds for the data
 * from before the last restore. Without `operation`, data that is younger than `olderThanMs` stays too.
 */
export function decideClean(found: readonly SetAside[], input: CleanInput): CleanChoice[] {
  const byTime = found.toSorted((a, b) => a.sinceMs - b.sinceMs || (a.path < b.path ? -1 : 1));
  const sorted = inHistoryOrder(byTime, input.generations, (item) => item);
  const newest = [sorted.at(-1)?.operation, lastOperationOf(input.generations)];
  return sorted.map((item) => ({
    item,
    keepReason: keepReason(item, input, newest.includes(item.operation)),
  }));
}

function keepReason(item: SetAside, input: CleanInput, isNewest: boolean): string | undefined {
  const { operation, olderThanMs, nowMs } = input;
  if (operation !== undefined)
    return item.operation === operation ? undefined : 'belongs to another operation';
  if (isNewest) return `newest set-aside data; to remove it: lifeboat restore clean ${item.operation}`;
  // If the clock was set back, the age can be negative. The data then stays.
  return nowMs - item.sinceMs >= olderThanMs ? undefined : 'not old enough';
}
