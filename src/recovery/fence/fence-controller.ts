import { asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { Generation, MemberIdentity } from '../../formats/cluster/generation.ts';
import type { MemberQuorum } from '../../formats/cluster/running-member.ts';
import { parseAuditEvent, type AuditEvent } from '../../formats/host/audit-record.ts';
import { LOST_DATA } from '../../formats/host/supervisor-records.ts';
import { REJOIN_COMMAND } from '../../health/advice/commands/commands.ts';
import { isRestoreConfirmed, type FenceView } from '../../health/advice/stopped-etcd/describe-fence.ts';
import {
  clustersSince,
  historyStatus,
  type ClusterChange,
  type HistoryStatus,
} from '../../health/history/history-status.ts';
import type { AuditLog } from '../../host/audit/audit-log.ts';
import type { Fence } from '../../host/supervisor/hold-file.ts';
import { hasProcess, type Supervisor } from '../../host/supervisor/supervisor.ts';

interface FenceControllerOptions {
  readonly supervisor: Pick<Supervisor, 'fence' | 'liftFence' | 'fencedBy' | 'state' | 'stop' | 'start'>;
  readonly identity: (signal: AbortSignal) => Promise<MemberIdentity | undefined>;
  /** Whether the running member takes part in a working quorum. */
  readonly quorum: (signal: AbortSignal) => Promise<MemberQuorum>;
  readonly generations: () => readonly Generation[];
  /** The identities of the peers' data. */
  readonly peerIdentities: () => readonly MemberIdentity[];
  /** Number of other agents in the configuration. */
  readonly peerCount: number;
  /** Whether a restore or a rejoin is running on this host. The controller then changes nothing. */
  readonly isBound: () => boolean;
  readonly audit: Pick<AuditLog, 'append' | 'find'>;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Keeps the etcd of a superseded member stopped, and releases it when the member is current again.
 */
export class FenceController {
  readonly #options: FenceControllerOptions;
  readonly #audit: FenceAudit;
  #view: FenceView = {};

  constructor(options: FenceControllerOptions) {
    this.#options = options;
    this.#audit = new FenceAudit(options.audit);
  }

  get view(): FenceView {
    return this.#view;
  }

  /**
   * Checks the data on this host, and places or lifts the fence. Fences a superseded member only if
   * a majority of the configured hosts has data of the new cluster. So a single host with false
   * reports stops no other member, and no member is stopped if the operator restored the old data on
   * all hosts. Never stops a member that may serve with quorum: then the operator decides
   * which cluster to keep.
   *
   * @throws {AgentError} The errors of the supervisor. The next call continues the work.
   */
  async reconcile(signal: AbortSignal): Promise<void> {
    const known = this.#options.generations();
    const standing = await this.#updateView(known, signal);
    if (this.#view.fence?.by === LOST_DATA) return;
    // In a fork, an existing fence stays. To lift it would choose one of the two clusters.
    if (standing === undefined || standing.kind === 'fork' || this.#options.isBound()) return;
    if (standing.kind === 'superseded') await this.#fenceMember(standing.by, known, signal);
    else await this.#unfenceMember(standing, signal);
  }

  async #updateView(known: readonly Generation[], signal: AbortSignal): Promise<HistoryStatus | undefined> {
    const identity = await this.#options.identity(signal);
    const fence = await this.#fence();
    const before = this.#view.status;
    this.#view = fence;
    if (identity === undefined) return undefined;
    const standing = historyStatus(identity, known);
    if (standing.kind === 'fork' && before?.kind !== 'fork') this.#reportFork(standing.generations);
    this.#view = { identity, status: standing, ...fence };
    return standing;
  }

  async #fenceMember(by: ClusterChange, known: readonly Generation[], signal: AbortSignal): Promise<void> {
    const { supervisor } = this.#options;
    const { fence: fenced } = this.#view;
    const confirmations = this.#confirmationsOf(by, known);
    if (fenced === undefined && confirmations === 0) return;
    const runs = hasProcess(await supervisor.state(signal));
    const quorum = runs ? await this.#options.quorum(signal) : 'no';
    if (quorum !== 'no') {
      this.#view = { ...this.#view, quorum };
      return;
    }
    if (fenced === undefined && !isRestoreConfirmed(confirmations, this.#options.peerCount)) {
      this.#view = { ...this.#view, isOnlyReported: true };
      return;
    }
    const fence = this.#fenceFor(by, fenced, runs);
    await this.#audited('fence', fence, signal, async () => {
      if (fence !== fenced) await this.#place(fence, by, signal);
      // Stop etcd even if no fence could be placed. A running outdated member is worse than an
      // unfenced one.
      if (runs) await supervisor.stop(signal);
    });
  }

  /** Returns the present fence if it is still correct, else a new one. */
  #fenceFor({ operation }: ClusterChange, fenced: Fence | undefined, runs: boolean): Fence {
    const wasStopped = fenced?.stopped === true;
    if (fenced?.by === operation && (wasStopped || !runs)) return fenced;
    return {
      by: operation,
      since: fenced?.since ?? new Date(this.#options.clock.now()).toISOString(),
      ...(runs || wasStopped ? { stopped: true } : {}),
    };
  }

  /** Records the start in the audit log, then runs `work` and records the outcome. */
  async #audited(
    action: FenceNote['action'],
    fence: Fence,
    signal: AbortSignal,
    work: () => Promise<void>,
  ): Promise<void> {
    const { identity } = this.#view;
    const record = (outcome: Omit<FenceNote, 'action'>): Promise<void> =>
      this.#audit.record({ action, ...outcome }, fence, identity);
    await record({ stage: 'begun' });
    try {
      await work();
    } catch (error) {
      if (!signal.aborted) await record({ stage: 'failed', reason: messageOf(error) });
      throw error;
    }
    const { problem } = this.#view;
    await record(problem === undefined ? { stage: 'done' } : { stage: 'failed', reason: problem });
  }

  /**
   * Returns how many peers have data of the new cluster or of one that later replaced it. A peer in
   * the cluster of this host confirms nothing, also if false reports form a circle.
   */
  #confirmationsOf(by: ClusterChange, known: readonly Generation[]): number {
    const line = clustersSince(by, known);
    const own = this.#view.identity?.clusterId;
    return this.#options.peerIdentities().filter(({ clusterId }) => clusterId !== own && line.has(clusterId))
      .length;
  }

  async #place(fence: Fence, { operation, clusterId }: ClusterChange, signal: AbortSignal): Promise<void> {
    const { supervisor, log } = this.#options;
    log.warn(
      { operation, clusterId, next: REJOIN_COMMAND },
      'a restore superseded the member of this host; etcd stays stopped',
    );
    try {
      await supervisor.fence(fence, signal);
      this.#view = { ...this.#view, fence };
    } catch (error) {
      signal.throwIfAborted();
      const { code, message } = asAgentError(error, 'SUPERVISOR_FAILED');
      this.#view = { ...this.#view, problem: `${code}: ${message}` };
      log.error({ err: error }, 'cannot place the fence; etcd is stopped without it');
    }
  }

  async #unfenceMember(standing: HistoryStatus, signal: AbortSignal): Promise<void> {
    const { supervisor, log } = this.#options;
    const { fence, ...view } = this.#view;
    if (fence === undefined) {
      await this.#audit.recordNoFence();
      return;
    }
    log.info({ by: fence.by, standing: standing.kind }, 'the member of this host is no longer superseded');
    await this.#audited('unfence', fence, signal, async () => {
      const isDown = fence.stopped === true && !hasProcess(await supervisor.state(signal));
      if (isDown && standing.kind === 'current') await supervisor.start(signal);
      await supervisor.liftFence(signal);
      this.#view = view;
    });
  }

  async #fence(): Promise<{ fence?: Fence }> {
    const fence = await this.#options.supervisor.fencedBy();
    return fence === undefined ? {} : { fence };
  }

  #reportFork(generations: readonly ClusterChange[]): void {
    this.#options.log.error(
      { operations: generations.map(({ operation }) => operation) },
      'several restores replaced the same cluster; no member is fenced, and the operator must choose one restore',
    );
  }
}

