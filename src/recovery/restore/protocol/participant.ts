import type { Failure } from '../../../formats/fields/identifiers.ts';
import type {
  BallotDecision,
  BallotSlot,
  Epoch,
  ParticipantPhase,
  Vote,
} from '../../../formats/recovery/journal.ts';
import type { Goal } from '../../../formats/recovery/messages.ts';
import { compareEpochs } from '../operation/epochs.ts';
import { isUndecided, isWorking, isEnding, RESTS_AT, type WorkingPhase } from '../operation/phases.ts';

/** The state of one host in an operation. After a restart, the journal restores it completely. */
export interface ParticipantState {
  readonly phase: ParticipantPhase;
  /** The coordinator that this host follows. */
  readonly epoch: Epoch;
  readonly votes: Readonly<Partial<Record<BallotSlot, Vote>>>;
  readonly decided: Readonly<Partial<Record<BallotSlot, BallotDecision>>>;
  readonly failure?: Failure;
  /** Whether steps of `phase` are running. */
  readonly working: boolean;
  /** Failed runs of `phase` since the agent started. */
  readonly failedTries: number;
  /**
   * The agent restarted or got a new coordinator since its last action. It must check the state of
   * the host again.
   */
  readonly resumed: boolean;
}

export type ParticipantEvent =
  | { readonly type: 'advance'; readonly goal: Goal; readonly epoch: Epoch }
  | { readonly type: 'promise'; readonly epoch: Epoch }
  /** A peer knows how the operation ended. */
  | { readonly type: 'learnt'; readonly goal: 'abort' | 'finish' }
  | { readonly type: 'work-done'; readonly phase: WorkingPhase }
  | { readonly type: 'work-failed'; readonly phase: WorkingPhase; readonly failure: Failure }
  | { readonly type: 'resumed' };

/** Effects, in order. Each record is synced before the effects after it. */
export type ParticipantEffect =
  | { readonly type: 'record-phase'; readonly phase: ParticipantPhase }
  | { readonly type: 'record-failure'; readonly failure: Failure }
  | { readonly type: 'record-promised'; readonly epoch: Epoch }
  | { readonly type: 'record-vote'; readonly slot: BallotSlot; readonly decision: BallotDecision }
  | { readonly type: 'record-decided'; readonly slot: BallotSlot; readonly decision: BallotDecision }
  /** Cancels the running step and waits for its end, before a promise and before other work. */
  | { readonly type: 'interrupt' }
  | { readonly type: 'work'; readonly phase: WorkingPhase };

export interface ParticipantTransition {
  readonly state: ParticipantState;
  readonly effects: readonly ParticipantEffect[];
}

/** Runs of an ending phase before the host reports a failure. The operator must then act. */
const TRIES_TO_LEAVE = 3;

/** The initial state, after the first request to prepare. */
export function openParticipant(epoch: Epoch): ParticipantTransition {
  return {
    state: {
      phase: 'preparing',
      epoch,
      votes: {},
      decided: {},
      working: true,
      failedTries: 0,
      resumed: false,
    },
    effects: [{ type: 'work', phase: 'preparing' }],
  };
}

/**
 * The initial state of a host that first learns of the operation from a takeover. It starts no
 * work.
 */
export function openLateParticipant(epoch: Epoch): ParticipantTransition {
  const { state } = openParticipant(epoch);
  return failInterrupted({ ...state, working: false }, 'another host took over the operation');
}

/**
 * The participant's transition function. Pure, so that the simulator can try every order of events.
 */
export function transitionParticipant(
  state: ParticipantState,
  event: ParticipantEvent,
): ParticipantTransition {
  switch (event.type) {
    case 'advance':
      // A newer coordinator asks for a promise first, and an older one is not followed.
      return compareEpochs(event.epoch, state.epoch) === 0 ? advance(state, event.goal) : unchanged(state);
    case 'promise':
      return promise(state, event.epoch);
    case 'learnt':
      return event.goal === 'abort' ? abort(state) : finish(state);
    case 'work-done':
      return isOutcome(state, event) ? settle(state, event.phase) : unchanged(state);
    case 'work-failed':
      return isOutcome(state, event) ? fail(state, event) : unchanged(state);
    case 'resumed':
      return resetWork(state, 'the agent restarted');
  }
}

