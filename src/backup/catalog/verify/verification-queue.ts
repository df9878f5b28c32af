import type { ThreadOptions } from '../../../base/threads/run-in-thread.ts';
import type { Verifier } from './verifier.ts';

interface Waiting {
  readonly isUrgent: boolean;
  readonly onBytes: ThreadOptions['onBytes'];
  readonly start: () => void;
}

/**
 * Limits the number of concurrent verifications, because each uses one or two cores, the disk and
 * tens of MiB of memory. Verifications start in the order of their calls, `urgent` ones first.
 * The other methods do less work and never wait.
 *
 * A waiting verification reports 0 bytes whenever a running one makes progress, so that the
 * caller's stall detection does not cancel it.
 */
export class VerificationQueue {
  readonly routine: Verifier;
  readonly urgent: Verifier;
  readonly #maxRunning: number;
  #running = 0;
  #waiting: Waiting[] = [];

  constructor(verifier: Verifier, { maxRunning }: { readonly maxRunning: number }) {
    this.#maxRunning = maxRunning;
    this.routine = this.#verifierOf(verifier, false);
    this.urgent = this.#verifierOf(verifier, true);
  }

  #verifierOf(verifier: Verifier, isUrgent: boolean): Verifier {
    return {
      verifyKeyspace: (path, options) =>
        this.#runInTurn(isUrgent, options, (watched) =>
          verifier.verifyKeyspace(path, { ...options, ...watched }),
        ),
      verifyFile: (path, options) =>
        this.#runInTurn(isUrgent, options, (watched) =>
          verifier.verifyFile(path, { ...options, ...watched }),
        ),
      readFacts: (path, signal) => verifier.readFacts(path, signal),
      readFactsAndMembers: (path, signal) => verifier.readFactsAndMembers(path, signal),
      countChangedKeys: (path, changes, signal) => verifier.countChangedKeys(path, changes, signal),
      findEncryptionNeeds: (path, signal) => verifier.findEncryptionNeeds(path, signal),
      checkLogin: (path, login, signal) => verifier.checkLogin(path, login, signal),
    };
  }

  async #runInTurn<T>(
    isUrgent: boolean,
    { signal, onBytes }: ThreadOptions,
    verify: (options: ThreadOptions) => Promise<T>,
  ): Promise<T> {
    signal.throwIfAborted();
    if (this.#running < this.#maxRunning) this.#running += 1;
    else await this.#waitForTurn(isUrgent, { signal, ...(onBytes === undefined ? {} : { onBytes }) });
    const onProgress = (bytes: number): void => {
      onBytes?.(bytes);
      for (const waiting of this.#waiting) waiting.onBytes?.(0);
    };
    try {
      return await verify({ signal, onBytes: onProgress });
    } finally {
      this.#startNext();
    }
  }

  async #waitForTurn(isUrgent: boolean, { signal, onBytes }: ThreadOptions): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      const start = (): void => {
        signal.removeEventListener('abort', leave);
        resolve();
      };
      const waiting: Waiting = { isUrgent, onBytes, start };
      const leave = (): void => {
        this.#waiting = this.#waiting.filter((other) => other !== waiting);
        // The caller of `abort` chooses the reason, which may be any value.
        // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors
        reject(signal.reason);
      };
      signal.addEventListener('abort', leave, { once: true });
      const firstRoutine = this.#waiting.findIndex((other) => !other.isUrgent);
      const place = isUrgent && firstRoutine >= 0 ? firstRoutine : this.#waiting.length;
      this.#waiting.splice(place, 0, waiting);
    });
  }

  /** Starts the next waiting verification. */
  #startNext(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#running -= 1;
    else next.start();
  }
}
