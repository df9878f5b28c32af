import { setTimeout as timeout } from 'node:timers/promises';
import { Worker, type MessagePort } from 'node:worker_threads';
import { AgentError, messageOf } from '../agent-error.ts';
import { countBlockedThread } from '../directory-access.ts';
import { unpackError, type PackedError } from './packed-error.ts';
import type { OnBytes } from '../hash-file.ts';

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
 * Runs one job in a new thread, so that it does not block the event loop. The thread has ended when the promise settles,
 * unless it hangs in a file system call.
 *
 * @returns The result of the job, as a structured clone.
 * @throws The error of the job: an `AgentError` keeps its code, details and causes. `THREAD_DIED` if the thread ended without
 *   a result. Rejects with the reason of an aborted signal.
 */
export async function runInThread(
  { code, execArgv }: ThreadProgram,
  threadJob: ThreadJob,
  options: ThreadOptions,
): Promise<unknown> {
  options.signal.throwIfAborted();
  const worker = new Worker(code, {
    name: threadJob.job,
    eval: typeof code === 'string',
    workerData: threadJob,
    transferList: [...(options.ports ?? [])],
    resourceLimits: HEAP_LIMITS,
    ...(execArgv === undefined ? {} : { execArgv: [...execArgv] }),
  });
  try {
    return await resultOf(worker, threadJob.job, options);
  } finally {
    await terminate(worker);
  }
}

async function terminate(worker: Worker): Promise<void> {
  const timer = new AbortController();
  const ended = worker.terminate();
  const late = timeout(END_TIMEOUT_MS, undefined, { signal: timer.signal }).then(
    () => {
      countBlockedThread(ended);
    },
    () => undefined,
  );
  await Promise.race([ended, late]);
  timer.abort();
}

async function resultOf(worker: Worker, job: string, { signal, onBytes }: ThreadOptions): Promise<unknown> {
  let abort: (() => void) | undefined;
  try {
    return await new Promise<unknown>((resolve, reject) => {
      abort = () => {
        // The reason can be any value.
        // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors
        reject(signal.reason);
      };
      signal.addEventListener('abort', abort, { once: true });
      worker.on('message', (message: ThreadMessage) => {
        if (message.type === 'bytes') onBytes?.(message.bytes);
        else if (message.type === 'result') resolve(message.result);
        else reject(unpackError(message.error));
      });
      worker.once('error', (cause: unknown) => {
        reject(new AgentError('THREAD_DIED', `${job}: ${messageOf(cause)}`, { cause }));
      });
      worker.once('exit', (exitCode) => {
        reject(
          new AgentError(
            'THREAD_DIED',
            `the thread for ${job} ended without a result, exit status ${exitCode}`,
          ),
        );
      });
    });
  } finally {
    if (abort !== undefined) signal.removeEventListener('abort', abort);
  }
}
