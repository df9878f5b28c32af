import { lossNumber } from '../../assessment/loss-text.ts';
import { formatAge } from '../../base/age.ts';
import { isUndo, type OperationPlan } from '../../formats/restore-plan.ts';
import { shortIdOf } from '../ids/match-id.ts';
import type { Consequences } from '../terminal/confirm.ts';
import { hostsText } from '../terminal/hosts-text.ts';
import { shortLostKeysText } from './lost-keys-text.ts';

/** Describes a plan in the three lines above its confirmation. */
export function consequencesOfPlan(plan: OperationPlan, nowMs: number): Consequences {
  const { lostKeys } = plan.measured;
  const keys = lostKeys === undefined ? '' : `: ${shortLostKeysText(lostKeys)}`;
  return {
    action: actionOf(plan, nowMs),
    hosts: hostsText(plan.decided.hosts.map(({ agent }) => agent)),
    lost: `${lossNumber(plan.measured)}${keys}`,
  };
}

function actionOf(plan: OperationPlan, nowMs: number): string {
  if (isUndo(plan))
    return `Return to the data from before restore ${plan.decided.undoes.operation}, for good`;
  const { id, kind, takenAt } = plan.decided.snapshot;
  const age = kind ?? `taken ${formatAge(takenAt, nowMs)}`;
  return `Stop etcd, and restore snapshot ${shortIdOf(id)}, ${age}`;
}
