import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import type { Log } from '../../../base/log/log.ts';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { JournalEntry } from '../../../formats/recovery/journal.ts';
import type {
  AdvanceRequest,
  ParticipantReport,
  PromiseRequest,
} from '../../../formats/recovery/messages.ts';
import type { OperationPlan } from '../../../formats/recovery/plan.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import { GateRun } from '../gate/gate-run.ts';
import { coordinatorEntries } from '../journal/journal-entries.ts';
import {
  follows,
  goalFor,
  hasRetired,
  servedHosts,
  type CoordinatorEffect,
  type CoordinatorEvent,
  type CoordinatorState,
  type GuardStage,
} from '../protocol/coordinator-state.ts';
import { transitionCoordinator } from '../protocol/coordinator.ts';

export interface CoordinatorOptions {
  readonly plan: OperationPlan;
  readonly requestedBy: string;
  readonly call: CallAgent;
  /** Appends to this host's journal of the operation and syncs it. */
  readonly append: (entries: readonly JournalEntry[]) => Promise<void>;
  /**
   * Checks guards, hosts and data loss again. Throws if they are worse than the operator confirmed.
   */
  readonly checkGuards: (stage: GuardStage, signal: AbortSignal) => Promise<void>;
  readonly gateTimeoutMs: number;
  readonly clock: Clock;
  readonly log: Log;
  readonly onChange: () => void;
}

/** How long a participant may delay its response while its state does not change. */
const LONG_POLL_MS = 2000;
/** Timeout for the response, in addition to the delay. */
const RESPONSE_TIMEOUT_MS = 10_000;
/** Interval between calls to an unreachable host, and between `tick` events. */
const RETRY_MS = 300;

/**
 * Coordinates one operation: sends each host its goal and passes the reports to the state machine.
 */
export class CoordinatorRunner {
  readonly #options: CoordinatorOptions;
  readonly #stop = new AbortController();
  readonly #loops: Promise<void>[] = [];
  /** Cancels the long polls when the goal changes, so that the hosts get the new goal at once. */
  #goalChange = new AbortController();
  #gateChange = new AbortController();
  #state: CoordinatorState;
  readonly #events = new OneAtATime();
  #gate: GateRun | undefined;
  #lastProgressAtMs: number;

  constructor(options: CoordinatorOptions, state: CoordinatorState) {
    this.#options = options;
    this.#state = state;
    this.#lastProgressAtMs = options.clock.now();
  }

  get state(): CoordinatorState {
    return this.#state;
  }

  /**
   * Milliseconds since the last progress of any host or the last journal entry of the coordinator.
   */
  get noProgressMs(): number {
    const now = this.#options.clock.now();
    // A clock that was set back must not extend the wait.
    this.#lastProgressAtMs = Math.min(this.#lastProgressAtMs, now);
    return now - this.#lastProgressAtMs;
  }

  /** What the acceptance gate waits for or found. */
  get gate(): GateRun | undefined {
    return this.#gate;
  }

