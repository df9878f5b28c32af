import type { Epoch, JournalEntry, TakeoverOrder } from '../../../src/formats/recovery/journal.ts';
import type {
  KnownOutcome,
  OperatorRequest,
  ParticipantReport,
} from '../../../src/formats/recovery/messages.ts';
import type { RestorePlan } from '../../../src/formats/recovery/plan.ts';
import { participantEntries } from '../../../src/recovery/restore/journal/journal-entries.ts';
import { foldJournal } from '../../../src/recovery/restore/journal/replay-journal.ts';
import { compareEpochs } from '../../../src/recovery/restore/operation/epochs.ts';
import { isClosed } from '../../../src/recovery/restore/operation/phases.ts';
import {
  hasRetired,
  openCoordinator,
  openTakeover,
  type CoordinatorState,
} from '../../../src/recovery/restore/protocol/coordinator-state.ts';
import { isTurnToTakeOver, chooseFollowUp } from '../../../src/recovery/restore/protocol/learn-outcome.ts';
import { refusalOf } from '../../../src/recovery/restore/protocol/operator-requests.ts';
import { openLateParticipant, openParticipant } from '../../../src/recovery/restore/protocol/participant.ts';
import { CallFailed } from '../accidents.ts';
import type { Request } from '../messages.ts';
import type { Rules } from '../rules.ts';
import type { SnapshotPlace } from './prepare-steps.ts';
import { SimulatedCoordinator } from './simulated-coordinator.ts';
import type { SimulatedMachine } from './simulated-machine.ts';
import { SimulatedParticipant } from './simulated-participant.ts';
import type { SimulatedSnapshots } from './simulated-snapshots.ts';
import type { OtherHosts } from './simulated-step.ts';

export interface AgentSurroundings {
  readonly host: string;
  readonly journalId: string;
  readonly plan: RestorePlan;
  readonly graceMs: number;
  readonly rules: Rules;
  readonly machine: SimulatedMachine;
  readonly others: OtherHosts;
  readonly reachSnapshots: (holder: string) => SimulatedSnapshots | undefined;
  readonly append: (entries: readonly JournalEntry[]) => void;
  /** Removes a journal whose first entries could not be written. */
  readonly discardJournal: () => void;
  readonly say: (words: string) => void;
  readonly nowMs: () => number;
  readonly nextId: () => number;
  readonly post: (request: Request) => void;
}

/** The agent process on one host. Does what `Operations` does, for one operation. */
export class SimulatedAgent {
  readonly #around: AgentSurroundings;
  participant: SimulatedParticipant | undefined;
  coordinator: SimulatedCoordinator | undefined;
  #lastRequestAtMs: number;
  readonly #place: SnapshotPlace;

  private constructor(around: AgentSurroundings) {
    this.#around = around;
    this.#lastRequestAtMs = around.nowMs();
    const { host, plan, reachSnapshots: reach } = around;
    this.#place = { host, plan, reach, isReceived: false };
  }

