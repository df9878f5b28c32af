import { EventEmitter, once } from 'node:events';
import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import type { PassPoint } from '../../../base/tasks/crash-point.ts';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import { completeStep, type OnStepBytes } from '../../../base/tasks/repeatable-step.ts';
import { orTimeout } from '../../../base/time/time-limit.ts';
import type { Failure } from '../../../formats/fields/identifiers.ts';
import type { Epoch, JournalEntry } from '../../../formats/recovery/journal.ts';
import type {
  AdvanceRequest,
  ApiServerRecord,
  ParticipantReport,
  PromiseRequest,
} from '../../../formats/recovery/messages.ts';
import type { HookEntry, HookRecord } from '../hooks/hook-record.ts';
import { participantEntries } from '../journal/journal-entries.ts';
import type { Journal } from '../journal/journal.ts';
import { ParticipantJournal } from '../journal/participant-journal.ts';
import type { FoldedJournal } from '../journal/replay-journal.ts';
import { foldApiServer } from '../operation/api-server-record.ts';
import { compareEpochs } from '../operation/epochs.ts';
import { actionOf } from '../operation/expected-cluster.ts';
import { isClosed, type WorkingPhase } from '../operation/phases.ts';
import { beginsDowntime, STARTED_ON_NEW_DATA, stepKey, type StepKey } from '../operation/step-names.ts';
import {
  transitionParticipant,
  type ParticipantEffect,
  type ParticipantEvent,
  type ParticipantTransition,
  type ParticipantState,
} from '../protocol/participant.ts';
import type { HostContext } from '../steps/host-context.ts';
import type { Step } from '../steps/step.ts';
import { openSteps } from '../steps/steps-of-phase.ts';

interface RunnerOptions {
  readonly context: HostContext;
  readonly journal: Journal;
  readonly agent: string;
  readonly journalId: string;
  readonly pass: PassPoint;
  /** Called with the entries after they are in the journal. */
  readonly onAppended?: (entries: readonly JournalEntry[]) => void;
}

/** Interval between attempts to write the journal. */
const RETRY_MS = 500;
/** Each report of a byte count is a request between the agents, and competes with the transfer for CPU time. */
const PROGRESS_INTERVAL_MS = 1000;

interface Work {
  readonly controller: AbortController;
  readonly ended: Promise<void>;
}

/**
 * Runs an operation on this host. Passes events to the state machine, records its effects in the
 * journal, and runs the steps.
 */
export class ParticipantRunner {
  readonly journal: ParticipantJournal;
  readonly #options: RunnerOptions;
  readonly #doneSteps: Set<StepKey>;
  readonly #changed = new EventEmitter();
  #state: ParticipantState;
  #version: number;
  #step: Pick<ParticipantReport, 'step' | 'bytes' | 'totalBytes'> = {};
  #stopAskedAtMs: number | undefined;
  #apiServer: ApiServerRecord;
  #work: Work | undefined;
  /**
   * Handles events one after the other, so that each event sees the synced state of the previous
   * one.
   */
  readonly #events = new OneAtATime();
  /** Resolves when the result of the last work is recorded. */
  #recording: Promise<void> = Promise.resolve();
  #closing = false;
  #lastRequestAtMs: number;

  private constructor(options: RunnerOptions, state: ParticipantState, folded?: FoldedJournal) {
    this.#options = options;
    this.#state = state;
    this.#doneSteps = new Set(folded?.doneSteps);
    this.#stopAskedAtMs = folded?.stopAskedAtMs;
    this.#apiServer = folded?.apiServer ?? {};
    const { journal, pass, onAppended, context } = options;
    const { clock, settings } = context;
    this.journal = new ParticipantJournal(
      {
        journal,
        clock,
        pass,
        hooks: settings.hooks ?? {},
        ...(onAppended === undefined ? {} : { onAppended }),
      },
      folded,
    );
    this.#version = clock.now();
    this.#lastRequestAtMs = clock.now();
    this.#changed.setMaxListeners(0);
  }

  /** Starts a new operation. The journal must already contain the opening entries. */
  static open(options: RunnerOptions, { state, effects }: ParticipantTransition): ParticipantRunner {
    const runner = new ParticipantRunner(options, state);
    runner.#startWork(effects);
    return runner;
  }

  /**
   * Restores the state from the journal. No step runs until a coordinator or a peer sends a goal.
   */
  static async resume(options: RunnerOptions, folded: FoldedJournal): Promise<ParticipantRunner> {
    const runner = new ParticipantRunner(options, folded.participant, folded);
    if (!isClosed(folded.participant.phase)) await runner.dispatch({ type: 'resumed' });
    return runner;
  }

  get state(): ParticipantState {
    return this.#state;
  }

