/** One clock request to a peer. All times are in milliseconds since the epoch. */
export interface ClockSample {
  readonly sentAtMs: number;
  readonly peerTimeMs: number;
  readonly receivedAtMs: number;
}

/** A larger offset causes no failure yet, but shows that a clock is not synchronized. */
const MAX_OFFSET_MS = 1000;

/**
 * Returns how far the peer's clock is ahead of the local clock. A negative offset means that it is behind. The error
 * is at most half a round trip, so the sample with the shortest round trip is used.
 */
export function clockOffset(samples: readonly ClockSample[]): { offsetMs: number; errorMs: number } {
  const [best] = [...samples].sort((left, right) => roundTripMs(left) - roundTripMs(right));
  if (best === undefined) throw new Error('no clock samples');
  const { sentAtMs, peerTimeMs, receivedAtMs } = best;
  return { offsetMs: peerTimeMs - (sentAtMs + receivedAtMs) / 2, errorMs: roundTripMs(best) / 2 };
}

function roundTripMs({ sentAtMs, receivedAtMs }: ClockSample): number {
  return Math.max(0, receivedAtMs - sentAtMs);
}

/** Whether the clock of a peer differs from the local one, beyond the error of the measurement. */
export function isClockOff(samples: readonly ClockSample[]): boolean {
  const { offsetMs, errorMs } = clockOffset(samples);
  return Math.abs(offsetMs) - errorMs > MAX_OFFSET_MS;
}
