import type { ClusterStatus } from '../../formats/cluster-status.ts';
import { isOver } from '../../health/assessment/current-operation.ts';

/** What an operator must see first. Each level has a colour, an icon and a word. */
export type Level = 'ok' | 'warning' | 'down' | 'unknown' | 'busy';

export const LEVEL_WORDS = {
  ok: 'Works',
  warning: 'Needs attention',
  down: 'Critical',
  unknown: 'Unknown',
  busy: 'Restore is running',
} as const satisfies Record<Level, string>;

export function levelOf({ operation, proposals, quorum, silent }: ClusterStatus): Level {
  const isStuck = operation?.phase === 'stuck';
  if (operation !== undefined && !isStuck && !isOver(operation)) return 'busy';
  if (isStuck || quorum === 'no') return 'down';
  if (quorum === 'unknown') return 'unknown';
  const isComplete = silent.length === 0 && proposals.every(({ action }) => action === 'nothing');
  return isComplete ? 'ok' : 'warning';
}
