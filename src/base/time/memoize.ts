import type { Clock } from './clock.ts';

interface CacheOptions<T> {
  readonly clock: Clock;
  /** Returns how long a result is cached, in milliseconds. */
  readonly cacheMs: (result: T) => number;
}

/**
 * Caches the result of `read`. Concurrent calls share one `read`. Errors are not cached.
 */
export function memoize<T>(read: () => Promise<T>, { clock, cacheMs }: CacheOptions<T>): () => Promise<T> {
  let cached: { readonly result: T; readonly untilMs: number; readonly sinceMs: number } | undefined;
  let reading: Promise<T> | undefined;
  const readNow = async (): Promise<T> => {
    try {
      const result = await read();
      const sinceMs = clock.now();
      cached = { result, sinceMs, untilMs: sinceMs + cacheMs(result) };
      return result;
    } finally {
      reading = undefined;
    }
  };
  return async () => {
    const nowMs = clock.now();
    // If the clock was set back, the cache would otherwise stay valid for too long.
    if (cached !== undefined && nowMs < cached.untilMs && nowMs >= cached.sinceMs) return cached.result;
    reading ??= readNow();
    return await reading;
  };
}
