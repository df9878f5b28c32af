import type { Clock } from '../../../base/time/clock.ts';
import type { Failure } from '../../../formats/fields/identifiers.ts';
import type { Epoch } from '../../../formats/recovery/journal.ts';
import type { GateFacts, GateRequest } from '../../../formats/recovery/messages.ts';
import type { OperationDecision } from '../../../formats/recovery/plan.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import { expectedRevision, memberHosts } from '../operation/expected-cluster.ts';
import { GateDeadline } from './gate-deadline.ts';
import { evaluateGate, type GateVerdict, evaluateWrites } from './gate-verdict.ts';

interface GateOptions {
  readonly plan: OperationDecision;
  readonly epoch: Epoch;
  /** Hosts that the operator excluded. */
  readonly without: readonly string[];
  readonly call: CallAgent;
  /** How long the gate waits while all hosts are reachable and no etcd loads its data. */
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly onChange: () => void;
}

const POLL_INTERVAL_MS = 100;
/** The time for a host's answer, in addition to the time for its checks. */
const ANSWER_MS = 15_000;
/**
 * The checks of a host get the time that the gate has left, within these limits. A comparison gets
 * the most, because HashKV reads the whole history.
 */
const CHECKS_MS = { least: 5000, most: 30 * 60_000 };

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
   * they never cause a rollback. `GateDeadline` limits each other wait.
   *
   * @returns `undefined` if the gate passed, else the failure.
   */
  async run(signal: AbortSignal): Promise<Failure | undefined> {
    const { plan, epoch, without, clock, timeoutMs } = this.#options;
    const baseRequest = { operation: plan.operation, epoch };
    let request: Omit<GateRequest, 'disarm'> = baseRequest;
    const deadline = new GateDeadline(timeoutMs, clock.now());
    let comparisons = 0;
    for (;;) {
      signal.throwIfAborted();
      const facts = await this.#ask(request, deadline, signal);
      if (request !== baseRequest && comparisons++ < FREE_COMPARISONS) deadline.restart(clock.now());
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
      const [responses, nowMs] = [[...facts.values()], clock.now()];
      if (verdict.unreachable) deadline.restart(nowMs);
      else deadline.note(responses, nowMs);
      if (deadline.leftMs(nowMs) < 0) return deadline.failure(verdict.waitingFor, responses, nowMs);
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
    const deadline = new GateDeadline(timeoutMs, clock.now());
    for (;;) {
      signal.throwIfAborted();
      const facts = await this.#ask(baseRequest, deadline, signal);
      const verdict = evaluateWrites(memberHosts(plan).length, facts, served());
      if (verdict !== 'unknown') return verdict !== 'none';
      this.#setStatus(['checking whether clients have written to the new cluster']);
      const [responses, nowMs] = [[...facts.values()], clock.now()];
      if (responses.includes(undefined)) deadline.restart(nowMs);
      else deadline.note(responses, nowMs);
      if (deadline.leftMs(nowMs) < 0) return true;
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

  async #ask(
    request: Omit<GateRequest, 'disarm'>,
    deadline: GateDeadline,
    signal: AbortSignal,
  ): Promise<Facts> {
    const { plan, without, call, clock } = this.#options;
    const leftMs = request.hashAtRevision === undefined ? deadline.leftMs(clock.now()) : Infinity;
    const withinMs = Math.ceil(Math.min(Math.max(leftMs, CHECKS_MS.least), CHECKS_MS.most));
    // The host answers first. Otherwise a slow etcd would count as an unreachable host.
    const timeoutMs = withinMs + ANSWER_MS;
    const hosts = memberHosts(plan).filter(({ agent }) => !without.includes(agent));
    const disarming = plan.alarms.action === 'disarm' ? hosts[0]?.agent : undefined;
    const answers = await Promise.all(
      hosts.map(async ({ agent }) => {
        const params: GateRequest = { ...request, withinMs, disarm: agent === disarming };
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