  /**
   * Starts the agent. It continues the operation in its journal, also as coordinator.
   *
   * @param entries - The entries in the journal.
   */
  static start(around: AgentSurroundings, entries: readonly JournalEntry[]): SimulatedAgent {
    const agent = new SimulatedAgent(around);
    const { directories } = around.machine;
    directories.sync();
    around.machine.pods?.followHold();
    if (entries.length === 0) return agent;
    const folded = foldJournal(entries, around.graceMs);
    agent.participant = new SimulatedParticipant(agent.#surroundings(), folded.participant, folded);
    if (!isClosed(folded.participant.phase)) agent.participant.dispatch({ type: 'resumed' });
    if (folded.coordinator !== undefined) {
      agent.#coordinate(folded.coordinator);
      agent.coordinator?.start(true);
    }
    return agent;
  }

  get coordinatorSilentMs(): number {
    const now = this.#around.nowMs();
    this.#lastRequestAtMs = Math.min(this.#lastRequestAtMs, now);
    return now - this.#lastRequestAtMs;
  }

  /** The newest epoch that this host knows. */
  get epoch(): Epoch | undefined {
    const followed = this.participant?.state.epoch;
    const driven = this.coordinator?.state.epoch;
    if (followed === undefined || driven === undefined) return followed;
    return compareEpochs(driven, followed) > 0 ? driven : followed;
  }

  get isDriven(): boolean {
    return this.coordinator !== undefined && !hasRetired(this.coordinator.state);
  }

  /** The coordinator state, if this host is the coordinator. */
  get driving(): CoordinatorState | undefined {
    const state = this.coordinator?.state;
    return state?.deposedBy === undefined ? state : undefined;
  }

  get isActive(): boolean {
    const { participant } = this;
    return participant !== undefined && (!isClosed(participant.state.phase) || this.isDriven);
  }

  /** Starts the confirmed plan with this host as its coordinator. */
  run(): void {
    const { plan, graceMs, host } = this.#around;
    const epoch = { counter: 1, agent: host };
    this.#open(epoch, 'coordinator');
    this.#coordinate(openCoordinator(plan.decided, epoch, graceMs));
  }

  /**
   * Handles `restore.advance` and `restore.promise`.
   *
   * @throws {CallFailed} With the same codes as the real methods.
   */
  answer(request: Request): ParticipantReport {
    const participant = this.participant ?? this.#openFor(request);
    const { epoch, goal } = request;
    if (goal === undefined) {
      const driving = this.coordinator?.state.epoch;
      if (driving !== undefined && compareEpochs(driving, epoch) < 0) this.coordinator = undefined;
    }
    const { refusesOldEpochs } = this.#around.rules;
    const isOld = compareEpochs(epoch, participant.state.epoch) < 0;
    if (isOld && refusesOldEpochs)
      throw new CallFailed('OPERATION_STALE_EPOCH', 'the operation has a newer coordinator');
    this.#lastRequestAtMs = this.#around.nowMs();
    if (goal === undefined) participant.dispatch({ type: 'promise', epoch }, epoch);
    else
      participant.dispatch({ type: 'advance', goal, epoch: isOld ? participant.state.epoch : epoch }, epoch);
    return this.report(participant);
  }

  report(participant: SimulatedParticipant): ParticipantReport {
    const { phase, epoch, votes, decided, failure } = participant.state;
    const { plan, host, journalId } = this.#around;
    return {
      operation: plan.decided.operation,
      agent: host,
      journalId,
      version: participant.version,
      epoch,
      phase,
      votes: { ...votes },
      decided: { ...decided },
      ...(failure === undefined ? {} : { failure }),
      ...(participant.hasServed ? { served: true } : {}),
    };
  }

  /** @throws {CallFailed} `OPERATION_ENDED`, or the error of a failed journal write. */
  takeOver(known: readonly Epoch[], order?: TakeoverOrder): void {
    const { epoch: own } = this;
    const { plan, graceMs, host } = this.#around;
    if (own === undefined) throw new CallFailed('OPERATION_UNKNOWN', 'unknown operation');
    if (!this.isActive && this.driving?.phase !== 'stuck')
      throw new CallFailed('OPERATION_ENDED', 'the operation has ended');
    const highest = [own, ...known].sort(compareEpochs).at(-1) ?? own;
    const epoch = { counter: highest.counter + 1, agent: host };
    this.coordinator = undefined;
    this.#append([
      { type: 'coordinating', at: this.#at(), epoch, ...(order === undefined ? {} : { order }) },
    ]);
    this.#coordinate(openTakeover(plan.decided, epoch, graceMs, order));
    this.#around.say(`takes over as ${epoch.counter}/${epoch.agent}`);
  }

  /**
   * @throws {CallFailed} `OPERATION_UNKNOWN` if this host is not the coordinator.
   *   `OPERATION_REFUSED`.
   */
  request({ kind, without }: Pick<OperatorRequest, 'kind' | 'without'>): void {
    const { coordinator } = this;
    if (coordinator === undefined)
      throw new CallFailed('OPERATION_UNKNOWN', 'this host is not the coordinator');
    const { state } = coordinator;
    const refusal = refusalOf(state, { kind, without });
    if (refusal !== undefined) throw new CallFailed('OPERATION_REFUSED', refusal);
    const event = { type: 'requested', kind, without, by: 'operator' } as const;
    if (!hasRetired(state)) {
      coordinator.dispatch(event);
      return;
    }
    this.#coordinate(state).dispatch(event);
  }

