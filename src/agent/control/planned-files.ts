import type { RepeatedJob } from '../../base/tasks/repeat.ts';
import { isUndo } from '../../formats/recovery/plan.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { isPlanExpired, type PlanStore } from './plan-store.ts';

const EVERY_MS = 60_000;

/**
 * Removes the files that `restore plan --file` has stored, if no restore has used them and their
 * plans have expired. A refused plan counts too, because its advice can name the stored file.
 */
export function removePlannedFiles(
  { catalog, operations, clock, log }: Pick<AgentParts, 'catalog' | 'operations' | 'clock' | 'log'>,
  plans: PlanStore,
): RepeatedJob {
  const fateOf = async (id: string, plannedAt: string): Promise<'kept' | 'needed' | 'expired'> => {
    const waiting = (await plans.list()).filter((plan) => !isUndo(plan) && plan.decided.snapshot.id === id);
    const ran = operations.views().filter(({ snapshot }) => snapshot?.id === id);
    if (ran.some(({ commit }) => commit === 'commit')) return 'kept';
    // An operation with a journal that cannot be read names no snapshot.
    if (operations.known.unsettled !== undefined) return 'needed';
    const times = [
      plannedAt,
      ...waiting.map(({ measured }) => measured.at),
      ...ran.map(({ startedAt }) => startedAt),
    ];
    return times.every((at) => isPlanExpired(at, clock.now())) ? 'expired' : 'needed';
  };
  return {
    what: 'remove the files of expired plans',
    everyMs: EVERY_MS,
    step: async () => {
      const ids = await catalog.settlePlanned(fateOf);
      if (ids.length > 0) log.info({ ids }, 'removed the files of expired plans');
    },
  };
}