/** Whether the event belongs to the current work. Results of earlier work are ignored. */
function isOutcome({ phase, working }: ParticipantState, event: { phase: WorkingPhase }): boolean {
  return working && phase === event.phase;
}

function advance(state: ParticipantState, goal: Goal): ParticipantTransition {
  switch (goal) {
    case 'wait':
    case 'prepare':
      return unchanged(state);
    case 'stop':
      return isHealthy(state) && state.phase === 'prepared' ? begin(state, 'stopping') : unchanged(state);
    case 'confirm':
      return isHealthy(state) && state.phase === 'stopped' ? begin(state, 'confirming') : unchanged(state);
    case 'vote-commit':
      return isHealthy(state) && state.phase === 'confirmed'
        ? vote(state, 'commit', 'commit')
        : unchanged(state);
    case 'vote-abort':
      return isUndecided(state.phase) ? vote(state, 'commit', 'abort') : unchanged(state);
    case 'commit':
      return commit(state);
    case 'vote-accepted':
      return isHealthy(state) && state.phase === 'started'
        ? vote(state, 'acceptance', 'accepted')
        : unchanged(state);
    case 'vote-rollback':
      return canRollBack(state) ? vote(state, 'acceptance', 'rollback') : unchanged(state);
    case 'finish':
      return finish(state);
    case 'abort':
      return abort(state);
    case 'rollback-stop':
      return rollbackStop(state);
    case 'rollback':
      return rollback(state);
  }
}

/** Cancels running work before the promise, because an older coordinator requested that work. */
function promise(state: ParticipantState, epoch: Epoch): ParticipantTransition {
  if (compareEpochs(epoch, state.epoch) <= 0) return unchanged(state);
  const again = resetWork(
    { ...withoutCommitFailure(state), epoch },
    `${epoch.agent} took over the operation`,
  );
  const interrupt = state.working ? ([{ type: 'interrupt' }] as const) : [];
  return {
    state: again.state,
    effects: [...interrupt, { type: 'record-promised', epoch }, ...again.effects],
  };
}

/**
 * Clears a failure of `committing`, so that the new coordinator retries. The operator may have
 * fixed the cause.
 */
function withoutCommitFailure(state: ParticipantState): ParticipantState {
  const { failure: _, ...withoutFailure } = state;
  return state.phase === 'committing' ? withoutFailure : state;
}

function commit(state: ParticipantState): ParticipantTransition {
  if (!isHealthy(state)) return unchanged(state);
  if (state.phase === 'confirmed') return decide(state, 'commit', 'commit', 'committing');
  // After a restart of the host etcd is down under the hold: only the start is still to do.
  if (state.phase === 'started' && state.resumed) return begin({ ...state, resumed: false }, 'committing');
  return resumeWork(state, 'committing');
}

/**
 * A host that missed the commit runs it first. That is safe: the hold has kept its old etcd stopped
 * since before the decision.
 */
function finish(state: ParticipantState): ParticipantTransition {
  if (state.phase === 'started') return decide(state, 'acceptance', 'accepted', 'finishing');
  if (STOPPED.includes(state.phase)) {
    const { failure: _, ...withoutFailure } = state;
    return decide(withoutFailure, 'commit', 'commit', 'committing');
  }
  if (state.phase === 'committing') return resumeWork(retryAfterRestart(state), 'committing');
  return resumeWork(state, 'finishing');
}

/**
 * After the acceptance, only a retry can complete the host. It happens after a restart or a
 * takeover.
 */
function retryAfterRestart(state: ParticipantState): ParticipantState {
  const { failure: _, ...withoutFailure } = state;
  return state.resumed ? withoutFailure : state;
}

function abort(state: ParticipantState): ParticipantTransition {
  if (isUndecided(state.phase)) return decide(state, 'commit', 'abort', 'aborting');
  return resumeWork(state, 'aborting');
}

function rollbackStop(state: ParticipantState): ParticipantTransition {
  if (canRollBack(state)) return decide(state, 'acceptance', 'rollback', 'rollback-stopping');
  return resumeWork(state, 'rollback-stopping');
}

function rollback(state: ParticipantState): ParticipantTransition {
  return state.phase === 'rollback-stopped'
    ? begin(state, 'rolling-back')
    : resumeWork(state, 'rolling-back');
}

const STOPPED: readonly ParticipantPhase[] = ['stopped', 'confirming', 'confirmed'];

