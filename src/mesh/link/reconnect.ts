import { asAgentError } from '../../base/errors/agent-error.ts';
import { backoffMs } from '../../base/time/backoff.ts';
import type { Clock } from '../../base/time/clock.ts';
import { sleepUnlessAborted } from '../../base/time/time-limit.ts';

interface DialLoop {
  readonly clock: Clock;
  readonly reconnect: { readonly firstMs: number; readonly longestMs: number };
  /** Stops the loop. */
  readonly signal: AbortSignal;
  /** Opens a link and resolves when the link is closed. Throws if it cannot open the link. */
  connect(): Promise<void>;
  onFailure(error: ReturnType<typeof asAgentError>): void;
}

/**
 * Keeps a connection to one peer until `signal` aborts. Also retries after a rejection, because the
 * operator can fix certificates and secrets. A long-lived link resets the backoff. A link that is
 * closed soon does not.
 */
export async function keepDialling(loop: DialLoop): Promise<void> {
  const { clock, reconnect, signal } = loop;
  let attempt = 0;
  do {
    const startedAt = clock.now();
    try {
      await loop.connect();
      if (clock.now() - startedAt >= reconnect.longestMs) attempt = 0;
    } catch (error) {
      if (signal.aborted) return;
      loop.onFailure(asAgentError(error, 'PEER_UNREACHABLE'));
    }
    attempt += 1;
  } while (await sleepUnlessAborted(clock, backoffMs(attempt - 1, reconnect), signal));
}
