import type { AgentError } from '../errors/agent-error.ts';
import type { Clock } from './clock.ts';

interface TimeLimit {
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** Returns the abort reason after the timeout. */
  readonly late: () => AgentError;
}

/**
 * Runs `work` with a signal that aborts together with `limit.signal` or after `timeoutMs`. Waits
 * until `work` has ended. Does not use `AbortSignal.any`, because on Node.js 20 each call leaks
 * memory while the source signal exists.
 */
export async function withTimeLimit<T>(
  limit: TimeLimit,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const timer = new AbortController();
  const forward = (): void => {
    controller.abort(limit.signal.reason);
  };
  if (limit.signal.aborted) forward();
  limit.signal.addEventListener('abort', forward, { once: true });
  limit.clock.sleep(limit.timeoutMs, timer.signal).then(
    () => {
      controller.abort(limit.late());
    },
    () => undefined,
  );
  try {
    return await work(controller.signal);
  } finally {
    timer.abort();
    limit.signal.removeEventListener('abort', forward);
  }
}

/** Sleeps for `ms`. Returns false if `signal` aborted the sleep. */
export async function sleepUnlessAborted(clock: Clock, ms: number, signal: AbortSignal): Promise<boolean> {
  try {
    await clock.sleep(ms, signal);
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns a signal that aborts with one of the signals or after `timeoutMs`. On Node.js 20, `AbortSignal.any` does not keep a
 * timeout alive: after a garbage collection it never fires. A listener keeps it.
 */
export function orTimeout(signal: AbortSignal, timeoutMs: number, ...others: AbortSignal[]): AbortSignal {
  const timeout = AbortSignal.timeout(timeoutMs);
  timeout.addEventListener('abort', () => undefined);
  return AbortSignal.any([signal, timeout, ...others]);
}

/**
 * Runs work with a signal that follows a lasting one. On Node.js 20, each `AbortSignal.any` with the
 * lasting signal would leak memory.
 */
export async function withOwnSignal<T>(
  lasting: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const own = new AbortController();
  const forward = (): void => {
    own.abort(lasting.reason);
  };
  lasting.addEventListener('abort', forward);
  try {
    return await work(own.signal);
  } finally {
    lasting.removeEventListener('abort', forward);
  }
}
