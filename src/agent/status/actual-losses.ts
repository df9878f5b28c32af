import { memoize } from '../../base/time/memoize.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import { isUndo, type OperationPlan, type RestorePlan } from '../../formats/recovery/plan.ts';
import { measureActualLoss, type ActualLoss } from '../../recovery/restore/report/actual-loss.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

type Parts = Pick<AgentParts, 'operations' | 'call' | 'history' | 'clock'>;

/** Then the hosts that did not respond are asked again. */
const INCOMPLETE_CACHE_MS = 15_000;

/** The set-aside data does not change, so each loss is measured once. */
const measurements = new WeakMap<OperationPlan, () => Promise<ActualLoss>>();

/** Calls `withActualLoss` for each view. */
export async function withActualLosses(
  parts: Parts,
  views: readonly OperationView[],
): Promise<OperationView[]> {
  return await Promise.all(views.map((view) => withActualLoss(parts, view)));
}

/**
 * Replaces the planned loss of a finished restore by the actual one, for all commands and the web page. Keeps the planned
 * loss if the set-aside data was removed before it was measured.
 */
export async function withActualLoss(parts: Parts, view: OperationView): Promise<OperationView> {
  const plan = parts.operations.known.find(view.operation)?.plan;
  if (plan === undefined || isUndo(plan) || !['finished', 'accepted'].includes(view.phase)) return view;
  const { loss } = await measurementOf(parts, plan)();
  if (loss === undefined) return view;
  const { lostRevisions: _known, lostAtMost: _most, lossUnknown: _reason, ...others } = view;
  return { ...others, ...loss };
}

function measurementOf({ call, history, clock }: Parts, plan: RestorePlan): () => Promise<ActualLoss> {
  const known = measurements.get(plan);
  if (known !== undefined) return known;
  const measure = memoize(() => measureActualLoss(call, plan, history.record.generations), {
    clock,
    cacheMs: ({ isComplete }) => (isComplete ? Infinity : INCOMPLETE_CACHE_MS),
  });
  measurements.set(plan, measure);
  return measure;
}