  /** Milliseconds since the last request from a coordinator, or since the start of the agent. */
  get coordinatorSilentMs(): number {
    const now = this.#options.context.clock.now();
    // A clock that was set back must not extend the wait.
    this.#lastRequestAtMs = Math.min(this.#lastRequestAtMs, now);
    return now - this.#lastRequestAtMs;
  }

  get context(): HostContext {
    return this.#options.context;
  }

  /** The hooks of this operation that ran on this host or are due. */
  get hooks(): readonly HookRecord[] {
    return this.journal.hooks;
  }

  /** Why the operation failed, if the coordinator reported a reason. */
  get cause(): Failure | undefined {
    return this.journal.cause;
  }

  async recordHook(entry: Omit<HookEntry, 'type' | 'at'>): Promise<void> {
    const at = new Date(this.context.clock.now()).toISOString();
    await this.append([{ type: 'hook', at, ...entry }]);
    this.#emitChange();
  }

  /** @throws {AgentError} `JOURNAL_UNWRITABLE` */
  async append(entries: readonly JournalEntry[]): Promise<void> {
    await this.journal.append(entries, () => this.#state.phase);
  }

  report(): ParticipantReport {
    const { phase, epoch, votes, decided, failure } = this.#state;
    const { agent, journalId, context } = this.#options;
    return {
      operation: context.plan.decided.operation,
      agent,
      journalId,
      version: this.#version,
      phase,
      epoch,
      votes: { ...votes },
      decided: { ...decided },
      ...this.#step,
      ...(this.journal.problem === undefined ? {} : { step: `waiting: ${this.journal.problem}` }),
      ...(failure === undefined ? {} : { failure }),
      ...(this.#doneSteps.has(STARTED_ON_NEW_DATA) ? { served: true } : {}),
      ...(this.#stopAskedAtMs === undefined ? {} : { stopAskedAtMs: this.#stopAskedAtMs }),
      setAside: setAsidePaths(context, phase),
      ...(context.supervisor.controlPlane === undefined ? {} : { apiServer: this.#apiServer }),
    };
  }

  /** Calls `listener` after each change of the report. */
  onChange(listener: () => void): void {
    this.#changed.on('change', listener);
  }

  /**
   * Accepts a goal from the coordinator. Returns when the report differs from the one that the
   * coordinator has, or after `waitMs`.
   */
  async advance(request: AdvanceRequest, signal: AbortSignal): Promise<ParticipantReport> {
    this.#requireCurrent(request);
    if (request.cause !== undefined) this.journal.setCause(request.cause);
    await this.dispatch({ type: 'advance', goal: request.goal, epoch: request.epoch });
    if (this.#version === request.seenVersion) await this.#nextChange(request.waitMs, signal);
    return this.report();
  }

  /**
   * Follows a new coordinator. Returns when the running step has ended and the promise is synced.
   */
  async promise(request: PromiseRequest): Promise<ParticipantReport> {
    this.#requireCurrent(request);
    await this.dispatch({ type: 'promise', epoch: request.epoch });
    return this.report();
  }

  /** @throws {AgentError} `OPERATION_STALE_EPOCH` if this host follows a newer coordinator. */
  requireEpoch(epoch: Epoch): void {
    const { epoch: followed } = this.#state;
    if (compareEpochs(epoch, followed) >= 0) return;
    throw new AgentError('OPERATION_STALE_EPOCH', `a newer coordinator took over: ${followed.agent}`);
  }

  #requireCurrent({ operation, planHash, epoch }: PromiseRequest | AdvanceRequest): void {
    if (planHash !== this.context.plan.hash) {
      throw new AgentError('PLAN_MISMATCH', `this host has a different plan for ${operation}`);
    }
    this.requireEpoch(epoch);
    this.#lastRequestAtMs = this.#options.context.clock.now();
  }

  async dispatch(event: ParticipantEvent): Promise<void> {
    await this.#events.run(() => this.#handle(event));
  }

  /**
   * Stops the running step and closes the journal. The step runs again after the next start of the
   * agent.
   */
  async close(): Promise<void> {
    this.#closing = true;
    this.#work?.controller.abort(new AgentError('CANCELLED', 'the agent is stopping'));
    await this.#work?.ended;
    await this.#recording;
    await this.#events.idle();
    await this.journal.close();
  }

  async #handle(event: ParticipantEvent): Promise<void> {
    const transition = transitionParticipant(this.#state, event);
    // Before the promise is recorded, all work for the older coordinator must have ended.
    const [first] = transition.effects;
    if (first?.type === 'interrupt') await this.#interrupt();
    const at = new Date(this.#options.context.clock.now()).toISOString();
    const entries = participantEntries(transition.effects, transition.state.epoch, at);
    if (entries.length > 0) await this.append(entries);
    const visible = transition.effects.length > 0 || transition.state.phase !== this.#state.phase;
    this.#state = transition.state;
    if (visible) this.#emitChange();
    if (transition.effects.some((effect) => effect.type === 'interrupt')) await this.#interrupt();
    this.#startWork(transition.effects);
  }

  async #interrupt(): Promise<void> {
    this.#work?.controller.abort(
      new AgentError('CANCELLED', 'cancelled by a newer decision or a new coordinator'),
    );
    await this.#work?.ended;
  }

  #startWork(effects: readonly ParticipantEffect[]): void {
    for (const effect of effects) {
      if (effect.type !== 'work') continue;
      const controller = new AbortController();
      const ended = this.#runPhase(effect.phase, controller.signal);
      this.#work = { controller, ended };
    }
  }

  /** Never rejects. The result is passed to the state machine as an event. */
  async #runPhase(phase: WorkingPhase, signal: AbortSignal): Promise<void> {
    let event: ParticipantEvent = { type: 'work-done', phase };
    try {
      for (const step of await openSteps(phase, this.context)) await this.#runStep(phase, step, signal);
    } catch (error) {
      const { code, message } = asAgentError(error, 'RESTORE_STEP_FAILED');
      event = { type: 'work-failed', phase, failure: { code, message } };
    }
    // Interrupted work has no result. The phase that interrupted it continues, or the next start of
    // the agent.
    if (signal.aborted || this.#closing) return;
    this.#step = {};
    this.#recording = this.#recordResult(event, signal);
  }

  async #runStep(phase: WorkingPhase, step: Step, signal: AbortSignal): Promise<void> {
    if (step.alwaysRecheck !== true && this.#doneSteps.has(stepKey(phase, step.name))) return;
    if (step.onlyAfterStop === true && this.#stopAskedAtMs === undefined) return;
    this.#progress({ step: step.name });
    const [record, onBytes] = [this.#recordStep(phase), this.#onBytes(step.name)];
    try {
      await completeStep(step, { record, onBytes, failureCode: 'RESTORE_STEP_FAILED' }, signal);
    } catch (error) {
      if (step.mayFail?.(asAgentError(error)) !== true) throw error;
    }
  }

  /**
   * Dispatches the result of the work. After a failed write the journal content is unknown, so the
   * same event is retried until it is written.
   */
  async #recordResult(event: ParticipantEvent, signal: AbortSignal): Promise<void> {
    for (let isFirst = true; !signal.aborted && !this.#closing; isFirst = false) {
      try {
        await this.dispatch(event);
        return;
      } catch (error) {
        if (isFirst)
          this.context.log.error({ err: error }, 'cannot write the journal of the restore; retrying');
        await this.context.clock.sleep(RETRY_MS, signal).catch(() => undefined);
      }
    }
  }

  #recordStep(phase: WorkingPhase) {
    return async (step: string, outcome: 'started' | 'done' | 'failed', reason?: string): Promise<void> => {
      const now = this.context.clock.now();
      if (beginsDowntime(step, outcome)) this.#stopAskedAtMs ??= now;
      if (outcome === 'done') this.#doneSteps.add(stepKey(phase, step));
      const at = new Date(now).toISOString();
      const entry: JournalEntry = {
        type: 'step',
        at,
        step,
        outcome,
        ...(reason === undefined ? {} : { reason }),
      };
      this.#apiServer = foldApiServer(this.#apiServer, entry);
      await this.append([entry]);
      this.context.log.info({ step, outcome, phase, reason }, 'restore step');
    };
  }

  #onBytes(step: string): OnStepBytes {
    let nextReportMs = 0;
    return (bytes, totalBytes) => {
      const now = this.context.clock.now();
      if (now < nextReportMs) return;
      nextReportMs = now + PROGRESS_INTERVAL_MS;
      this.#progress({ step, bytes, totalBytes });
    };
  }

  #progress(step: Pick<ParticipantReport, 'step' | 'bytes' | 'totalBytes'>): void {
    this.#step = step;
    this.#emitChange();
  }

  #emitChange(): void {
    this.#version += 1;
    this.#changed.emit('change');
  }

  async #nextChange(waitMs: number, signal: AbortSignal): Promise<void> {
    const either = orTimeout(signal, waitMs);
    await once(this.#changed, 'change', { signal: either }).catch(() => undefined);
  }
}

/** Returns the paths of the data that the operation has set aside in the given phase. */
function setAsidePaths({ layout, host }: HostContext, phase: ParticipantReport['phase']): string[] {
  const wal = layout.wal;
  const action = actionOf(host);
  if (action === 'keep') return [];
  if (['rolled-back', 'rolling-back'].includes(phase)) {
    if (action === 'vacate') return [];
    return [layout.withdrawnMember, ...(wal === undefined ? [] : [wal.withdrawn])];
  }
  if (host.found === 'absent' || !['started', 'finishing', 'finished'].includes(phase)) return [];
  return [layout.setAsideMember, ...(wal === undefined ? [] : [wal.setAside])];
}
