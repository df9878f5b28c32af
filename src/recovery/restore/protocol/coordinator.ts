import { majorityOf } from '../../../base/majority.ts';
import type { Failure } from '../../../formats/fields/identifiers.ts';
import type { BallotDecision, BallotSlot, ParticipantPhase } from '../../../formats/recovery/journal.ts';
import type { ParticipantReport } from '../../../formats/recovery/messages.ts';
import { compareEpochs } from '../operation/epochs.ts';
import {
  all,
  expectedHosts,
  hasRetired,
  type CoordinatorEffect,
  type CoordinatorEvent,
  type CoordinatorState,
  type CoordinatorTransition,
} from './coordinator-state.ts';
import {
  enter,
  PHASE_OF,
  propose,
  stuckFailure,
  unchanged,
  withAgentName,
} from './coordinator-transitions.ts';
import { canAbort, refusalOf } from './operator-requests.ts';
import { adopt, hasPromises } from './takeover.ts';

/**
 * The coordinator's transition function. Pure, so that the simulator can try every order of events.
 */
export function transitionCoordinator(
  state: CoordinatorState,
  event: CoordinatorEvent,
): CoordinatorTransition {
  if (hasRetired(state) && event.type !== 'requested') return unchanged(state);
  const seen = observe(state, event);
  const effects: CoordinatorEffect[] = [...seen.effects];
  let current = seen.state;
  for (let next = step(current, event); next !== undefined; next = step(current, event)) {
    effects.push(...next.effects);
    current = next.state;
  }
  return { state: current, effects };
}

/** Applies the event itself. `step` then derives the transitions that follow from it. */
function observe(state: CoordinatorState, event: CoordinatorEvent): CoordinatorTransition {
  switch (event.type) {
    case 'report':
      return unchanged(applyReport(state, event.report));
    case 'silent': {
      const since = state.silentSinceMs[event.agent] ?? event.atMs;
      return unchanged({ ...state, silentSinceMs: { ...state.silentSinceMs, [event.agent]: since } });
    }
    case 'refused':
      return unchanged({ ...state, refused: { ...state.refused, [event.agent]: event.failure } });
    case 'released':
      return continueWithout(state, event);
    case 'guard-passed':
      return unchanged({
        ...state,
        guardPassed: state.phase === (event.stage === 'before-stop' ? 'prepared' : 'stopped'),
      });
    case 'guard-failed':
      return canAbort(state) ? propose(state, 'commit', 'abort', event.failure) : unchanged(state);
    case 'requested':
      return applyRequest(state, event);
    case 'deposed':
      return unchanged({ ...state, deposedBy: event.by });
    case 'gate-passed':
      return state.phase === 'verifying' && state.ballot?.slot === 'commit' && !state.rollbackPending
        ? propose(state, 'acceptance', 'accepted')
        : unchanged(state);
    case 'gate-failed':
      return state.phase === 'verifying' && state.ballot?.slot === 'commit'
        ? startRollback(state, event.failure)
        : unchanged(state);
    case 'writes-checked':
      return state.rollbackPending ? writesChecked(state, event.clientsWrote) : unchanged(state);
    case 'resumed':
      return resume(state);
    case 'tick':
      return unchanged(capSilence(state, event.atMs));
  }
}

/**
 * Moves times in the future back to `atMs`. Otherwise a clock that was set back would extend the
 * grace.
 */
function capSilence(state: CoordinatorState, atMs: number): CoordinatorState {
  const late = Object.entries(state.silentSinceMs).filter(([, since]) => since > atMs);
  if (late.length === 0) return state;
  const since = Object.fromEntries(late.map(([agent]) => [agent, atMs]));
  return { ...state, silentSinceMs: { ...state.silentSinceMs, ...since } };
}

/**
 * Ignores the content of a report from a host that follows another coordinator: that host must
 * promise first.
 */
function applyReport(state: CoordinatorState, report: ParticipantReport): CoordinatorState {
  const { agent, epoch, journalId } = report;
  if (journalId !== state.journalIds[agent]) {
    const failure = {
      code: 'RESTORE_STEP_FAILED',
      message: 'the host was reimaged and has no record of this operation',
    };
    return { ...state, refused: { ...state.refused, [agent]: failure } };
  }
  const { [agent]: _, ...silentSinceMs } = state.silentSinceMs;
  if (compareEpochs(epoch, state.epoch) !== 0) return { ...state, silentSinceMs };
  return { ...state, silentSinceMs, reports: { ...state.reports, [agent]: report } };
}

