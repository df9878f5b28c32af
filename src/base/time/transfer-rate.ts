interface Sample {
  readonly atMs: number;
  readonly bytes: number;
}

const WINDOW_MS = 5_000;

/** The transfer rate over the last five seconds. Restarts when the byte count decreases. */
export class TransferRate {
  #samples: readonly Sample[] = [];

  /** Adds a sample and returns bytes per second. `undefined` in the first half second. */
  add(atMs: number, bytes: number): number | undefined {
    const last = this.#samples.at(-1);
    const kept = last !== undefined && bytes < last.bytes ? [] : this.#samples;
    // Keep one sample from before the window, so that a slow transfer has two samples.
    const firstInside = kept.findIndex((sample) => sample.atMs >= atMs - WINDOW_MS);
    const from = firstInside === -1 ? kept.length - 1 : firstInside - 1;
    this.#samples = [...kept.slice(Math.max(0, from)), { atMs, bytes }];
    const first = this.#samples[0];
    if (first === undefined || atMs - first.atMs < 500) return undefined;
    return ((bytes - first.bytes) * 1000) / (atMs - first.atMs);
  }
}