  outcome(): KnownOutcome {
    const { participant, driving, epoch } = this;
    if (participant === undefined || epoch === undefined) return { known: false };
    const ballot = this.coordinator?.state.ballot;
    return {
      known: true,
      epoch,
      ...(driving === undefined ? {} : { drives: driving.phase }),
      ...participant.state.decided,
      ...(ballot?.decided === true ? { [ballot.slot]: ballot.decision } : {}),
    };
  }

  /** Adopts an outcome or takes over if the operation has no coordinator. Like `askForOutcomes`. */
  look(outcomes: readonly KnownOutcome[], takeoverAfterMs: number): 'learnt' | 'took over' | undefined {
    const { participant } = this;
    if (participant === undefined || !this.isActive || this.isDriven) return undefined;
    const action = chooseFollowUp(outcomes);
    if (action === 'abort' || action === 'finish') {
      participant.dispatch({ type: 'learnt', goal: action });
      return 'learnt';
    }
    if (action === 'wait' || (action === 'lead' && !this.#isItsTurn(participant, takeoverAfterMs)))
      return undefined;
    this.takeOver(outcomes.flatMap(({ epoch }) => epoch ?? []));
    return 'took over';
  }

  #isItsTurn({ state }: SimulatedParticipant, takeoverAfterMs: number): boolean {
    const { plan, host } = this.#around;
    const hosts = plan.decided.hosts.map(({ agent }) => agent);
    return isTurnToTakeOver(host, hosts, {
      gone: state.epoch.agent,
      coordinatorSilentMs: this.coordinatorSilentMs,
      takeoverAfterMs,
    });
  }

  #openFor({ epoch, goal, hasPlan }: Request): SimulatedParticipant {
    if (!hasPlan || (goal !== undefined && goal !== 'prepare'))
      throw new CallFailed('OPERATION_UNKNOWN', 'no such operation');
    return this.#open(epoch, goal === undefined ? 'late' : 'participant');
  }

  #open(epoch: Epoch, as: 'coordinator' | 'participant' | 'late'): SimulatedParticipant {
    const { plan, host, journalId, rules } = this.#around;
    const own = plan.decided.hosts.find(({ agent }) => agent === host);
    if (own?.journalId !== journalId && rules.checksJournalId)
      throw new CallFailed('PLAN_MISMATCH', 'the plan has another journal ID');
    const at = this.#at();
    const { operation } = plan.decided;
    const entries: JournalEntry[] = [
      { type: 'opened', at, version: 1, operation, epoch, requestedBy: 'simulation', plan },
    ];
    if (as === 'coordinator') entries.push({ type: 'coordinating', at, epoch });
    const opening = as === 'late' ? openLateParticipant(epoch) : openParticipant(epoch);
    entries.push(...participantEntries(opening.effects, epoch, at));
    try {
      this.#append(entries);
    } catch (error) {
      if (error instanceof CallFailed) this.#around.discardJournal();
      throw error;
    }
    const participant = new SimulatedParticipant(this.#surroundings(), opening.state);
    this.participant = participant;
    this.#around.say(`opens the operation as ${as}`);
    participant.begin(opening);
    return participant;
  }

  #coordinate(state: CoordinatorState): SimulatedCoordinator {
    const coordinator = new SimulatedCoordinator(this.#surroundings(), state);
    this.coordinator = coordinator;
    return coordinator;
  }

  #append(entries: readonly JournalEntry[]): void {
    this.#around.append(entries);
  }

  #at(): string {
    return AT;
  }

  #surroundings() {
    return { ...this.#around, place: this.#place, at: () => AT };
  }
}

/** A fixed time, because the time of journal entries has no effect. */
const AT = '2026-11-23T15:00:00.000Z';
