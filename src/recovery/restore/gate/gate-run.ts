import type { Clock } from '../../../base/clock.ts';
import type { Failure } from '../../../formats/identifiers.ts';
import type { Epoch } from '../../../formats/restore-journal.ts';
import type { GateFacts, GateRequest } from '../../../formats/restore-messages.ts';
import type { OperationDecision } from '../../../formats/restore-plan.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import { expectedRevision, memberHosts } from '../expected-cluster.ts';
import { evaluateGate, type GateVerdict, evaluateWrites } from './gate-verdict.ts';

interface GateOptions {
  readonly plan: OperationDecision;
  readonly epoch: Epoch;
  /** Hosts that the operator excluded. */
  readonly without: readonly string[];
  readonly call: CallAgent;
  /**
   * How long the gate can wait while all hosts are reachable and no etcd makes progress with loading
   * its data. After that, it has failed.
   */
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly onChange: () => void;
}

const POLL_INTERVAL_MS = 100;
const ASK_TIMEOUT_MS = 15_000;
/** HashKV reads the whole history, so it takes far longer than other requests. */
const HASH_TIMEOUT_MS = 30 * 60_000;

/** A compaction can spoil a comparison, which can take longer than the gate may wait. So many do not count. */
const FREE_COMPARISONS = 3;

type Facts = ReadonlyMap<string, GateFacts | undefined>;

/** One run of the acceptance gate: asks all hosts until the verdict is clear. */
export class GateRun {
  readonly #options: GateOptions;
  /** Status lines for the operator. */
  #status: readonly string[] = ['checking all members'];
  #passed: Extract<GateVerdict, { type: 'passed' }> | undefined;
  #servingSinceMs: number | undefined;

  constructor(options: GateOptions) {
    this.#options = options;
  }

  get status(): readonly string[] {
    return this.#status;
  }

  get passed(): Extract<GateVerdict, { type: 'passed' }> | undefined {
    return this.#passed;
  }

  /**
   * The time of the first linearizable read from the new cluster, in milliseconds since the epoch.
   */
  get servingSinceMs(): number | undefined {
    return this.#servingSinceMs;
  }

  /**
   * Waits until the gate has passed or failed. Waits without limit for unreachable hosts, because
   * they never cause a rollback, and for an etcd that still loads its data.
   *
   * @returns `undefined` if the gate passed, else the failure.
   */
  async run(signal: AbortSignal): Promise<Failure | undefined> {
    const { plan, epoch, without, clock, timeoutMs } = this.#options;
    const baseRequest = { operation: plan.operation, epoch };
    let request: Omit<GateRequest, 'disarm'> = baseRequest;
    const loading = new LoadingWatch();
    let idleSinceMs = clock.now();
    let comparisons = 0;
    for (;;) {
      signal.throwIfAborted();
      const facts = await this.#ask(request, signal);
      if (request !== baseRequest && comparisons++ < FREE_COMPARISONS) idleSinceMs = clock.now();
      const verdict = evaluateGate(plan, facts, without);
      if (verdict.type === 'passed') {
        this.#pass(verdict);
        return undefined;
      }
      if (verdict.type === 'failed') return verdict.failure;
      if (verdict.type === 'compare') {
        this.#setStatus([`comparing HashKV at revision ${verdict.revision} on all members`]);
        request = {
          ...baseRequest,
          hashAtRevision: verdict.revision,
          countAtRevision: expectedRevision(plan),
        };
        continue;
      }
      // Choose a new revision for the next comparison: etcd may have compacted the old one.
      request = baseRequest;
      this.#setStatus(verdict.waitingFor);
      const mustWait = verdict.unreachable || loading.hasProgress(facts.values(), clock.now());
      idleSinceMs = mustWait ? clock.now() : Math.min(idleSinceMs, clock.now());
      if (clock.now() - idleSinceMs > timeoutMs) {
        const waited = Math.round(timeoutMs / 1000);
        return {
          code: 'TIMED_OUT',
          message: `the acceptance gate made no progress for ${waited} s: ${verdict.waitingFor.join('; ')}`,
        };
      }
      await clock.sleep(POLL_INTERVAL_MS, signal);
    }
  }