/** Changes nothing when `refusalOf` refuses the request. */
function applyRequest(
  state: CoordinatorState,
  order: Extract<CoordinatorEvent, { type: 'requested' }>,
): CoordinatorTransition {
  if (refusalOf(state, order) !== undefined) return unchanged(state);
  const failure = { code: 'RESTORE_ABORTED', message: `requested by ${order.by}` };
  if (order.kind === 'abort') return propose(state, 'commit', 'abort', failure);
  const without = [...new Set([...state.without, ...order.without])];
  const told: CoordinatorState = { ...state, without, rollbackPending: false };
  if (order.kind === 'rollback') {
    if (state.phase === 'rolling-back') return enter(told, 'rolling-back');
    return propose(told, 'acceptance', 'rollback', { ...failure, code: 'RESTORE_ROLLED_BACK' });
  }
  const { failure: _, ...withoutFailure } = told;
  return enter({ ...withoutFailure, operatorAccepts: true }, 'committing');
}

function resume(state: CoordinatorState): CoordinatorTransition {
  if (canAbort(state)) {
    const failure = {
      code: 'RESTORE_ABORTED',
      message: `the coordinator restarted while the operation was ${state.phase}`,
    };
    return propose(state, 'commit', 'abort', failure);
  }
  // Another host may have taken over. Run the gate only after every host reports again.
  if (state.phase === 'verifying' && state.ballot?.slot === 'commit') return enter(state, 'committing');
  return unchanged(state);
}

/** Returns the next transition that the state allows, or `undefined`. */
function step(state: CoordinatorState, event: CoordinatorEvent): CoordinatorTransition | undefined {
  if (hasRetired(state)) return undefined;
  const atMs = event.type === 'tick' ? event.atMs : undefined;
  if (canAbort(state)) {
    const failure = findAbortReason(state, atMs);
    if (failure !== undefined) return propose(state, 'commit', 'abort', failure);
  }
  if (state.ballot?.decided === false) return countVotes(state);
  return state.ballot === undefined ? stepUndecided(state) : stepDecided(state, atMs);
}

/** Passes each barrier once all hosts have reached it, up to the proposal of the commit. */
function stepUndecided(state: CoordinatorState): CoordinatorTransition | undefined {
  switch (state.phase) {
    case 'taking-over':
      return hasPromises(state) ? adopt(state) : undefined;
    case 'preparing':
      return all(state, ['prepared'])
        ? enter(state, 'prepared', { type: 'check-guards', stage: 'before-stop' })
        : undefined;
    case 'prepared':
      return state.guardPassed ? enter({ ...state, guardPassed: false }, 'stopping') : undefined;
    case 'stopping':
      return all(state, ['stopped', 'confirming', 'confirmed'])
        ? enter(state, 'stopped', { type: 'check-guards', stage: 'before-decision' })
        : undefined;
    case 'stopped':
      return all(state, ['confirmed']) && state.guardPassed ? propose(state, 'commit', 'commit') : undefined;
    case 'committing':
    case 'verifying':
    case 'accepted':
    case 'finished':
    case 'aborting':
    case 'aborted':
    case 'rolling-back':
    case 'rolled-back':
    case 'stuck':
      return undefined;
  }
}

/** Carries out the decision. In `verifying`, the acceptance gate triggers the next transition. */
function stepDecided(state: CoordinatorState, atMs: number | undefined): CoordinatorTransition | undefined {
  switch (state.phase) {
    case 'committing':
      return stepCommitting(state);
    case 'accepted':
      if (hasReached(state, 'finished', atMs)) return enter(state, 'finished');
      return stuckIfFailed(state, ['finishing', 'committing']);
    case 'aborting':
      return hasReached(state, 'aborted', atMs)
        ? enter(state, 'aborted')
        : stuckIfFailed(state, ['aborting']);
    case 'rolling-back':
      if (all(state, ['rolled-back'])) return enter(state, 'rolled-back');
      return stuckIfFailed(state, ['rollback-stopping', 'rolling-back']);
    case 'stopped':
      // A takeover proposed the commit again and then crashed, but the journal shows that it was
      // already decided.
      return enter(state, 'committing');
    case 'verifying':
      return state.ballot?.slot === 'acceptance' ? enter(state, 'accepted') : undefined;
    case 'taking-over':
    case 'preparing':
    case 'prepared':
    case 'stopping':
    case 'finished':
    case 'aborted':
    case 'rolled-back':
    case 'stuck':
      return undefined;
  }
}

function stepCommitting(state: CoordinatorState): CoordinatorTransition | undefined {
  if (state.rollbackPending) return undefined;
  const failed = firstFailure(state);
  if (failed !== undefined) return startRollback(state, failed);
  return all(state, ['started']) ? enter(state, 'verifying', { type: 'run-gate' }) : undefined;
}

