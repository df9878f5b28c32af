import { Worker, type MessagePort } from 'node:worker_threads';
import { countBlockedThread } from '../disks/directory-access.ts';
import type { OnBytes } from '../encodings/hash-file.ts';
import { AgentError, messageOf } from '../errors/agent-error.ts';
import { limitGarbage } from '../tasks/limit-garbage.ts';
import { systemClock } from '../time/clock.ts';
import { LATE, unlessLate } from '../time/within-time.ts';
import { keepIdleThread, takeIdleThread } from './idle-threads.ts';
import { unpackError, type PackedError } from './packed-error.ts';

/** The code that a thread runs. See `serveThreadJob`. */
export interface ThreadProgram {
  /** The file of an ES module, or the source text of a CommonJS module. An upgrade of the package cannot change the text. */
  readonly code: URL | string;
  /** Options of `node` for the thread. Default: the options of the process. */
  readonly execArgv?: readonly string[];
}

export interface ThreadJob {
  /** The name of a job in the thread program. */
  readonly job: string;
  /** Plain values. */
  readonly params: unknown;
  /** Keeps the priority of the process. Default: a lower priority, so that etcd does not wait for the job. */
  readonly keepsPriority?: boolean;
  /**
   * For a job that needs little memory, and that is short or has an operator waiting. Keeps the
   * priority, and the thread for the next job.
   */
  readonly isUrgent?: boolean;
}

export type ThreadMessage =
  | { readonly type: 'bytes'; readonly bytes: number }
  | { readonly type: 'result'; readonly result: unknown }
  | { readonly type: 'error'; readonly error: PackedError };

export interface ThreadOptions {
  readonly signal: AbortSignal;
  readonly onBytes?: OnBytes;
  /** Those in the parameters of the job. See `serveCalls`. */
  readonly ports?: readonly MessagePort[];
}

/** Limits of the JavaScript heap. Buffers are outside of it, so each job limits its own buffers. */
const HEAP_LIMITS = { maxOldGenerationSizeMb: 128, maxYoungGenerationSizeMb: 2 } as const;

/** A thread that reads from a dead file server does not end until the server responds. */
const END_TIMEOUT_MS = 5000;

/**
 * Runs one job in a thread, so that it does not block the event loop. The thread has ended when the
 * promise settles, unless it hangs in a file system call, or an urgent job has succeeded.
 *
 * @returns The result of the job, as a structured clone.
 * @throws The error of the job: an `AgentError` keeps its code, details and causes. `THREAD_DIED`
 *   if the thread ended without a result. Rejects with the reason of an aborted signal.
 */
export async function runInThread(
  program: ThreadProgram,
  threadJob: ThreadJob,
  options: ThreadOptions,
): Promise<unknown> {
  options.signal.throwIfAborted();
  const worker = startJob(program, threadJob, [...(options.ports ?? [])]);
  let isKept = false;
  try {
    const result = await resultOf(worker, threadJob.job, options);
    isKept = threadJob.isUrgent === true && keepIdleThread(program, worker);
    return result;
  } finally {
    if (!isKept) await terminate(worker);
  }
}

function startJob(program: ThreadProgram, threadJob: ThreadJob, transferList: MessagePort[]): Worker {
  const idle = takeIdleThread(program);
  if (idle !== undefined) {
    idle.postMessage(threadJob, transferList);
    return idle;
  }
  // The peak of the agent's memory is its own garbage plus a thread.
  limitGarbage();
  const { code, execArgv } = program;
  const worker = new Worker(code, {
    name: threadJob.job,
    eval: typeof code === 'string',
    workerData: threadJob,
    transferList,
    resourceLimits: HEAP_LIMITS,
    ...(execArgv === undefined ? {} : { execArgv: [...execArgv] }),
  });
  // Between two jobs, an error only ends the thread.
  return worker.on('error', () => undefined);
}

async function terminate(worker: Worker): Promise<void> {
  const ended = worker.terminate();
  if ((await unlessLate(ended, systemClock, END_TIMEOUT_MS)) === LATE) countBlockedThread(ended);
}

async function resultOf(worker: Worker, job: string, { signal, onBytes }: ThreadOptions): Promise<unknown> {
  let stopListening: (() => void) | undefined;
  try {
    return await new Promise<unknown>((resolve, reject) => {
      const onAbort = (): void => {
        // The reason can be any value.
        // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors
        reject(signal.reason);
      };
      const onMessage = (message: ThreadMessage): void => {
        if (message.type === 'bytes') onBytes?.(message.bytes);
        else if (message.type === 'result') resolve(message.result);
        else reject(unpackError(message.error));
      };
      const onError = (cause: unknown): void => {
        reject(new AgentError('THREAD_DIED', `${job}: ${messageOf(cause)}`, { cause }));
      };
      const onExit = (exitCode: number): void => {
        const message = `the thread for ${job} ended without a result, exit status ${exitCode}`;
        reject(new AgentError('THREAD_DIED', message));
      };
      signal.addEventListener('abort', onAbort, { once: true });
      worker.on('message', onMessage).on('error', onError).on('exit', onExit);
      stopListening = () => {
        signal.removeEventListener('abort', onAbort);
        worker.off('message', onMessage).off('error', onError).off('exit', onExit);
      };
    });
  } finally {
    stopListening?.();
  }
}
