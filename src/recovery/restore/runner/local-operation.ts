import type { Epoch, JournalEntry } from '../../../formats/recovery/journal.ts';
import type { AdvanceRequest, KnownOutcome, ParticipantReport } from '../../../formats/recovery/messages.ts';
import type { OperationView } from '../../../formats/recovery/operation-view.ts';
import type { OperationPlan } from '../../../formats/recovery/plan.ts';
import type { Successor } from '../../../health/history/successors.ts';
import { isPending, hookKey, type HookRecord } from '../hooks/hook-record.ts';
import { compareEpochs } from '../operation/epochs.ts';
import { isClosed, isEnded } from '../operation/phases.ts';
import { hasRetired, type CoordinatorState } from '../protocol/coordinator-state.ts';
import { viewOf } from '../report/operation-view.ts';
import type { CoordinatorRunner } from './coordinator-runner.ts';
import type { ParticipantRunner } from './participant-runner.ts';

interface Facts {
  readonly plan: OperationPlan;
  readonly openedAt: string;
  readonly endedAt?: string;
}

type SuccessorOf = (operation: string) => Successor;

/** An operation on this host: the participant, and the coordinator if it runs here. */
export class LocalOperation {
  readonly plan: OperationPlan;
  readonly openedAt: string;
  readonly participant: ParticipantRunner;
  readonly #successorOf: SuccessorOf;
  #coordinator: CoordinatorRunner | undefined;
  #endedAt: string | undefined;
  #settled = false;
  #releasedView: OperationView | undefined;
  readonly #takenHooks = new Set<string>();

  constructor(facts: Facts, participant: ParticipantRunner, successorOf: SuccessorOf) {
    this.plan = facts.plan;
    this.openedAt = facts.openedAt;
    this.#endedAt = facts.endedAt;
    this.participant = participant;
    this.#successorOf = successorOf;
  }

  get id(): string {
    return this.plan.decided.operation;
  }

  get coordinator(): CoordinatorRunner | undefined {
    return this.#coordinator;
  }

  setCoordinator(runner: CoordinatorRunner): void {
    this.#coordinator = runner;
  }

  /** Stops coordinating. When it resolves, this host has no open requests to other hosts. */
  async stepDown(): Promise<void> {
    const coordinator = this.#coordinator;
    this.#coordinator = undefined;
    await coordinator?.close();
  }

  /** The newest epoch that this host knows. */
  get epoch(): Epoch {
    const { epoch } = this.participant.state;
    const own = this.#coordinator?.state.epoch;
    return own !== undefined && compareEpochs(own, epoch) > 0 ? own : epoch;
  }

  /**
   * Whether the operation is still running on this host. This host then joins no other operation.
   */
  get isActive(): boolean {
    if (this.#releasedView !== undefined) return false;
    if (!isClosed(this.participant.state.phase)) return true;
    return this.isCoordinating;
  }

  /** Whether this host coordinates the operation, and the operation has not ended. */
  get isCoordinating(): boolean {
    return this.#coordinator !== undefined && !hasRetired(this.#coordinator.state);
  }

  /** Clears the recorded end, because a stuck operation continues or this host took it over. */
  reopen(): void {
    this.#endedAt = undefined;
    this.#settled = false;
  }

  /** Records the time of the end. Later calls do not change it. */
  recordEnd(at: string): void {
    const phase = this.#coordinatorState?.phase;
    const ended = phase === undefined ? isClosed(this.participant.state.phase) : isEnded(phase);
    if (ended) this.#endedAt ??= at;
  }

  /** `undefined` if another host coordinates the operation. */
  get #coordinatorState(): CoordinatorState | undefined {
    const state = this.#coordinator?.state;
    return state?.deposedBy === undefined ? state : undefined;
  }

  /** Whether the operation has ended on this host and needs no operator. */
  get isSettled(): boolean {
    return !this.isActive && this.#coordinatorState?.phase !== 'stuck';
  }

  /** Returns `true` on the first call after the operation is settled. */
  becameSettled(): boolean {
    if (this.#settled || !this.isSettled) return false;
    this.#settled = true;
    return true;
  }

  /** Returns the pending hooks. Returns each hook only once after each start of the agent. */
  takePendingHooks(): HookRecord[] {
    const pending = this.participant.hooks.filter(
      (record) => isPending(record) && !this.#takenHooks.has(hookKey(record)),
    );
    for (const record of pending) this.#takenHooks.add(hookKey(record));
    return pending;
  }

  append(entries: readonly JournalEntry[]): Promise<void> {
    return this.participant.append(entries);
  }

  advance(request: AdvanceRequest, signal: AbortSignal): Promise<ParticipantReport> {
    return this.participant.advance(request, signal);
  }

  outcome(): KnownOutcome {
    const coordinator = this.#coordinatorState;
    const ballot = coordinator?.ballot;
    return {
      known: true,
      epoch: this.epoch,
      ...(coordinator === undefined ? {} : { drives: coordinator.phase }),
      ...this.participant.state.decided,
      ...(ballot?.decided === true ? { [ballot.slot]: ballot.decision } : {}),
    };
  }

  /**
   * Ends the operation on this host only. Frees the space that the journal reserves, so that `record`
   * can be written to a full disk.
   */
  async release(record: () => Promise<OperationView>): Promise<void> {
    await this.participant.journal.trim().catch(() => undefined);
    this.#releasedView = await record();
    await this.close();
  }

  view(): OperationView {
    if (this.#releasedView !== undefined) return this.#releasedView;
    return viewOf({
      plan: this.plan,
      openedAt: this.openedAt,
      own: this.participant.report(),
      hooks: this.participant.hooks,
      coordinatorSilentMs: this.participant.coordinatorSilentMs,
      journalProblem: this.participant.journal.problem,
      cause: this.participant.cause,
      place: this.#successorOf(this.id),
      ...(this.#endedAt === undefined ? {} : { endedAt: this.#endedAt }),
      ...(this.#coordinatorState === undefined
        ? {}
        : {
            coordinator: this.#coordinatorState,
            gate: this.#coordinator?.gate,
            noProgressMs: this.#coordinator?.noProgressMs,
          }),
    });
  }

  async close(): Promise<void> {
    await this.#coordinator?.close();
    await this.participant.close();
  }
}
