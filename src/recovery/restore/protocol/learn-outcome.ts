import type { KnownOutcome } from '../../../formats/recovery/messages.ts';
import { isEnded } from '../operation/phases.ts';

/**
 * Chooses what a participant without a coordinator does next, from what all agents know. It can
 * adopt only an abort or an acceptance: a rollback needs its barrier, and a prepared participant
 * never decides alone.
 *
 * @returns `wait`: a coordinator is active, or the operation is stuck. `lead-back`: the other hosts
 *   rolled back without this host. `lead`: the operation has no coordinator.
 */
export function chooseFollowUp(
  outcomes: readonly KnownOutcome[],
): 'abort' | 'finish' | 'wait' | 'lead-back' | 'lead' {
  if (outcomes.some(({ commit }) => commit === 'abort')) return 'abort';
  if (outcomes.some(({ acceptance }) => acceptance === 'accepted')) return 'finish';
  if (outcomes.some(({ drives }) => drives === 'stuck' || (drives !== undefined && !isEnded(drives))))
    return 'wait';
  const wentBack = outcomes.some(
    ({ acceptance, drives }) => acceptance === 'rollback' && drives === 'rolled-back',
  );
  return wentBack ? 'lead-back' : 'lead';
}

/**
 * Whether this host may take over now. Each host waits one interval longer than the host before it,
 * so that two hosts do not compete. `gone` is the former coordinator.
 */
export function isTurnToTakeOver(
  agent: string,
  hosts: readonly string[],
  {
    gone,
    coordinatorSilentMs,
    takeoverAfterMs,
  }: { gone: string; coordinatorSilentMs: number; takeoverAfterMs: number },
): boolean {
  if (takeoverAfterMs === 0) return false;
  const turn = Math.max(0, hosts.filter((name) => name !== gone).indexOf(agent)) + 1;
  return coordinatorSilentMs >= takeoverAfterMs * turn;
}
