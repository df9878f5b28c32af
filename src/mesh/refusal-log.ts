import type { Log } from '../base/log/log.ts';
import type { Clock } from '../base/time/clock.ts';

const INTERVAL_MS = 60_000;
/** Refusals from further addresses are only counted. */
const MAX_ADDRESSES = 8;

interface RefusalLogOptions {
  readonly clock: Clock;
  readonly log: Log | undefined;
  /** Aborted when the mesh closes. */
  readonly signal: AbortSignal;
}

/**
 * Logs refused connections, with their source addresses. Writes at most one line a minute, because
 * anyone on the network can cause refusals.
 */
export class RefusalLog {
  readonly #options: RefusalLogOptions;
  readonly #reasons = new Map<string, string>();
  #refused = 0;
  #isWaiting = false;

  constructor(options: RefusalLogOptions) {
    this.#options = options;
  }

  note(address: string, reason: string): void {
    this.#refused += 1;
    if (this.#reasons.has(address) || this.#reasons.size < MAX_ADDRESSES) this.#reasons.set(address, reason);
    if (!this.#isWaiting) this.#write();
  }

  #write(): void {
    const { clock, log, signal } = this.#options;
    const from = [...this.#reasons].map(([address, reason]) => `${address}: ${reason.slice(0, 300)}`);
    log?.warn({ refused: this.#refused, from }, 'refused connections from other hosts');
    this.#reasons.clear();
    this.#refused = 0;
    this.#isWaiting = true;
    clock.sleep(INTERVAL_MS, signal).then(
      () => {
        this.#isWaiting = false;
        if (this.#refused > 0) this.#write();
      },
      () => undefined,
    );
  }
}
