import { AgentError } from '../errors/agent-error.ts';
import type { Clock } from './clock.ts';

/**
 * Waits for `work` with a time limit. After the limit, work that cannot be cancelled continues in the background, for example
 * a write to a disk that hangs.
 *
 * @param what - The name of the work for the error message, for example `the write to /var/lib/x`.
 * @throws {AgentError} `TIMED_OUT`. Also the errors of `work`.
 */
export async function withinTime<T>(
  work: Promise<T>,
  { clock, timeoutMs, what }: { readonly clock: Clock; readonly timeoutMs: number; readonly what: string },
): Promise<T> {
  const result = await unlessLate(work, clock, timeoutMs);
  if (result === LATE) throw new AgentError('TIMED_OUT', `${what} gave ${noAnswerText(timeoutMs)}`);
  return result;
}

export const LATE = Symbol('late');

/** Like `withinTime`, for a caller to which a timeout is no error. */
export async function unlessLate<T>(
  work: Promise<T>,
  clock: Clock,
  timeoutMs: number,
): Promise<T | typeof LATE> {
  const timer = new AbortController();
  try {
    return await Promise.race([work, clock.sleep(timeoutMs, timer.signal).then((): typeof LATE => LATE)]);
  } finally {
    timer.abort();
  }
}

/** Says only that nobody waited longer, because a timeout does not show its cause. */
export function noAnswerText(timeoutMs: number): string {
  return `no answer within ${timeoutMs / 1000} s`;
}

/** Whether own work, a program or a peer has reached a time limit. The result is then unknown. */
export function isUnanswered(error: unknown): boolean {
  return error instanceof AgentError && ['TIMED_OUT', 'PEER_TIMEOUT'].includes(error.code);
}
