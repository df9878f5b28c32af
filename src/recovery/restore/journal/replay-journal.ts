import { AgentError } from '../../../base/errors/agent-error.ts';
import type { Failure } from '../../../formats/fields/identifiers.ts';
import type {
  BallotDecision,
  BallotSlot,
  Epoch,
  JournalEntry,
  OperationPhase,
  ParticipantPhase,
  TakeoverOrder,
  Vote,
} from '../../../formats/recovery/journal.ts';
import type { ApiServerRecord } from '../../../formats/recovery/messages.ts';
import type { OperationPlan } from '../../../formats/recovery/plan.ts';
import { foldHooks, type HookRecord } from '../hooks/hook-record.ts';
import { foldApiServer } from '../operation/api-server-record.ts';
import { compareEpochs } from '../operation/epochs.ts';
import { isWorking, isEnding } from '../operation/phases.ts';
import { beginsDowntime, stepKey, type StepKey } from '../operation/step-names.ts';
import { openCoordinator, openTakeover, type CoordinatorState } from '../protocol/coordinator-state.ts';
import type { ParticipantState } from '../protocol/participant.ts';

/** The state of an operation, rebuilt from its journal. */
export interface FoldedJournal {
  readonly plan: OperationPlan;
  readonly requestedBy: string;
  readonly openedAt: string;
  readonly endedAt?: string;
  readonly participant: ParticipantState;
  /** `phase/step` of each completed step. These steps do not run again. */
  readonly doneSteps: ReadonlySet<StepKey>;
  /** Why the operation cannot succeed, if its coordinator reported that. */
  readonly cause?: Failure;
  /** When the agent first asked etcd to stop, in milliseconds since the epoch. */
  readonly stopAskedAtMs?: number;
  readonly apiServer: ApiServerRecord;
  /** The hooks that ran for the operation or are due. */
  readonly hooks: readonly HookRecord[];
  /** Present if this host is the coordinator. */
  readonly coordinator?: CoordinatorState;
}

type Votes = Partial<Record<BallotSlot, Vote>>;
type Decisions = Partial<Record<BallotSlot, BallotDecision>>;

/**
 * Rebuilds the state of an operation from its journal entries.
 *
 * @throws {AgentError} `JOURNAL_DAMAGED` if the first entry is not `opened`.
 */
export function foldJournal(entries: readonly JournalEntry[], graceMs: number): FoldedJournal {
  const first = entries[0];
  if (first?.type !== 'opened')
    throw new AgentError('JOURNAL_DAMAGED', 'the journal does not start with a plan');
  const { plan, at, requestedBy } = first;
  const replay = new Replay(first.epoch);
  for (const entry of entries) replay.add(entry);
  const coordinator = replay.coordinator(plan, graceMs);
  return {
    plan,
    requestedBy,
    openedAt: at,
    doneSteps: replay.doneSteps,
    hooks: entries.reduce(foldHooks, []),
    apiServer: entries.reduce(foldApiServer, {}),
    participant: {
      phase: replay.phase,
      epoch: replay.epoch,
      votes: replay.votes,
      decided: replay.decided,
      working: isWorking(replay.phase),
      failedTries: 0,
      resumed: false,
      ...(replay.failure === undefined ? {} : { failure: replay.failure }),
    },
    ...(replay.cause === undefined ? {} : { cause: replay.cause }),
    ...(replay.endedAt === undefined ? {} : { endedAt: replay.endedAt }),
    ...(replay.stopAskedAtMs === undefined ? {} : { stopAskedAtMs: replay.stopAskedAtMs }),
    ...(coordinator === undefined ? {} : { coordinator }),
  };
}

type Proposed = Pick<Extract<JournalEntry, { type: 'proposed' }>, 'slot' | 'decision'>;

interface Coordinating {
  readonly epoch: Epoch;
  readonly order: TakeoverOrder | undefined;
  operation: Extract<JournalEntry, { type: 'operation' }> | undefined;
  proposed: Proposed | undefined;
}

