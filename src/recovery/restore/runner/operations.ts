import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import { passNothing } from '../../../base/tasks/crash-point.ts';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import { canonicalSha256 } from '../../../formats/fields/canonical-json.ts';
import type { ReleaseRecord } from '../../../formats/recovery/host-release.ts';
import type { Epoch, JournalEntry, TakeoverOrder } from '../../../formats/recovery/journal.ts';
import type {
  AdvanceRequest,
  KnownOutcome,
  OperatorRequest,
  ParticipantReport,
  PromiseRequest,
} from '../../../formats/recovery/messages.ts';
import type { OperationView } from '../../../formats/recovery/operation-view.ts';
import type { OperationPlan } from '../../../formats/recovery/plan.ts';
import { successorOf, type Successor } from '../../../health/history/successors.ts';
import { openingEntries, type Opening } from '../journal/journal-entries.ts';
import { Journal } from '../journal/journal.ts';
import { ReleasedOperation } from '../journal/released-operation.ts';
import type { FoldedJournal } from '../journal/replay-journal.ts';
import { journalPath, readStoredOperations } from '../journal/stored-operations.ts';
import { UnreadableOperation } from '../journal/unreadable-operation.ts';
import { compareEpochs } from '../operation/epochs.ts';
import { isClosed, isEnded } from '../operation/phases.ts';
import {
  hasRetired,
  openCoordinator,
  openTakeover,
  type CoordinatorState,
} from '../protocol/coordinator-state.ts';
import { refusalOf } from '../protocol/operator-requests.ts';
import { openLateParticipant, openParticipant } from '../protocol/participant.ts';
import { OperationAudits } from '../report/operation-audits.ts';
import type { HostContext } from '../steps/host-context.ts';
import { CoordinatorRunner } from './coordinator-runner.ts';
import { HookRuns } from './hook-runs.ts';
import { KnownOperations, releaseOperation, settleEnded } from './known-operations.ts';
import { LocalOperation } from './local-operation.ts';
import { contextOf, coordinatorOptions, endedContextOf } from './operation-context.ts';
import type { OperationsOptions } from './operations-options.ts';
import { ParticipantRunner } from './participant-runner.ts';

interface Takeover {
  /** Epochs that other hosts reported. */
  readonly known: readonly Epoch[];
  readonly requestedBy: string;
  readonly order?: TakeoverOrder;
}

/** The operations in which this host takes or took part. At most one of them is active. */
export class Operations {
  readonly #options: OperationsOptions;
  readonly #known: KnownOperations;
  readonly #listeners = new Set<(operation: LocalOperation) => void>();
  /** Called before this host joins a new operation. A guard that throws rejects the operation. */
  readonly guards = new Set<() => void>();
  /** Operations open one after the other, so that two coordinators cannot both claim this host. */
  readonly #opening = new OneAtATime();
  readonly #hooks: HookRuns;
  readonly #audits: OperationAudits;
  #settling: Promise<unknown> = Promise.resolve();

  private constructor(options: OperationsOptions) {
    this.#options = options;
    this.#known = new KnownOperations(options.host.agent, () => options.history.record.generations);
    this.#hooks = new HookRuns(options);
    this.#audits = new OperationAudits(options.audit);
  }

