/** Requests to apply a changed configuration. Requests that arrive before `next` count as one. */
export class ReloadRequests {
  readonly #signal: AbortSignal;
  #isWaiting = false;
  #wake = (): void => undefined;

  /** @param signal - Aborted when the agent must stop. */
  constructor(signal: AbortSignal) {
    this.#signal = signal;
    signal.addEventListener('abort', () => {
      this.#wake();
    });
  }

  /** Whether a request waits, or the agent must stop. */
  get isInterrupted(): boolean {
    return this.#isWaiting || this.#signal.aborted;
  }

  readonly add = (): void => {
    this.#isWaiting = true;
    this.#wake();
  };

  /** Waits for a request. Returns false if the agent must stop. */
  async next(): Promise<boolean> {
    if (!this.isInterrupted) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    this.#isWaiting = false;
    return !this.#signal.aborted;
  }
}
