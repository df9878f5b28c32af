import { asAgentError, type AgentError } from '../errors/agent-error.ts';
import { FailureLog } from '../log/failure-log.ts';
import type { Log } from '../log/log.ts';
import { backoffMs, type BackoffOptions } from '../time/backoff.ts';
import type { Clock } from '../time/clock.ts';
import { sleepUnlessAborted } from '../time/time-limit.ts';

/** Work that runs in the background for as long as its part of the agent is open. */
export interface RepeatedJob {
  /** Follows "cannot" in the log, for example `record the members`. */
  readonly what: string;
  /** The wait after a step, unless the step returns another one. */
  readonly everyMs: number;
  readonly firstWaitMs?: number;
  /** The wait after a failure. Default: `everyMs`. */
  readonly retry?: BackoffOptions;
  /** Whether a restore or another snapshot may cancel a step. That is then no failure. */
  readonly givesWay?: boolean;
  /** `skipped`: the step has not tried its work, so an earlier failure is not over. */
  step(signal: AbortSignal): Promise<number | 'skipped'> | Promise<void>;
  onFailure?(error: AgentError, waitMs: number): void;
}

export interface LoopTools {
  readonly clock: Clock;
  readonly log: Log | undefined;
}

export interface Loop {
  /** Ends the wait. During a step, it ends the wait after that step. */
  readonly wake: () => void;
  /** Resolves when the signal has aborted and the last step has ended. Never rejects. */
  readonly ended: Promise<void>;
}

/** Runs a job until the signal aborts. Logs a failure once, and then the recovery. */
export function repeat(job: RepeatedJob, { clock, log }: LoopTools, signal: AbortSignal): Loop {
  const failures = new FailureLog(log, job.what);
  let waking = new AbortController();
  const wake = (): void => {
    waking.abort();
  };
  const run = async (): Promise<void> => {
    for (let waitMs = job.firstWaitMs; !signal.aborted; waitMs = await attempt(job, failures, signal)) {
      if (waitMs !== undefined && !(await sleepUnlessAborted(clock, waitMs, waking.signal)))
        waking = new AbortController();
    }
  };
  // On Node.js 20, each `AbortSignal.any` would leak memory for as long as the signal exists.
  signal.addEventListener('abort', wake, { once: true });
  return { wake, ended: run() };
}

/** Returns the next wait in milliseconds. */
async function attempt(job: RepeatedJob, failures: FailureLog, signal: AbortSignal): Promise<number> {
  try {
    signal.throwIfAborted();
    const result = await job.step(signal);
    if (result !== 'skipped') failures.succeeded();
    return typeof result === 'number' ? result : job.everyMs;
  } catch (thrown) {
    const error = asAgentError(thrown);
    if (signal.aborted || (job.givesWay === true && error.code === 'CANCELLED')) return job.everyMs;
    const waitMs = job.retry === undefined ? job.everyMs : backoffMs(failures.count, job.retry);
    failures.failed(thrown);
    job.onFailure?.(error, waitMs);
    return waitMs;
  }
}