  /**
   * Reads all journals. Starts no work: `resume` does that. If a journal cannot be read, or its
   * unfinished plan does not match the configuration of this host, this host joins no new
   * operation. `restore status` then shows the operation as stuck.
   */
  static async open(options: OperationsOptions): Promise<Operations> {
    const operations = new Operations(options);
    const found = await readStoredOperations(options.stateDir, options.settings.peerGraceMs);
    await operations.#audits.catchUp(found.map((stored) => ('entries' in stored ? stored.entries : [])));
    for (const stored of found) {
      if (stored instanceof ReleasedOperation) operations.#known.addReleased(stored);
      else if (stored instanceof UnreadableOperation) operations.#addUnreadable(stored);
      else await operations.#load(stored.journal, stored.folded);
    }
    await settleEnded(operations.#known, options.stateDir);
    return operations;
  }

  get active(): LocalOperation | undefined {
    return this.#known.active;
  }

  get boundBy(): string | undefined {
    return this.#known.boundBy;
  }

  get known(): Pick<
    KnownOperations,
    'find' | 'unreadable' | 'requireReadable' | 'released' | 'unsettled' | 'releasedIds' | 'startedRevision'
  > {
    return this.#known;
  }

  views(): OperationView[] {
    return this.#known.views();
  }

  /** @throws {AgentError} as `KnownOperations.get`. */
  get(id: string | undefined): LocalOperation {
    return this.#known.get(id);
  }

  /** Calls `listener` after each change of an operation. Returns a function that removes it. */
  onChange(listener: (operation: LocalOperation) => void): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  /** Resolves when no operation is being opened any more. Add a guard first, or another one can follow. */
  async opened(): Promise<void> {
    await this.#opening.idle();
  }

  /**
   * Resumes coordination and pending hooks after a restart of the agent. Call it when the mesh is
   * ready.
   */
  async resume(): Promise<void> {
    for (const operation of this.#known.all()) {
      await operation.coordinator?.start(true);
      this.#hooks.startIfDue(operation);
    }
  }

  /**
   * Starts a confirmed plan with this host as the coordinator. Returns when the plan is synced to
   * the journal of this host.
   */
  async run(plan: OperationPlan, requestedBy: string): Promise<LocalOperation> {
    const epoch: Epoch = { counter: 1, agent: this.#options.host.agent };
    const operation = await this.#open({ plan, epoch, requestedBy, as: 'coordinator' });
    const { peerGraceMs } = this.#options.settings;
    this.#coordinate(operation, openCoordinator(plan.decided, epoch, peerGraceMs), requestedBy);
    await operation.coordinator?.start(false);
    this.#changed(operation);
    return operation;
  }

  /**
   * Handles a request from a coordinator. `peer` is the agent that sent it, as the mesh reports.
   */
  async advance(peer: string, request: AdvanceRequest, signal: AbortSignal): Promise<ParticipantReport> {
    requireOwnEpoch(peer, request.epoch);
    this.#known.requireReadable(request.operation);
    const operation = this.#known.find(request.operation) ?? (await this.#openFor(request));
    const report = await operation.advance(request, signal);
    this.#changed(operation);
    return report;
  }

  /**
   * Promises to follow a new coordinator. If this host coordinated the operation under an older
   * epoch, it stops doing so first.
   */
  async promise(peer: string, request: PromiseRequest): Promise<ParticipantReport> {
    requireOwnEpoch(peer, request.epoch);
    this.#known.requireReadable(request.operation);
    const operation = this.#known.find(request.operation) ?? (await this.#openLate(request));
    const own = operation.coordinator?.state.epoch;
    if (own !== undefined && compareEpochs(own, request.epoch) < 0) await operation.stepDown();
    const report = await operation.participant.promise(request);
    this.#changed(operation);
    return report;
  }

  /**
   * Makes this host the coordinator of an operation that another host coordinated, or that is
   * stuck. The new epoch is higher than all epochs in `known`. Returns when the takeover is synced
   * to the journal of this host. Then the coordinator asks the other hosts to follow it.
   *
   * @throws {AgentError} `OPERATION_ENDED` if the operation has ended on this host.
   */
  async takeOver(operation: LocalOperation, { known, requestedBy, order }: Takeover): Promise<void> {
    if (operation.isSettled) {
      const { phase } = operation.view();
      throw new AgentError('OPERATION_ENDED', `${operation.id} is ${phase} on ${this.#options.host.agent}`);
    }
    const highest = [operation.epoch, ...known].sort(compareEpochs).at(-1) ?? operation.epoch;
    const epoch = { counter: highest.counter + 1, agent: this.#options.host.agent };
    await operation.stepDown();
    const entry = { type: 'coordinating', at: this.#now(), epoch, requestedBy } as const;
    await operation.append([order === undefined ? entry : { ...entry, order }]);
    const { peerGraceMs } = this.#options.settings;
    const state = openTakeover(operation.plan.decided, epoch, peerGraceMs, order);
    this.#coordinate(operation, state, requestedBy);
    operation.reopen();
    await operation.coordinator?.start(false);
    this.#changed(operation);
  }

  /**
   * Passes a request from the operator to the coordinator on this host.
   *
   * @throws {AgentError} `OPERATION_UNKNOWN` if this host is not the coordinator;
   *   `OPERATION_REFUSED` with the reason if the operation does not allow the request now.
   */
  async request({ operation: id, kind, without, requestedBy }: OperatorRequest): Promise<void> {
    const operation = this.get(id);
    const { coordinator } = operation;
    if (coordinator === undefined)
      throw new AgentError('OPERATION_UNKNOWN', `this host is not the coordinator of ${operation.id}`);
    const { state } = coordinator;
    const refusal = refusalOf(state, { kind, without });
    if (refusal !== undefined) throw new AgentError('OPERATION_REFUSED', `${operation.id}: ${refusal}`);
    this.#audits.recordRequest({ operation: operation.id, kind, without, requestedBy });
    const event = { type: 'requested', kind, without, by: requestedBy } as const;
    if (!hasRetired(state)) {
      await coordinator.dispatch(event);
      return;
    }
    // The coordinator of a stuck operation has stopped. Start a new one.
    await operation.stepDown();
    this.#coordinate(operation, state, requestedBy);
    operation.reopen();
    await operation.coordinator?.dispatch(event);
    await operation.coordinator?.start(false);
    this.#changed(operation);
  }

  /**
   * Returns the decisions and the coordinator of an operation, as far as this host knows them.
   * Peers ask for them when they missed the outcome, and before a takeover.
   */
  outcomeOf(id: string): KnownOutcome {
    return (this.#known.find(id) ?? this.#known.released(id))?.outcome() ?? { known: false };
  }

  /**
   * Ends an operation on this host only, whatever its state. Stops all its work here. Does not
   * change the hold, etcd or any data. Called again, it replaces the record.
   */
  async release(record: ReleaseRecord): Promise<void> {
    const operation = await releaseOperation(this.#known, this.#options.stateDir, record);
    if (operation !== undefined) for (const listener of this.#listeners) listener(operation);
  }

  /** Applies an outcome that this host missed and a peer reported. */
  async learn(operation: LocalOperation, goal: 'abort' | 'finish'): Promise<void> {
    await operation.participant.dispatch({ type: 'learnt', goal });
    this.#changed(operation);
  }

  async close(): Promise<void> {
    await this.#opening.idle();
    await this.#settling;
    await this.#hooks.close();
    await Promise.all(this.#known.all().map((operation) => operation.close()));
  }

  async #openFor(request: AdvanceRequest): Promise<LocalOperation> {
    const { plan, goal, epoch, requestedBy } = request;
    if (plan === undefined || goal !== 'prepare') {
      // An abort can arrive while the first request still writes the journal. The coordinator would
      // take "unknown" for a refusal, and end without this host.
      await this.opened();
      const opened = this.#known.find(request.operation);
      if (opened !== undefined) return opened;
      const { agent } = this.#options.host;
      throw new AgentError('OPERATION_UNKNOWN', `operation ${request.operation} is unknown on ${agent}`);
    }
    requireMatchingHash(plan, request);
    return await this.#open({ plan, epoch, requestedBy, as: 'participant' });
  }

  async #openLate(request: PromiseRequest): Promise<LocalOperation> {
    const { plan, epoch, requestedBy } = request;
    requireMatchingHash(plan, request);
    return await this.#open({ plan, epoch, requestedBy, as: 'late' });
  }

  async #open(opening: Opening): Promise<LocalOperation> {
    return await this.#opening.run(() => this.#openExclusively(opening));
  }

  async #openExclusively(opening: Opening): Promise<LocalOperation> {
    const { plan, epoch, as } = opening;
    const { operation: id } = plan.decided;
    const known = this.#known.find(id);
    if (known !== undefined) return known;
    const { active } = this;
    if (active !== undefined) {
      throw new AgentError(
        'OPERATION_IN_PROGRESS',
        `${this.#options.host.agent} is taking part in operation ${active.id}`,
      );
    }
    this.#known.requireReadable();
    for (const guard of this.guards) guard();
    const at = this.#now();
    const context = contextOf(this.#options, plan);
    const first = as === 'late' ? openLateParticipant(epoch) : openParticipant(epoch);
    const entries = openingEntries(opening, first.effects, at);
    const { pass = passNothing } = this.#options;
    pass('before opened');
    const journal = await Journal.create(journalPath(this.#options.stateDir, id), entries);
    pass('after opened');
    const runner = ParticipantRunner.open(this.#runnerOptions(context, journal, entries), first);
    return this.#add(new LocalOperation({ plan, openedAt: at }, runner, this.#successorOf));
  }

  async #load(journal: Journal, folded: FoldedJournal): Promise<void> {
    const { plan, participant, coordinator } = folded;
    const ended = isClosed(participant.phase) && (coordinator === undefined || isEnded(coordinator.phase));
    let context: HostContext | undefined;
    try {
      context = ended ? endedContextOf(this.#options, plan) : contextOf(this.#options, plan);
    } catch (error) {
      const opening = { at: folded.openedAt, plan };
      await journal.close();
      this.#addUnreadable(
        new UnreadableOperation(plan.decided.operation, journal.path, asAgentError(error), opening),
      );
      return;
    }
    if (context === undefined) {
      this.#options.log.warn({ path: journal.path }, 'ignoring the journal of another host');
      await journal.close();
      return;
    }
    const runner = await ParticipantRunner.resume(this.#runnerOptions(context, journal), folded);
    const operation = this.#add(new LocalOperation(folded, runner, this.#successorOf));
    if (coordinator !== undefined) this.#coordinate(operation, coordinator, folded.requestedBy);
  }

  #addUnreadable(operation: UnreadableOperation): void {
    this.#known.addUnreadable(operation);
    const { id, error } = operation;
    this.#options.log.error(
      { operation: id, err: error },
      'cannot read the journal of a restore; the hold on etcd stays',
    );
  }

  #add(operation: LocalOperation): LocalOperation {
    this.#known.add(operation);
    operation.participant.onChange(() => {
      this.#changed(operation);
    });
    return operation;
  }

  #coordinate(operation: LocalOperation, state: CoordinatorState, requestedBy: string): void {
    const onChange = (): void => {
      this.#changed(operation);
    };
    const options = coordinatorOptions(this.#options, operation, { requestedBy, onChange });
    operation.setCoordinator(new CoordinatorRunner(options, state));
  }

  readonly #successorOf = (operation: string): Successor =>
    successorOf(operation, this.#options.history.record.generations);

  #runnerOptions(context: HostContext, journal: Journal, first: readonly JournalEntry[] = []) {
    const { host, pass = passNothing } = this.#options;
    const onAppended = this.#audits.listener(context.plan.decided.operation);
    onAppended(first);
    return { ...host, context, journal, pass, onAppended };
  }

  #changed(operation: LocalOperation): void {
    operation.recordEnd(this.#now());
    if (operation.becameSettled()) {
      this.#settling = this.#settling
        .then(() => settleEnded(this.#known, this.#options.stateDir))
        .catch((error: unknown) => {
          this.#options.log.error({ err: error }, 'cannot trim or remove the journals of ended operations');
        });
    }
    this.#hooks.startIfDue(operation);
    for (const listener of this.#listeners) listener(operation);
  }

  #now(): string {
    return new Date(this.#options.clock.now()).toISOString();
  }
}

/** @throws {AgentError} `PEER_REFUSED` for a peer that speaks for another coordinator. */
function requireOwnEpoch(peer: string, { agent }: Epoch): void {
  if (agent !== peer)
    throw new AgentError('PEER_REFUSED', `${peer} sent a request in the name of coordinator ${agent}`);
}

/** @throws {AgentError} `PLAN_MISMATCH` if the plan does not match its hash. */
function requireMatchingHash(
  plan: OperationPlan,
  { operation, planHash }: AdvanceRequest | PromiseRequest,
): void {
  if (plan.hash === planHash && canonicalSha256(plan.decided) === plan.hash) return;
  throw new AgentError('PLAN_MISMATCH', `the plan of ${operation} does not match its hash`);
}