  /** @param resumed - The state was read back from the journal after a restart. */
  async start(resumed: boolean): Promise<void> {
    if (hasRetired(this.#state)) return;
    if (resumed) await this.dispatch({ type: 'resumed' });
    for (const agent of this.#state.hosts) this.#track(this.#drive(agent));
    this.#track(this.#watchTime());
  }

  async dispatch(event: CoordinatorEvent): Promise<void> {
    await this.#events.run(() => this.#handle(event));
  }

  /** Stops coordinating. The next start of the agent resumes the operation. */
  async close(): Promise<void> {
    this.#stop.abort(new AgentError('CANCELLED', 'the agent is stopping'));
    await Promise.all(this.#loops);
    await this.#events.idle();
  }

  /**
   * Tracks a loop until `close`. An error here is a defect: it is logged, and the operation stays
   * in its phase.
   */
  #track(loop: Promise<void>): void {
    this.#loops.push(
      loop.catch((error: unknown) => {
        if (!this.#isStopped())
          this.#options.log.error({ err: error }, 'the coordinator stopped after an unexpected error');
      }),
    );
  }

  #isStopped(): boolean {
    return this.#stop.signal.aborted;
  }

  async #handle(event: CoordinatorEvent): Promise<void> {
    const before = this.#state;
    const { state, effects } = transitionCoordinator(before, event);
    const at = new Date(this.#options.clock.now()).toISOString();
    const entries = coordinatorEntries(effects, state.epoch, at);
    if (entries.length > 0) await this.#options.append(entries);
    if (entries.length > 0 || isNewReport(before, event)) this.#lastProgressAtMs = this.#options.clock.now();
    this.#state = state;
    if (state.hosts.some((agent) => goalFor(before, agent) !== goalFor(state, agent))) {
      this.#goalChange.abort();
      this.#goalChange = new AbortController();
    }
    if (state.phase !== before.phase) {
      const { operation } = this.#options.plan.decided;
      this.#options.log.info(
        { operation, phase: state.phase, failure: state.failure },
        'restore phase changed',
      );
    }
    this.#options.onChange();
    for (const effect of effects) this.#perform(effect);
    if (hasRetired(state)) this.#stop.abort();
  }

  async #drive(agent: string): Promise<void> {
    let seen: ParticipantReport | undefined;
    while (!this.#isStopped()) {
      const goal = goalFor(this.#state, agent);
      if (goal === undefined) return;
      const goalChange = this.#goalChange.signal;
      try {
        seen =
          follows(this.#state, agent) || this.#isFirst()
            ? await this.#advance(agent, goal, seen)
            : await this.#askPromise(agent);
        await this.#report({ type: 'report', report: seen });
      } catch (error) {
        // A poll that was cancelled by a new goal does not mean that the host is unreachable.
        if (!this.#isStopped() && !goalChange.aborted) await this.#reportFailedCall(agent, error);
      }
    }
  }

  /** Hosts follow the first coordinator without a promise. */
  #isFirst(): boolean {
    return this.#state.epoch.counter === 1;
  }

  async #advance(
    agent: string,
    goal: AdvanceRequest['goal'],
    seen: ParticipantReport | undefined,
  ): Promise<ParticipantReport> {
    const { plan, requestedBy } = this.#options;
    const request: AdvanceRequest = {
      requestedBy,
      operation: plan.decided.operation,
      epoch: this.#state.epoch,
      planHash: plan.hash,
      ...(seen === undefined ? { plan } : {}),
      goal,
      ...(this.#state.failure === undefined ? {} : { cause: this.#state.failure }),
      seenVersion: seen?.version ?? 0,
      waitMs: LONG_POLL_MS,
    };
    return await this.#requestReport(agent, 'restore.advance', request, LONG_POLL_MS + RESPONSE_TIMEOUT_MS);
  }

  /**
   * The host responds after its running work has ended. After a timeout, the coordinator asks
   * again.
   */
  async #askPromise(agent: string): Promise<ParticipantReport> {
    const { plan, requestedBy } = this.#options;
    const { epoch } = this.#state;
    const request: PromiseRequest = {
      requestedBy,
      operation: plan.decided.operation,
      epoch,
      planHash: plan.hash,
      plan,
    };
    return await this.#requestReport(agent, 'restore.promise', request, RESPONSE_TIMEOUT_MS);
  }

  async #requestReport(
    agent: string,
    method: 'restore.advance' | 'restore.promise',
    request: unknown,
    timeoutMs: number,
  ): Promise<ParticipantReport> {
    const signal = AbortSignal.any([this.#stop.signal, this.#goalChange.signal]);
    const report = await this.#options.call(agent, method, request, { timeoutMs, signal });
    if (report.agent === agent) return report;
    throw new AgentError(
      'RESTORE_STEP_FAILED',
      `expected a report from ${agent}, received one from ${report.agent}`,
    );
  }

  /** Records why a host did not report: it is silent, it refused, or its operator released it. */
  async #reportFailedCall(agent: string, error: unknown): Promise<void> {
    const failure = asAgentError(error, 'RESTORE_STEP_FAILED');
    const noAnswer = failure.retryable && failure.code !== 'OPERATION_IN_PROGRESS';
    const opened = this.#state.reports[agent] !== undefined;
    const refusal = { agent, failure: { code: failure.code, message: failure.message } };
    const event: CoordinatorEvent =
      failure.code === 'OPERATION_STALE_EPOCH'
        ? { type: 'deposed', by: `${agent}: ${failure.message}` }
        : failure.code === 'OPERATION_RELEASED'
          ? { type: 'released', ...refusal }
          : noAnswer || opened
            ? { type: 'silent', agent, atMs: this.#options.clock.now() }
            : { type: 'refused', ...refusal };
    await this.#report(event);
    await this.#pause();
  }

  /** Returns early when the coordinator stops. */
  async #pause(): Promise<void> {
    await this.#options.clock.sleep(RETRY_MS, this.#stop.signal).catch(() => undefined);
  }

  async #watchTime(): Promise<void> {
    while (!this.#isStopped()) {
      await this.#pause();
      if (this.#isStopped()) return;
      await this.#report({ type: 'tick', atMs: this.#options.clock.now() });
    }
  }

  #perform(effect: CoordinatorEffect): void {
    if (effect.type === 'check-guards') this.#track(this.#checkGuards(effect.stage));
    else if (effect.type === 'run-gate') this.#track(this.#runGate());
    else if (effect.type === 'check-writes') this.#track(this.#checkWrites());
  }

