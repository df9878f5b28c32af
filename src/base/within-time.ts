import { AgentError } from './agent-error.ts';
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
  const timer = new AbortController();
  const late = clock.sleep(timeoutMs, timer.signal).then(() => {
    throw new AgentError('TIMED_OUT', `${what} gave ${noAnswerText(timeoutMs)}`);
  });
  late.catch(() => undefined);
  work.catch(() => undefined);
  try {
    return await Promise.race([work, late]);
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
