import type { Clock } from '../../base/time/clock.ts';
import { joined, type TimeRange } from '../pieces/coverage.ts';

/** NTP corrects smaller errors slowly. */
const SMALLEST_STEP_MS = 100;
const MAX_RANGES = 8;

/** Finds the times that the clock of this host showed twice, because somebody set it back. */
export class ClockSteps {
  repeated: TimeRange[] = [];
  readonly #clock: Clock;
  #last: { readonly wallMs: number; readonly monotonicMs: number } | undefined;
  /** The clock has shown all times since this one. It skipped those of a step forward. */
  #shownSinceMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Compares the clock with the monotonic one. */
  check(): void {
    const before = this.#clock.monotonicMs?.();
    const [wallMs, monotonicMs] = [this.#clock.now(), this.#clock.monotonicMs?.()];
    if (before === undefined || monotonicMs === undefined) return;
    // A pause of the process between the two clocks would look like a step.
    if (monotonicMs - before > SMALLEST_STEP_MS / 4) return;
    const last = this.#last ?? { wallMs: -Infinity, monotonicMs };
    this.#last = { wallMs, monotonicMs };
    const stepMs = Math.round(wallMs - last.wallMs - (monotonicMs - last.monotonicMs));
    if (stepMs > SMALLEST_STEP_MS) this.#shownSinceMs = wallMs;
    if (stepMs >= -SMALLEST_STEP_MS) return;
    this.add([{ fromMs: Math.max(last.wallMs + stepMs, this.#shownSinceMs), toMs: wallMs - stepMs }]);
    this.#shownSinceMs = Math.min(this.#shownSinceMs, wallMs);
  }

  add(ranges: readonly TimeRange[] = []): void {
    this.repeated = joined([...this.repeated, ...ranges]).slice(-MAX_RANGES);
  }
}
