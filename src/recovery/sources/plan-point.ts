import { asAgentError } from '../../base/agent-error.ts';
import type { PlanRequest } from '../../formats/plan-request.ts';
import type { WantedPoint } from '../../formats/point.ts';
import { planCommandFor } from '../restore/plan-command.ts';
import { surveyBeforePlan, type PlanInput } from '../restore/plan-operation.ts';
import { describePoint, reachPoint, type Reached } from './reach-point.ts';
import type { SourceTask } from './source-task.ts';

/** Returns the point that a plan restores. With the log, the plain restore loses as little as possible. */
export function pointOfRequest(
  { archive }: SourceTask,
  { source, discardCurrent }: PlanRequest,
): WantedPoint | undefined {
  if (source.from === 'point') return source.point;
  const isPlain = source.from === 'latest' && !discardCurrent;
  return isPlain && archive !== undefined ? { by: 'now' } : undefined;
}

interface PointToPlan {
  readonly input: PlanInput;
  readonly wanted: WantedPoint;
}

/**
 * Makes the snapshot for a plan, unless a guard would refuse any plan. Returns `undefined` if a plain restore finds no
 * snapshot at all: a plan for `latest` then says why.
 */
export async function reachPointOfPlan(
  task: SourceTask,
  { input, wanted }: PointToPlan,
): Promise<Reached | undefined> {
  const { planner, signal } = task;
  const { hosts, latest } = await surveyBeforePlan(planner, input, signal);
  const isDefault = input.point === undefined;
  try {
    const reached = await reachPoint(task, {
      wanted,
      hosts,
      mayBeForeign: !isDefault || input.allowForeign,
      commandFor: (point) => planCommandFor(input, point),
    });
    return isDefault ? { ...reached, point: { ...reached.point, isDefault } } : reached;
  } catch (error) {
    signal.throwIfAborted();
    if (!isDefault) throw error;
    if (latest === undefined) return undefined;
    const warnings = [
      `The log cannot be used, so this is the newest snapshot: ${asAgentError(error).message}.`,
    ];
    return { ...latest, point: { ...describePoint(latest.manifest, wanted), isDefault, warnings } };
  }
}
