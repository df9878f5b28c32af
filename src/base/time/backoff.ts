export interface BackoffOptions {
  readonly firstMs: number;
  readonly longestMs: number;
}

/**
 * Returns the wait before retry number `attempt` (from 0), in milliseconds. The wait grows exponentially and has random
 * jitter, so that the peers of a lost host do not all reconnect at the same time.
 */
export function backoffMs(
  attempt: number,
  options: BackoffOptions,
  random: () => number = Math.random,
): number {
  const ceiling = Math.min(options.longestMs, options.firstMs * 2 ** Math.min(attempt, 30));
  return Math.round(ceiling * (0.5 + random() / 2));
}