  /**
   * Reports whether clients may have written to the new cluster. That is the case if a host has a
   * change of keys, users or roles in its log, or if enough members are down to hide such a change.
   *
   * Waits without limit for unreachable hosts. If all hosts are reachable but the result is still
   * unknown after `timeoutMs`, returns `true`.
   *
   * @param served - Returns the hosts that reported that etcd served the restored data.
   */
  async clientsWrote(served: () => ReadonlySet<string>, signal: AbortSignal): Promise<boolean> {
    const { plan, epoch, clock, timeoutMs } = this.#options;
    const baseRequest = { operation: plan.operation, epoch, putsAfterRevision: expectedRevision(plan) };
    const loading = new LoadingWatch();
    let idleSinceMs = clock.now();
    for (;;) {
      signal.throwIfAborted();
      const facts = await this.#ask(baseRequest, signal);
      const verdict = evaluateWrites(memberHosts(plan).length, facts, served());
      if (verdict !== 'unknown') return verdict !== 'none';
      this.#setStatus(['checking whether clients have written to the new cluster']);
      const mustWait =
        [...facts.values()].includes(undefined) || loading.hasProgress(facts.values(), clock.now());
      idleSinceMs = mustWait ? clock.now() : Math.min(idleSinceMs, clock.now());
      if (clock.now() - idleSinceMs > timeoutMs) return true;
      await clock.sleep(POLL_INTERVAL_MS, signal);
    }
  }

  #pass(verdict: Extract<GateVerdict, { type: 'passed' }>): void {
    this.#passed = verdict;
    this.#setStatus([
      `all members serve cluster ${verdict.clusterId} with HashKV ${verdict.hash} at revision ${verdict.revision}`,
    ]);
  }

  #setStatus(status: readonly string[]): void {
    if (status.join() === this.#status.join()) return;
    this.#status = status;
    this.#options.onChange();
  }

  async #ask(request: Omit<GateRequest, 'disarm'>, signal: AbortSignal): Promise<Facts> {
    const { plan, without, call } = this.#options;
    const timeoutMs = request.hashAtRevision === undefined ? ASK_TIMEOUT_MS : HASH_TIMEOUT_MS;
    const hosts = memberHosts(plan).filter(({ agent }) => !without.includes(agent));
    const disarming = plan.alarms.action === 'disarm' ? hosts[0]?.agent : undefined;
    const answers = await Promise.all(
      hosts.map(async ({ agent }) => {
        const params: GateRequest = { ...request, disarm: agent === disarming };
        const facts = await call(agent, 'restore.gate', params, { timeoutMs, signal }).catch(() => undefined);
        return [agent, facts] as const;
      }),
    );
    for (const [, seen] of answers) this.#noteServing(seen);
    return new Map(answers);
  }

  #noteServing(seen: GateFacts | undefined): void {
    const since = seen?.servingSinceMs;
    if (since === undefined) return;
    this.#servingSinceMs = Math.min(this.#servingSinceMs ?? since, since);
  }
}

type Work = NonNullable<GateFacts['work']>;

/** Long enough to tell etcd's work from its timers and from the precision of the kernel's clock. */
const WINDOW_MS = 5000;
/**
 * An etcd that waits for other members uses 1 % of a core (3.4). One that loads its database or
 * replays its log uses a whole core, or waits for the disk.
 */
const BUSY_CPU_SHARE = 0.1;
const BUSY_FAULTS_PER_SECOND = 5;

/** Finds out whether etcd makes progress while it loads its data and does not respond yet. */
export class LoadingWatch {
  readonly #seen = new Map<string, { readonly work: Work; readonly atMs: number }>();

  /**
   * Reports whether any etcd has worked since the last window. A process that replaced an earlier one
   * does not count: an etcd that fails while it loads would otherwise be waited for without end.
   *
   * @param facts - The hosts' responses. `undefined` for an unreachable host.
   */
  hasProgress(facts: Iterable<GateFacts | undefined>, nowMs: number): boolean {
    return [...facts].map((seen) => this.#isBusy(seen, nowMs)).includes(true);
  }

  #isBusy(seen: GateFacts | undefined, nowMs: number): boolean {
    if (seen?.work === undefined) return false;
    const { agent, work } = seen;
    const before = this.#seen.get(agent);
    if (before === undefined) {
      this.#seen.set(agent, { work, atMs: nowMs });
      return false;
    }
    const elapsedMs = nowMs - before.atMs;
    if (before.work.pid !== work.pid || (elapsedMs >= 0 && elapsedMs < WINDOW_MS)) return false;
    this.#seen.set(agent, { work, atMs: nowMs });
    return (
      elapsedMs > 0 &&
      (work.cpuMs - before.work.cpuMs >= BUSY_CPU_SHARE * elapsedMs ||
        (work.majorFaults - before.work.majorFaults) * 1000 >= BUSY_FAULTS_PER_SECOND * elapsedMs)
    );
  }
}
