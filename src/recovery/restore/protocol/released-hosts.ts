import type { Failure } from '../../../formats/identifiers.ts';
import type { CoordinatorState, CoordinatorTransition } from './coordinator-state.ts';
import { enter, unchanged } from './coordinator-transitions.ts';

/**
 * Handles a host that its operator released from the operation. Before a decision, the operation
 * aborts like after a refusal. After it, the coordinator does not wait for the host, provided that
 * enough hosts remain. Otherwise the operator of the coordinator must choose.
 */
export function continueWithout(
  state: CoordinatorState,
  { agent, failure }: { readonly agent: string; readonly failure: Failure },
): CoordinatorTransition {
  const { ballot, without, refused, released } = state;
  if (without.includes(agent)) return unchanged(state);
  const known: CoordinatorState = {
    ...state,
    refused: { ...refused, [agent]: failure },
    released: released.includes(agent) ? released : [...released, agent],
  };
  if (ballot === undefined || !isEnough(state, agent)) return unchanged(known);
  // The gate may still wait for this host, so it must run again.
  const isGateRunning = state.phase === 'verifying' && ballot.slot === 'commit';
  return enter({ ...known, without: [...without, agent] }, isGateRunning ? 'committing' : state.phase);
}

function isEnough({ ballot, hosts, serving, quorum, without }: CoordinatorState, agent: string): boolean {
  const isLeft = (name: string): boolean => name !== agent && !without.includes(name);
  const goesBack = ballot?.decision === 'abort' || ballot?.decision === 'rollback';
  return goesBack ? hosts.some(isLeft) : serving.filter(isLeft).length >= quorum;
}
