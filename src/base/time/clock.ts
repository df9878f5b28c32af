import { setTimeout as timeout } from 'node:timers/promises';

/** The time source of the agent. Tests replace it. */
export interface Clock {
  /** Milliseconds since the Unix epoch. */
  now(): number;
  /** Milliseconds on a clock that nobody can set. Only differences have a meaning. */
  monotonicMs?(): number;
  /** Resolves after `ms` milliseconds. Rejects with the reason of the signal if it is aborted first. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
}

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonicMs: () => performance.now(),
  sleep: async (ms, signal) => {
    try {
      await timeout(ms, undefined, signal === undefined ? {} : { signal });
    } catch (error) {
      // The reason of the signal is more useful than the generic AbortError from Node.
      signal?.throwIfAborted();
      throw error;
    }
  },
};