/** Includes phases before `started`, because a host may have missed the commit. */
function canRollBack({ phase }: ParticipantState): boolean {
  return phase === 'committing' || phase === 'started' || STOPPED.includes(phase);
}

/**
 * Votes once for each slot and coordinator. A newer coordinator takes earlier votes into account.
 */
function vote(state: ParticipantState, slot: BallotSlot, decision: BallotDecision): ParticipantTransition {
  const { epoch, votes } = state;
  const given = votes[slot];
  if (given !== undefined && compareEpochs(given.epoch, epoch) === 0) return unchanged(state);
  return {
    state: { ...state, votes: { ...votes, [slot]: { decision, epoch } } },
    effects: [{ type: 'record-vote', slot, decision }],
  };
}

function decide(
  state: ParticipantState,
  slot: BallotSlot,
  decision: BallotDecision,
  phase: WorkingPhase,
): ParticipantTransition {
  const next = begin({ ...state, decided: { ...state.decided, [slot]: decision } }, phase);
  const interrupt = state.working ? ([{ type: 'interrupt' }] as const) : [];
  return {
    state: next.state,
    effects: [{ type: 'record-decided', slot, decision }, ...interrupt, ...next.effects],
  };
}

function begin(state: ParticipantState, phase: WorkingPhase): ParticipantTransition {
  const { failure: _, ...rest } = state;
  return {
    state: { ...rest, phase, working: true, failedTries: 0, resumed: false },
    effects: [
      { type: 'record-phase', phase },
      { type: 'work', phase },
    ],
  };
}

/** Resumes work of `phase` after a restart or a failure. Steps recorded as done are skipped. */
function resumeWork(state: ParticipantState, phase: WorkingPhase): ParticipantTransition {
  if (state.phase !== phase || state.working || state.failure !== undefined) return unchanged(state);
  return { state: { ...state, working: true, resumed: false }, effects: [{ type: 'work', phase }] };
}

function settle(state: ParticipantState, phase: WorkingPhase): ParticipantTransition {
  const at = RESTS_AT[phase];
  return {
    state: {
      ...state,
      phase: at,
      working: false,
      failedTries: 0,
    },
    effects: [{ type: 'record-phase', phase: at }],
  };
}

function fail(
  state: ParticipantState,
  event: { phase: WorkingPhase; failure: Failure },
): ParticipantTransition {
  const failedTries = state.failedTries + 1;
  if (isEnding(event.phase) && failedTries < TRIES_TO_LEAVE) {
    return { state: { ...state, working: false, failedTries }, effects: [] };
  }
  return {
    state: { ...state, working: false, failedTries, failure: event.failure },
    effects: [{ type: 'record-failure', failure: event.failure }],
  };
}

/**
 * Stops all work until the coordinator sends a goal. Interrupted preparing or stopping counts as
 * failed, so that the operation aborts. A confirmation that etcd is stopped is void and must be
 * repeated.
 */
function resetWork(state: ParticipantState, why: string): ParticipantTransition {
  const idle: ParticipantState = { ...state, working: false, failedTries: 0, resumed: true };
  if (state.phase === 'confirmed' || state.phase === 'confirming') {
    // Repeat a failed confirmation as well: the commit may be decided, and the host must then run
    // it.
    const { failure: _, ...withoutFailure } = idle;
    return {
      state: { ...withoutFailure, phase: 'stopped' },
      effects: [{ type: 'record-phase', phase: 'stopped' }],
    };
  }
  if (isWorking(state.phase) && isUndecided(state.phase) && isHealthy(state))
    return failInterrupted(idle, why);
  if (isEnding(state.phase)) {
    // Retry: the operator may have fixed the cause. Failures before the decision stay, because they
    // abort the operation.
    const { failure: _, ...withoutFailure } = idle;
    return unchanged(withoutFailure);
  }
  return unchanged(idle);
}

function failInterrupted(state: ParticipantState, why: string): ParticipantTransition {
  const failure = { code: 'RESTORE_STEP_FAILED', message: `${why} while this host was ${state.phase}` };
  return { state: { ...state, resumed: true, failure }, effects: [{ type: 'record-failure', failure }] };
}

function isHealthy(state: ParticipantState): boolean {
  return state.failure === undefined;
}

function unchanged(state: ParticipantState): ParticipantTransition {
  return { state, effects: [] };
}