class Replay {
  phase: ParticipantPhase = 'preparing';
  /** The epoch of the coordinator that this host follows. */
  epoch: Epoch;
  votes: Votes = {};
  decided: Decisions = {};
  failure: Failure | undefined;
  cause: Failure | undefined;
  endedAt: string | undefined;
  stopAskedAtMs: number | undefined;
  readonly doneSteps = new Set<StepKey>();
  #coordinating: Coordinating | undefined;

  constructor(epoch: Epoch) {
    this.epoch = epoch;
  }

  add(entry: JournalEntry): void {
    switch (entry.type) {
      case 'opened':
      case 'hook':
        break;
      case 'cause':
        this.cause = entry.failure;
        break;
      case 'phase':
        this.#enter(entry.phase, entry.at);
        break;
      case 'step':
        if (entry.outcome === 'done') this.doneSteps.add(stepKey(this.phase, entry.step));
        if (beginsDowntime(entry.step, entry.outcome)) this.stopAskedAtMs ??= Date.parse(entry.at);
        break;
      case 'failure':
        this.failure = entry.failure;
        break;
      case 'vote':
        this.votes = { ...this.votes, [entry.slot]: { decision: entry.decision, epoch: entry.epoch } };
        break;
      case 'promised':
        this.#promised(entry.epoch);
        break;
      case 'decided':
        this.decided = { ...this.decided, [entry.slot]: entry.decision };
        break;
      case 'coordinating':
        this.#coordinating = {
          epoch: entry.epoch,
          order: entry.order,
          operation: undefined,
          proposed: undefined,
        };
        break;
      case 'operation':
        if (this.#coordinating !== undefined) this.#coordinating.operation = entry;
        break;
      case 'proposed':
        if (this.#coordinating !== undefined) this.#coordinating.proposed = entry;
        break;
    }
  }

  /**
   * Has the same effect as a promise to a new coordinator while the agent runs. This host stops
   * coordinating, and clears the failure of a phase that it must complete, to retry it.
   */
  #promised(epoch: Epoch): void {
    this.epoch = epoch;
    const { phase } = this;
    if (isEnding(phase) || phase === 'committing') this.failure = undefined;
    if (this.#coordinating !== undefined && compareEpochs(this.#coordinating.epoch, epoch) < 0)
      this.#coordinating = undefined;
  }

  #enter(phase: ParticipantPhase, at: string): void {
    this.phase = phase;
    this.failure = undefined;
    this.endedAt = phase === 'finished' || phase === 'aborted' || phase === 'rolled-back' ? at : undefined;
  }

  /** Returns the last recorded coordinator state, or `undefined` if another host coordinates. */
  coordinator(plan: OperationPlan, graceMs: number): CoordinatorState | undefined {
    if (this.#coordinating === undefined) return undefined;
    const { epoch, order, operation, proposed } = this.#coordinating;
    const { decided } = plan;
    const opened =
      epoch.counter === 1
        ? openCoordinator(decided, epoch, graceMs)
        : openTakeover(decided, epoch, graceMs, order);
    const ballot = this.#ballot(operation?.phase, proposed);
    return operation === undefined
      ? { ...opened, ...ballot }
      : {
          ...opened,
          phase: operation.phase,
          without: operation.without ?? opened.without,
          operatorAccepts: operation.operatorAccepts === true,
          ...(operation.failure === undefined ? {} : { failure: operation.failure }),
          ...ballot,
        };
  }

  /** After a takeover, a decision can exist that this host did not propose. */
  #ballot(
    phase: OperationPhase | undefined,
    proposed: Proposed | undefined,
  ): Pick<CoordinatorState, 'ballot'> {
    const slot = proposed?.slot ?? (this.decided.acceptance === undefined ? 'commit' : 'acceptance');
    const decision = proposed?.decision ?? this.decided[slot];
    if (decision === undefined || phase === undefined || phase === 'taking-over') return {};
    return { ballot: { slot, decision, decided: this.decided[slot] === decision } };
  }
}
