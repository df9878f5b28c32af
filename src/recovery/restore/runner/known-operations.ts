import { AgentError } from '../../../base/errors/agent-error.ts';
import type { Generation } from '../../../formats/cluster/generation.ts';
import type { ReleaseRecord } from '../../../formats/recovery/host-release.ts';
import type { OperationView } from '../../../formats/recovery/operation-view.ts';
import { inHistoryOrder } from '../../../health/history/history-order.ts';
import { ReleasedOperation } from '../journal/released-operation.ts';
import { removeStoredOperation, storeRelease } from '../journal/stored-operations.ts';
import type { UnreadableOperation } from '../journal/unreadable-operation.ts';
import type { LocalOperation } from './local-operation.ts';

/** The operations that have a journal on this host, readable or not. At most one is active. */
export class KnownOperations {
  readonly #agent: string;
  readonly #readable = new Map<string, LocalOperation>();
  readonly #unreadable = new Map<string, UnreadableOperation>();
  readonly #released = new Map<string, ReleasedOperation>();
  readonly #generations: () => readonly Generation[];

  constructor(agent: string, generations: () => readonly Generation[]) {
    this.#agent = agent;
    this.#generations = generations;
  }

  add(operation: LocalOperation): void {
    this.#readable.set(operation.id, operation);
  }

  addUnreadable(operation: UnreadableOperation): void {
    this.#unreadable.set(operation.id, operation);
  }

  /** Replaces the operation, if it was active or unreadable. */
  addReleased(operation: ReleasedOperation): OperationView {
    this.#readable.delete(operation.id);
    this.#unreadable.delete(operation.id);
    this.#released.set(operation.id, operation);
    return operation.view(this.#agent);
  }

  released(id: string): ReleasedOperation | undefined {
    return this.#released.get(id);
  }

  unreadable(id: string): UnreadableOperation | undefined {
    return this.#unreadable.get(id);
  }

  forget(operation: LocalOperation): void {
    this.#readable.delete(operation.id);
  }

  all(): LocalOperation[] {
    return [...this.#readable.values()];
  }

  find(id: string): LocalOperation | undefined {
    return this.#readable.get(id);
  }

  /** The operation that is running on this host, if any. */
  get active(): LocalOperation | undefined {
    return this.all().find((operation) => operation.isActive);
  }

  /**
   * ID of the operation that keeps this host from joining another one. It is running, or its
   * journal cannot be read.
   */
  get boundBy(): string | undefined {
    return this.active?.id ?? [...this.#unreadable.keys()][0];
  }

  /** ID of the operation that has not ended on this host, or that is stuck. */
  get unsettled(): string | undefined {
    return this.boundBy ?? this.all().find((operation) => !operation.isSettled)?.id;
  }

  /** IDs of the operations from which the operator released this host. */
  get releasedIds(): string[] {
    return [...this.#released.keys()];
  }

  /** Returns unreadable operations first, then the others from newest to oldest. */
  views(): OperationView[] {
    const others = [
      ...this.all().map((operation) => operation.view()),
      ...[...this.#released.values()].map((operation) => operation.view(this.#agent)),
    ];
    return [
      ...[...this.#unreadable.values()].map((operation) => operation.view(this.#agent)),
      ...this.newestFirst(others, ({ operation }) => operation),
    ];
  }

  /** Sorts by the restore history, not by the clocks of the coordinators. */
  newestFirst<T>(items: readonly T[], idOf: (item: T) => string): T[] {
    return inHistoryOrder(items, this.#generations(), (item) => {
      const operation = idOf(item);
      return { operation, foundClusterId: this.find(operation)?.plan.decided.supersedes?.clusterId };
    }).reverse();
  }

  /** The highest revision with which a restore can have started etcd on this host. */
  get startedRevision(): number | undefined {
    const raised = this.all().flatMap((operation) => {
      const { decided } = operation.plan;
      const revisions = 'undoes' in decided ? undefined : decided.revisions;
      return revisions?.action === 'bump' && operation.view().commit === 'commit' ? [revisions.to] : [];
    });
    return raised.length === 0 ? undefined : Math.max(...raised);
  }

  /**
   * Returns an operation. Without an ID, returns the operation of `boundBy`, or else the newest
   * one.
   *
   * @throws {AgentError} `OPERATION_UNKNOWN`; `OPERATION_RELEASED`; if the journal cannot be read,
   *   `JOURNAL_DAMAGED` or `PLAN_MISMATCH`.
   */
  get(id: string | undefined): LocalOperation {
    const known = [...this.#readable.keys(), ...this.#released.keys()];
    const wanted = id ?? this.boundBy ?? this.newestFirst(known, (one) => one)[0];
    if (wanted === undefined)
      throw new AgentError('OPERATION_UNKNOWN', 'this host has no record of a restore');
    this.requireReadable(wanted);
    const operation = this.#readable.get(wanted);
    if (operation !== undefined) return operation;
    throw new AgentError('OPERATION_UNKNOWN', `operation ${wanted} is unknown on this host`);
  }

  /**
   * Checks that the journal of `id` can be read, and that this host was not released from it.
   * Without `id`, checks that all journals can be read.
   *
   * @throws {AgentError} The error from reading the journal; `OPERATION_RELEASED`.
   */
  requireReadable(id?: string): void {
    const released = id === undefined ? undefined : this.#released.get(id);
    if (released !== undefined) throw released.error(this.#agent);
    const unreadable = id === undefined ? [...this.#unreadable.values()][0] : this.#unreadable.get(id);
    if (unreadable !== undefined) throw unreadable.error;
  }
}

/**
 * Records the release of this host from an operation and stops all work for it. Returns the
 * operation, if it was running or stuck.
 */
export async function releaseOperation(
  known: KnownOperations,
  stateDir: string,
  record: ReleaseRecord,
): Promise<LocalOperation | undefined> {
  const operation = known.find(record.operation);
  const store = async (): Promise<OperationView> => {
    await storeRelease(stateDir, record);
    return known.addReleased(new ReleasedOperation(record));
  };
  if (operation === undefined) await store();
  else await operation.release(store);
  return operation;
}

/** The journals of older ended operations are removed. */
const MAX_ENDED_OPERATIONS = 20;

/**
 * Frees the disk space that the journals of ended operations reserve, and removes the oldest of
 * these journals. Does not change stuck operations.
 */
export async function settleEnded(known: KnownOperations, stateDir: string): Promise<void> {
  const ended = known.all().filter((operation) => operation.isSettled);
  for (const operation of ended) await operation.participant.journal.trim();
  const byAge = known.newestFirst(ended, ({ id }) => id);
  for (const operation of byAge.slice(MAX_ENDED_OPERATIONS)) {
    known.forget(operation);
    await operation.close();
    await removeStoredOperation(stateDir, operation.id);
  }
}
