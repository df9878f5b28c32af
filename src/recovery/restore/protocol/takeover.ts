import { majorityOf } from '../../../base/majority.ts';
import type { Failure } from '../../../formats/fields/identifiers.ts';
import type { BallotDecision, BallotSlot, ParticipantPhase } from '../../../formats/recovery/journal.ts';
import type { ParticipantReport } from '../../../formats/recovery/messages.ts';
import { compareEpochs } from '../operation/epochs.ts';
import {
  all,
  expectedHosts,
  follows,
  type CoordinatorTransition,
  type CoordinatorState,
} from './coordinator-state.ts';
import { enter, PHASE_OF, propose, stuckFailure } from './coordinator-transitions.ts';

const STOPPED: readonly ParticipantPhase[] = ['stopped', 'confirming', 'confirmed'];

/** Whether enough hosts follow: a majority, or all expected hosts in a forced takeover. */
export function hasPromises(state: CoordinatorState): boolean {
  const expected = expectedHosts(state);
  const following = expected.filter((agent) => follows(state, agent)).length;
  if (state.forced !== undefined) return expected.length > 0 && following === expected.length;
  return following >= majorityOf(state.hosts.length);
}

/**
 * Continues with any decision that may already exist. Without one no host has changed its data, so
 * it proposes an abort.
 */
export function adopt(state: CoordinatorState): CoordinatorTransition {
  const reports = state.hosts
    .filter((agent) => follows(state, agent))
    .flatMap((agent) => state.reports[agent] ?? []);
  for (const slot of ['acceptance', 'commit'] as const) {
    const found = adoptedDecision(reports, slot);
    if (found?.decided === true) return adoptDecided(state, slot, found.decision);
    // Unreachable hosts may know another decision. The operator took responsibility for that with
    // --force-outcome.
    if (slot === 'commit' && state.forced !== undefined) return force(state, state.forced.outcome);
    if (found !== undefined) return propose(state, slot, found.decision, takeoverFailure(state));
  }
  return propose(state, 'commit', 'abort', takeoverFailure(state));
}

function force(state: CoordinatorState, outcome: 'commit' | 'abort'): CoordinatorTransition {
  if (outcome === 'abort' || all(state, STOPPED))
    return propose(state, 'commit', outcome, takeoverFailure(state));
  const running = expectedHosts(state).find(
    (agent) => !STOPPED.includes(state.reports[agent]?.phase ?? 'preparing'),
  );
  const phase = state.reports[running ?? '']?.phase ?? 'unknown';
  const message = `cannot force a commit before etcd is stopped on every host: ${running ?? 'a host'} is ${phase}`;
  return enter({ ...state, failure: stuckFailure(message) }, 'stuck');
}

function takeoverFailure({ epoch }: CoordinatorState): Failure {
  return { code: 'RESTORE_ABORTED', message: `${epoch.agent} took over the operation` };
}

/** Carries out a decision that needs no more votes. */
function adoptDecided(
  state: CoordinatorState,
  slot: BallotSlot,
  decision: BallotDecision,
): CoordinatorTransition {
  const back = decision === 'abort' || decision === 'rollback';
  const adopted: CoordinatorState = {
    ...state,
    ballot: { slot, decision, decided: true },
    ...(back ? { failure: takeoverFailure(state) } : {}),
  };
  const move = enter(adopted, PHASE_OF[decision]);
  return { state: move.state, effects: [{ type: 'record-decided', slot, decision }, ...move.effects] };
}

/** An earlier decision that a new coordinator must continue. */
interface FoundDecision {
  readonly decision: BallotDecision;
  /** A host already acted on it, so it needs no more votes. */
  readonly decided: boolean;
}

/**
 * Finds the decision for a slot in the reports of a majority: the decided one, else the vote with
 * the highest epoch. Unreachable hosts may have decided on that vote, so no other proposal is
 * allowed.
 *
 * @returns `undefined` if no decision can exist.
 */
function adoptedDecision(reports: readonly ParticipantReport[], slot: BallotSlot): FoundDecision | undefined {
  const decided = reports.find((report) => report.decided[slot] !== undefined)?.decided[slot];
  if (decided !== undefined) return { decision: decided, decided: true };
  const votes = reports.flatMap(({ votes: { [slot]: vote } }) => vote ?? []);
  const [newest] = votes.sort((a, b) => compareEpochs(b.epoch, a.epoch));
  return newest === undefined ? undefined : { decision: newest.decision, decided: false };
}
