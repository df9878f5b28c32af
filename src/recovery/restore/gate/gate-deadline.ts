import type { Failure } from '../../../formats/fields/identifiers.ts';
import type { GateFacts } from '../../../formats/recovery/messages.ts';

/** The hosts' responses. `undefined` for an unreachable host. */
type Responses = readonly (GateFacts | undefined)[];

/** Loading may take this many timeouts. An etcd can also be busy without ever responding. */
const LOADING_TIMEOUTS = 10;

/** Decides when the gate has waited long enough. Times are milliseconds since the epoch. Pure. */
export class GateDeadline {
  readonly #timeoutMs: number;
  readonly #loading = new LoadingWatch();
  /** Since when all hosts are reachable. */
  #sinceMs: number;
  #idleSinceMs: number;

  constructor(timeoutMs: number, nowMs: number) {
    this.#timeoutMs = timeoutMs;
    this.#sinceMs = this.#idleSinceMs = nowMs;
  }

  /** Begins the wait again. */
  restart(nowMs: number): void {
    this.#sinceMs = this.#idleSinceMs = nowMs;
  }

  /** Gives an etcd that loads its data more time. */
  note(responses: Responses, nowMs: number): void {
    const isLoading = this.#loading.hasProgress(responses, nowMs);
    // The clock can have been set back.
    this.#sinceMs = Math.min(this.#sinceMs, nowMs);
    this.#idleSinceMs = isLoading ? nowMs : Math.min(this.#idleSinceMs, nowMs);
  }

  /** Negative after the deadline. */
  leftMs(nowMs: number): number {
    const latestMs = this.#sinceMs + LOADING_TIMEOUTS * this.#timeoutMs;
    return Math.min(this.#idleSinceMs + this.#timeoutMs, latestMs) - nowMs;
  }

  /** Returns the failure after the deadline, with the keys that give slow hosts more time. */
  failure(waitingFor: readonly string[], responses: Responses, nowMs: number): Failure {
    const seconds = Math.round(this.#timeoutMs / 1000);
    const found =
      nowMs - this.#idleSinceMs > this.#timeoutMs
        ? `the checks of the new cluster made no progress for ${seconds} s`
        : `etcd was busy for ${LOADING_TIMEOUTS * seconds} s, but did not pass the checks of the new cluster`;
    const lacksStatus = responses.some(
      (seen) => seen?.problem?.code === 'ETCD_TIMEOUT' && seen.clusterId === undefined,
    );
    const keys = `\`restore.gateTimeoutSeconds\`${lacksStatus ? ' and `etcd.requestTimeoutSeconds`' : ''}`;
    return {
      code: 'TIMED_OUT',
      message: `${found}: ${waitingFor.join('; ')}. If the hosts are only slow, raise ${keys} on each of them`,
    };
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
