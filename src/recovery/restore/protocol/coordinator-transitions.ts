import type { Failure } from '../../../formats/fields/identifiers.ts';
import type { BallotDecision, BallotSlot, OperationPhase } from '../../../formats/recovery/journal.ts';
import type { CoordinatorEffect, CoordinatorTransition, CoordinatorState } from './coordinator-state.ts';

// Building blocks of the coordinator's transitions: the new state and its journal records.

/** The phase that carries out each decision. */
export const PHASE_OF = {
  commit: 'committing',
  abort: 'aborting',
  accepted: 'accepted',
  rollback: 'rolling-back',
} as const satisfies Record<BallotDecision, OperationPhase>;

/** The phase during the vote. An abort or a rollback is visible from its proposal on. */
const PROPOSED_IN = {
  commit: 'stopped',
  abort: 'aborting',
  accepted: 'verifying',
  rollback: 'rolling-back',
} as const satisfies Record<BallotDecision, OperationPhase>;

/** Starts a vote. `failure` is the reason for an abort or a rollback. */
export function propose(
  state: CoordinatorState,
  slot: BallotSlot,
  decision: BallotDecision,
  failure?: Failure,
): CoordinatorTransition {
  const back = decision === 'abort' || decision === 'rollback';
  const proposed: CoordinatorState = {
    ...state,
    ballot: { slot, decision, decided: false },
    ...(back && failure !== undefined ? { failure } : {}),
  };
  const record = { type: 'record-proposed', slot, decision } as const;
  const phase = PROPOSED_IN[decision];
  if (phase === state.phase) return { state: proposed, effects: [record] };
  const move = enter(proposed, phase);
  return { state: move.state, effects: [record, ...move.effects] };
}

export function enter(
  state: CoordinatorState,
  phase: OperationPhase,
  effect?: CoordinatorEffect,
): CoordinatorTransition {
  return {
    state: { ...state, phase },
    effects: [
      {
        type: 'record-phase',
        phase,
        ...(state.failure === undefined ? {} : { failure: state.failure }),
        ...(state.without.length === 0 ? {} : { without: state.without }),
        ...(state.operatorAccepts ? { operatorAccepts: true } : {}),
      },
      ...(effect === undefined ? [] : [effect]),
    ],
  };
}

export function stuckFailure(message: string): Failure {
  return { code: 'RESTORE_STUCK', message };
}

export function withAgentName(agent: string, failure: Failure): Failure {
  return { code: failure.code, message: `${agent}: ${failure.message}` };
}

/** Returns the state without effects. */
export function unchanged(state: CoordinatorState): CoordinatorTransition {
  return { state, effects: [] };
}
