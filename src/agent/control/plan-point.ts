import type { PointContext } from '../../backup/points/point-context.ts';
import { asAgentError } from '../../base/agent-error.ts';
import type { PlanRequest } from '../../formats/plan-request.ts';
import type { WantedPoint } from '../../formats/point.ts';
import { planCommandFor } from '../../recovery/restore/plan-command.ts';
import { surveyBeforePlan, type PlanInput } from '../../recovery/restore/plan-operation.ts';
import type { Planner } from '../../health/survey/collect-facts.ts';
import type { AgentParts } from '../agent-parts.ts';
import type { ControlContext } from '../http/control-handlers.ts';
import { describePoint, reachPoint, type Reached } from '../points/reach-point.ts';

/** Returns the point that a plan restores. With the log, the plain restore loses as little as possible. */
export function pointOfRequest(
  { config }: AgentParts,
  { source, discardCurrent }: PlanRequest,
): WantedPoint | undefined {
  if (source.from === 'point') return source.point;
  const isPlain = source.from === 'latest' && !discardCurrent;
  return isPlain && config.snapshots.log !== undefined ? { by: 'now' } : undefined;
}

interface PointToPlan {
  readonly planner: Planner;
  readonly points: PointContext;
  readonly input: PlanInput;
  readonly wanted: WantedPoint;
}

/**
 * Makes the snapshot for a plan, unless a guard would refuse any plan. Returns `undefined` if a plain restore finds no
 * snapshot at all: a plan for `latest` then says why.
 */
export async function reachPointOfPlan(
  parts: AgentParts,
  { planner, points, input, wanted }: PointToPlan,
  { signal, onProgress }: ControlContext,
): Promise<Reached | undefined> {
  const { hosts, latest } = await surveyBeforePlan(planner, input, signal);
  const isDefault = input.point === undefined;
  const task = {
    parts,
    points: { ...points, isForRestore: true },
    identities: [],
    without: input.without,
    onProgress,
    signal,
  };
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