  async #checkGuards(stage: GuardStage): Promise<void> {
    try {
      await this.#options.checkGuards(stage, this.#stop.signal);
      await this.#report({ type: 'guard-passed', stage });
    } catch (error) {
      const { code, message } = asAgentError(error);
      await this.#report({ type: 'guard-failed', failure: { code, message } });
    }
  }

  async #runGate(): Promise<void> {
    const gate = this.#newGate();
    this.#gate = gate;
    // The previous run may still wait for hosts that the operator has excluded since.
    this.#gateChange.abort();
    this.#gateChange = new AbortController();
    const signal = AbortSignal.any([this.#stop.signal, this.#gateChange.signal]);
    try {
      const failure = await gate.run(signal);
      if (signal.aborted) return;
      await this.#report(failure === undefined ? { type: 'gate-passed' } : { type: 'gate-failed', failure });
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  #newGate(): GateRun {
    const { plan, call, gateTimeoutMs, clock, onChange } = this.#options;
    const { epoch, without } = this.#state;
    return new GateRun({
      plan: plan.decided,
      epoch,
      without,
      call,
      timeoutMs: gateTimeoutMs,
      clock,
      onChange,
    });
  }

  async #checkWrites(): Promise<void> {
    this.#gate ??= this.#newGate();
    const clientsWrote = await this.#gate.clientsWrote(() => servedHosts(this.#state), this.#stop.signal);
    await this.#report({ type: 'writes-checked', clientsWrote });
  }

  /**
   * Dispatches an event that occurs only once. After a failed write the journal content is unknown,
   * so the same event is retried until it is written.
   */
  async #report(event: CoordinatorEvent): Promise<void> {
    for (let isFirst = true; !this.#isStopped(); isFirst = false) {
      try {
        await this.dispatch(event);
        return;
      } catch (error) {
        if (isFirst)
          this.#options.log.error({ err: error }, 'the coordinator cannot write its journal; retrying');
        await this.#pause();
      }
    }
  }
}

/** Whether the event is a report that differs from the last report of the host. */
function isNewReport({ reports }: CoordinatorState, event: CoordinatorEvent): boolean {
  return event.type === 'report' && reports[event.report.agent]?.version !== event.report.version;
}