type MemberEvent = Extract<AuditEvent, { event: 'member' }>;
type FenceNote = Pick<MemberEvent, 'action' | 'stage' | 'reason'>;

/**
 * Writes fence events to the audit log. The controller reports its state every few seconds. Only
 * changes are written, also across restarts of the agent.
 */
class FenceAudit {
  readonly #log: Pick<AuditLog, 'append' | 'find'>;
  #last: MemberEvent | undefined;
  #hasReadLastEvent = false;

  constructor(log: Pick<AuditLog, 'append' | 'find'>) {
    this.#log = log;
  }

  async record(note: FenceNote, { by, since }: Fence, identity: MemberIdentity | undefined): Promise<void> {
    await this.#readLastEvent();
    const { clusterId, memberId } = identity ?? {};
    const event: MemberEvent = {
      event: 'member',
      ...note,
      ...(note.reason === undefined ? {} : { reason: note.reason.slice(0, 8192) }),
      operation: by.slice(0, 64),
      since,
      ...(memberId === undefined ? {} : { memberId }),
      ...(clusterId === undefined ? {} : { clusterId }),
    };
    if (!isNew(event, this.#last)) return;
    this.#last = event;
    await this.#log.append(event);
  }

  /** Records that no fence exists. Completes an `unfence` event that a crash interrupted. */
  async recordNoFence(): Promise<void> {
    await this.#readLastEvent();
    const last = this.#last;
    this.#last = undefined;
    if (last?.action !== 'unfence' || last.stage === 'done') return;
    const { reason: _, ...begun } = last;
    await this.#log.append({ ...begun, stage: 'done' });
  }

  async #readLastEvent(): Promise<void> {
    if (this.#hasReadLastEvent) return;
    const recorded = await this.#log.find(({ event }) => event === 'member');
    const parsed = parseAuditEvent(recorded.at(-1));
    if (parsed?.event === 'member') this.#last = parsed;
    this.#hasReadLastEvent = true;
  }
}

/**
 * Whether an event differs from the last one. Ignores the reason, because it can name another
 * process on each attempt.
 */
function isNew(event: MemberEvent, last: MemberEvent | undefined): boolean {
  if (last?.action !== event.action || last.operation !== event.operation) return true;
  return event.stage !== 'begun' && event.stage !== last.stage;
}
