/** Runs functions one after the other, in the order of the calls. A failure does not stop the next function. */
export class OneAtATime {
  #last: Promise<unknown> = Promise.resolve();

  async run<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => undefined);
    return await result;
  }

  /** Resolves when all functions so far have ended. */
  async idle(): Promise<void> {
    await this.#last;
  }
}
