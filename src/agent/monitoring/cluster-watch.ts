import { messageOf } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { Clock } from '../../base/time/clock.ts';
import { sleepUnlessAborted } from '../../base/time/time-limit.ts';
import type { Failure } from '../../formats/fields/identifiers.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import type { ClusterStatus } from '../../formats/status/cluster-status.ts';
import { withNewerHosts, withOperation } from '../../health/advice/summarize-cluster.ts';
import { isOver } from '../../health/assessment/overview/current-operation.ts';
import type { Subscribe } from '../http/event-stream.ts';
import type { Fingerprints } from '../status/cluster-status.ts';

const INTERVAL_MS = 5000;
/** While a restore runs. */
const OPERATION_INTERVAL_MS = 1000;
/** Between two complete reads. Otherwise, viewers that come and go could load all hosts. */
const SHORTEST_INTERVAL_MS = 2000;
/** A complete read takes 100 ms of CPU time on each host. */
const COMPLETE_INTERVAL_MS = 300_000;
/** No fingerprint changes when a slow host or store answers in time again. */
const DOUBT_INTERVAL_MS = 30_000;

interface ClusterWatchOptions {
  readonly readStatus: (signal: AbortSignal) => Promise<ClusterStatus>;
  readonly readFingerprints: (signal: AbortSignal) => Promise<Fingerprints>;
  readonly readOperation: (signal: AbortSignal) => Promise<OperationView | undefined>;
  /** Calls the listener when an operation on this host changes. Returns a function that removes it. */
  readonly onOperation: (listener: () => void) => () => void;
  readonly clock: Clock;
  readonly log: Log;
}

/** Reads the state of the cluster for all viewers of the page together, and only while there are any. */
export class ClusterWatch {
  readonly #options: ClusterWatchOptions;
  readonly #viewers = new Set<(data: string) => void>();
  #latest: string | undefined;
  #stop: AbortController | undefined;
  #running: Promise<void> = Promise.resolve();
  #readAtMs = -Infinity;

  constructor(options: ClusterWatchOptions) {
    this.#options = options;
  }

  /** Sends the latest state at once, and each new one. */
  readonly subscribe: Subscribe = (viewer) => {
    this.#viewers.add(viewer);
    if (this.#latest !== undefined) viewer(this.#latest);
    if (this.#stop === undefined) {
      this.#stop = new AbortController();
      this.#running = this.#run(this.#stop.signal);
    }
    return () => {
      this.#viewers.delete(viewer);
      if (this.#viewers.size === 0) this.#end();
    };
  };

  async close(): Promise<void> {
    this.#end();
    await this.#running;
  }

  #end(): void {
    this.#stop?.abort();
    this.#stop = undefined;
    this.#latest = undefined;
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { readFingerprints, readStatus, clock, log } = this.#options;
    while (!signal.aborted) {
      try {
        const isEarly = Math.abs(clock.now() - this.#readAtMs) < SHORTEST_INTERVAL_MS;
        if (isEarly && !(await sleepUnlessAborted(clock, SHORTEST_INTERVAL_MS, signal))) return;
        this.#readAtMs = clock.now();
        const { fingerprint } = await readFingerprints(signal);
        const status = await readStatus(signal);
        this.#send(status, signal);
        if (status.operation !== undefined && !isOver(status.operation))
          await this.#followOperation(status, signal);
        else await this.#untilChange(status, fingerprint, signal);
      } catch (error) {
        // When the last viewer leaves, the read fails.
        if (await sleepUnlessAborted(clock, INTERVAL_MS, signal))
          log.warn({ problem: messageOf(error) }, 'cannot read the state of the cluster');
      }
    }
  }

  /** Sends new revisions, losses and covered times until the state of a host changes. */
  async #untilChange(status: ClusterStatus, fingerprint: string, signal: AbortSignal): Promise<void> {
    const { clock, readFingerprints } = this.#options;
    const untilMs = clock.now() + lifetimeMsOf(status);
    while (clock.now() < untilMs) {
      if (await this.#pause(signal)) {
        await this.#followOperation(status, signal);
        return;
      }
      if (signal.aborted) return;
      const found = await readFingerprints(signal);
      if (found.fingerprint !== fingerprint) return;
      const hosts = status.hosts.map((host) => withNewest(host, found));
      this.#send(withNewerHosts(status, hosts, clock.now()), signal);
    }
  }

  /** Ends early when an operation on this host changes, and returns whether it did. */
  async #pause(signal: AbortSignal): Promise<boolean> {
    const { clock, onOperation } = this.#options;
    const changed = new AbortController();
    const forget = onOperation(() => {
      changed.abort();
    });
    await sleepUnlessAborted(clock, INTERVAL_MS, AbortSignal.any([signal, changed.signal]));
    forget();
    return changed.signal.aborted;
  }

  /**
   * Sends the progress of an operation until it is over. Reads only the operation, because a complete read would disturb it,
   * and waits long for members that are stopped.
   */
  async #followOperation(status: ClusterStatus, signal: AbortSignal): Promise<void> {
    const { clock, readOperation } = this.#options;
    do {
      const operation = await readOperation(signal);
      if (operation === undefined || isOver(operation)) return;
      this.#send({ ...withOperation(status, operation), at: new Date(clock.now()).toISOString() }, signal);
    } while (await sleepUnlessAborted(clock, OPERATION_INTERVAL_MS, signal));
  }

  #send(status: ClusterStatus, signal: AbortSignal): void {
    if (signal.aborted) return;
    this.#latest = JSON.stringify(pageStatus(status));
    for (const viewer of this.#viewers) viewer(this.#latest);
  }
}

type Host = ClusterStatus['hosts'][number];

function withNewest(host: Host, { hosts }: Fingerprints): Host {
  const { revision, atRisk, covered } = hosts.find(({ agent }) => agent === host.agent) ?? {};
  // Only the complete read tells whose numbers count.
  return { ...host, revision, ...(host.atRisk && { atRisk, covered: covered ?? host.covered }) };
}

/** An awaited host needs advice after some time, which changes no fingerprint. */
function lifetimeMsOf({ doubt, awaited }: ClusterStatus): number {
  if (awaited !== undefined) return INTERVAL_MS;
  return doubt === undefined ? COMPLETE_INTERVAL_MS : DOUBT_INTERVAL_MS;
}

/**
 * Returns what the web page may show to everyone who can open it. Messages about a failed restore contain lines of etcd's
 * log, and these can contain keys.
 */
export function pageStatus({ operation, ...status }: ClusterStatus): ClusterStatus {
  if (operation === undefined) return status;
  const message = operation.failure?.message;
  return {
    ...status,
    operation: withoutMessages(operation),
    // The next step for a stuck operation repeats its failure.
    proposals: status.proposals.map((proposal) =>
      message === undefined ? proposal : { ...proposal, what: proposal.what.replaceAll(`: ${message}`, '') },
    ),
  };
}

function withoutMessages({ hooks: _hooks, failure, hosts, ...operation }: OperationView): OperationView {
  return {
    ...operation,
    ...codeOf(failure),
    hosts: hosts.map(({ failure: own, ...host }) => ({ ...host, ...codeOf(own) })),
    gate: [],
  };
}

function codeOf(failure: Failure | undefined): { readonly failure?: Failure } {
  return failure === undefined ? {} : { failure: { code: failure.code, message: '' } };
}