/** Returns the reason to abort an undecided operation, if there is one. */
function findAbortReason(state: CoordinatorState, atMs: number | undefined): Failure | undefined {
  const refusal = Object.entries(state.refused)[0];
  if (refusal !== undefined) return withAgentName(refusal[0], refusal[1]);
  const failed = firstFailure(state);
  if (failed !== undefined) return failed;
  if (atMs === undefined) return undefined;
  const silent = Object.entries(state.silentSinceMs).find(([, since]) => atMs - since >= state.graceMs);
  if (silent === undefined) return undefined;
  const seconds = Math.round((atMs - silent[1]) / 1000);
  return { code: 'PEER_UNREACHABLE', message: `${silent[0]} has been unreachable for ${seconds} s` };
}

function firstFailure(state: CoordinatorState): Failure | undefined {
  for (const agent of expectedHosts(state)) {
    const failure = state.reports[agent]?.failure;
    if (failure !== undefined) return withAgentName(agent, failure);
  }
  return undefined;
}

function startRollback(state: CoordinatorState, failure: Failure): CoordinatorTransition {
  if (state.rollbackPending) return unchanged(state);
  if (state.operatorAccepts) return enter({ ...state, failure: stuckFailure(failure.message) }, 'stuck');
  return { state: { ...state, failure, rollbackPending: true }, effects: [{ type: 'check-writes' }] };
}

function writesChecked(state: CoordinatorState, clientsWrote: boolean): CoordinatorTransition {
  const settled = { ...state, rollbackPending: false };
  if (!clientsWrote) return propose(settled, 'acceptance', 'rollback', state.failure);
  const reason = state.failure?.message ?? 'the new cluster failed its checks';
  const failure = stuckFailure(
    `${reason}; no automatic rollback, because clients may have written to the new cluster`,
  );
  return enter({ ...settled, failure }, 'stuck');
}

function stuckIfFailed(
  state: CoordinatorState,
  phases: readonly ParticipantPhase[],
): CoordinatorTransition | undefined {
  for (const agent of expectedHosts(state)) {
    const report = state.reports[agent];
    if (report?.failure !== undefined && phases.includes(report.phase)) {
      return enter({ ...state, failure: withAgentName(agent, report.failure) }, 'stuck');
    }
  }
  return undefined;
}

/** Skips hosts that were silent for longer than the grace: they ask for the outcome later. */
function hasReached(state: CoordinatorState, phase: ParticipantPhase, atMs: number | undefined): boolean {
  if (state.ballot?.decided !== true) return false;
  return expectedHosts(state).every((agent) => {
    if (state.reports[agent]?.phase === phase || state.refused[agent] !== undefined) return true;
    const since = state.silentSinceMs[agent];
    return since !== undefined && atMs !== undefined && atMs - since >= state.graceMs;
  });
}

/**
 * Handles a host that its operator released from the operation. Before a decision, the operation
 * aborts like after a refusal. After it, the coordinator does not wait for the host, provided that
 * enough hosts remain. Otherwise the operator of the coordinator must choose.
 */
function continueWithout(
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

/**
 * Decides the ballot once a majority of the voters has synced its vote. A released host counts as a
 * vote for every decision: it follows no other coordinator, so every later majority contains a host
 * that did vote.
 */
function countVotes(state: CoordinatorState): CoordinatorTransition | undefined {
  const { ballot, voters, released } = state;
  if (ballot === undefined) return undefined;
  const { slot, decision } = ballot;
  const voted = voters.filter((agent) => hasVoted(state, agent, slot, decision));
  const counted = voters.filter((agent) => voted.includes(agent) || released.includes(agent));
  const isDecided = voted.length > 0 && counted.length >= majorityOf(voters.length);
  if (!isDecided && !isKnown(state, slot, decision)) return undefined;
  const decided = { ...state, ballot: { slot, decision, decided: true } };
  const record = { type: 'record-decided', slot, decision } as const;
  const forward = decision === 'commit' || decision === 'accepted';
  const move = forward ? enter(decided, PHASE_OF[decision]) : unchanged(decided);
  return { state: move.state, effects: [record, ...move.effects] };
}

/** Whether a host already acts on this decision. Such a host does not vote again. */
function isKnown({ reports }: CoordinatorState, slot: BallotSlot, decision: BallotDecision): boolean {
  return Object.values(reports).some((report) => report.decided[slot] === decision);
}

/**
 * Counts only votes for this epoch. A host that refused from the start counts as a vote for abort:
 * it has nothing to undo.
 */
function hasVoted(
  state: CoordinatorState,
  agent: string,
  slot: BallotSlot,
  decision: BallotDecision,
): boolean {
  const { reports, refused, epoch } = state;
  const vote = reports[agent]?.votes[slot];
  if (vote !== undefined) return vote.decision === decision && compareEpochs(vote.epoch, epoch) === 0;
  return (
    decision === 'abort' &&
    epoch.counter === 1 &&
    reports[agent] === undefined &&
    refused[agent] !== undefined
  );
}
