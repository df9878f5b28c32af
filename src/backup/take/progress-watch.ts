import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { formatDuration } from '../../base/text/units.ts';
import type { Clock } from '../../base/time/clock.ts';

export interface WatchSettings {
  /** The work is cancelled after this time without progress. The total time has no limit. */
  readonly stallMs: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Start of the error message, such as `the snapshot stream sent no data`. */
  readonly what: string;
}

export type OnProgress = () => void;

/**
 * Runs `work`, and cancels it if it makes no progress for `stallMs`.
 *
 * @param work - Must call `onProgress` regularly, and end soon after its signal is aborted.
 * @throws {AgentError} `SNAPSHOT_STALLED` or `CANCELLED`, after `work` has ended, and the errors of
 *   `work`.
 */
export async function whileProgressing<T>(
  settings: WatchSettings,
  work: (signal: AbortSignal, onProgress: OnProgress) => Promise<T>,
): Promise<T> {
  const { clock, signal } = settings;
  throwIfAborted(signal);
  const stalled = new AbortController();
  const ended = new AbortController();
  let lastProgressMs = clock.now();
  const watching = abortWhenStalled(settings, {
    stalled,
    ended: ended.signal,
    lastProgressMs: () => lastProgressMs,
  });
  try {
    return await work(AbortSignal.any([signal, stalled.signal]), () => {
      lastProgressMs = clock.now();
    });
  } catch (error) {
    throwIfAborted(stalled.signal);
    throwIfAborted(signal);
    throw error;
  } finally {
    ended.abort();
    await watching;
  }
}

interface Watch {
  readonly stalled: AbortController;
  readonly ended: AbortSignal;
  readonly lastProgressMs: () => number;
}

async function abortWhenStalled({ stallMs, clock, what }: WatchSettings, watch: Watch): Promise<void> {
  for (;;) {
    const idleMs = clock.now() - watch.lastProgressMs();
    if (idleMs >= stallMs) {
      watch.stalled.abort(new AgentError('SNAPSHOT_STALLED', `${what} for ${formatDuration(stallMs)}`));
      return;
    }
    try {
      await clock.sleep(stallMs - idleMs, watch.ended);
    } catch {
      // The work has ended.
      return;
    }
  }
}

/** Throws the reason of an aborted signal, or `CANCELLED` if the reason has no error code. */
function throwIfAborted(signal: AbortSignal): void {
  if (signal.aborted) throw asAgentError(signal.reason, 'CANCELLED');
}
