import { readFileSync } from 'node:fs';
import { access, mkdir, rmdir } from 'node:fs/promises';
import { setTimeout as timeout } from 'node:timers/promises';
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { AgentError, asAgentError } from '../errors/agent-error.ts';
import { OneAtATime } from '../tasks/one-at-a-time.ts';

/** Long enough to remove or sync a large file on a busy disk. */
const PAUSE_MS = 30_000;

/** All directories that this process has looked at. The threads belong to the process, and so does this list. */
const directories = new Map<string, DirectoryAccess>();
let blockedThreads = 0;

/**
 * Runs file system calls on a directory that can hang, for example because its file server is down.
 *
 * Nothing can cancel a blocked call, and Node has only a few threads for the calls of the whole
 * process. So at most one look at each directory runs at a time, and no look starts while an earlier
 * one hangs.
 *
 * @param directory - The same path for all looks at one directory.
 * @param look - Short work. Can continue after the time limit, so its end must not matter then.
 * @throws {AgentError} `DIRECTORY_UNRESPONSIVE` after the limit of `untilOverdue`, and immediately
 *   while an earlier look hangs. Also the errors of `look`.
 */
export async function lookAt<T>(directory: string, look: () => Promise<T>): Promise<T> {
  return await accessTo(directory).look(look);
}

interface ChangeOptions {
  readonly signal?: AbortSignal;
  /** After this time without progress, the directory must respond to a small change. */
  readonly pauseMs?: number;
}

/**
 * Runs work that changes files in a directory that can hang. The work can take any time as long as
 * the directory responds.
 *
 * @param change - Should call `onProgress` regularly. If the directory hangs, its signal is aborted,
 *   and it continues when the directory responds again. So it must remove its incomplete files. Until
 *   its end, the directory counts as hanging.
 * @throws {AgentError} `DIRECTORY_UNRESPONSIVE`, immediately if the directory hangs already. Also the
 *   errors of `change`.
 */
export async function changeIn<T>(
  directory: string,
  change: (signal: AbortSignal, onProgress: () => void) => Promise<T>,
  { signal, pauseMs = PAUSE_MS }: ChangeOptions = {},
): Promise<T> {
  return await accessTo(directory).change(change, signal ?? new AbortController().signal, pauseMs);
}

function accessTo(directory: string): DirectoryAccess {
  let access = directories.get(directory);
  if (access === undefined) directories.set(directory, (access = new DirectoryAccess(directory)));
  return access;
}

/** Counts a thread as blocked until the promise settles. */
export function countBlockedThread(ended: Promise<unknown>): void {
  blockedThreads += 1;
  const unblock = (): void => {
    blockedThreads -= 1;
  };
  ended.then(unblock, unblock);
}

/** Whether a thread of this process hangs in a file system call. `process.exit` would then wait for it. */
export function isThreadBlocked(): boolean {
  return blockedThreads > 0;
}

class DirectoryAccess {
  readonly #directory: string;
  readonly #looks = new OneAtATime();
  #hangingCalls = 0;
  /** The limit that the last hanging look has passed. */
  #limitMs = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async look<T>(look: () => Promise<T>): Promise<T> {
    this.#requireResponding();
    // The limit begins with the look itself, because a long queue says nothing about the directory.
    return await this.#looks.run(async () => {
      this.#requireResponding();
      const timer = new AbortController();
      const result = look();
      const late = untilOverdue(this.#directory, timer.signal).then((limitMs) => {
        this.#limitMs = limitMs;
        this.#markHanging(result);
        throw this.#unresponsive();
      });
      try {
        return await Promise.race([result, late]);
      } finally {
        // Without a reason, Node makes an exception with a stack trace for each look.
        timer.abort('ended');
      }
    });
  }

  async change<T>(
    change: (signal: AbortSignal, onProgress: () => void) => Promise<T>,
    signal: AbortSignal,
    pauseMs: number,
  ): Promise<T> {
    this.#requireResponding();
    const hanging = new AbortController();
    const hangs = new Promise<never>((_resolve, reject) => {
      hanging.signal.addEventListener('abort', () => {
        reject(asAgentError(hanging.signal.reason));
      });
    });
    const pauses = new PauseWatch(pauseMs, () => {
      this.look(() => makeSmallChange(this.#directory)).then(pauses.restart, (error: unknown) => {
        hanging.abort(error);
      });
    });
    // Cancelled work ends soon, unless the directory hangs.
    signal.addEventListener('abort', pauses.end, { once: true });
    const work = change(AbortSignal.any([signal, hanging.signal]), pauses.restart);
    try {
      return await Promise.race([work, hangs]);
    } finally {
      signal.removeEventListener('abort', pauses.end);
      pauses.stop();
      if (hanging.signal.aborted) this.#markHanging(work);
    }
  }

  /** Until the blocked call ends. */
  #markHanging(ended: Promise<unknown>): void {
    this.#hangingCalls += 1;
    const unmark = (): void => {
      this.#hangingCalls -= 1;
    };
    ended.then(unmark, unmark);
    countBlockedThread(ended);
  }

  #requireResponding(): void {
    if (this.#hangingCalls > 0) throw this.#unresponsive();
  }

  #unresponsive(): AgentError {
    return new AgentError(
      'DIRECTORY_UNRESPONSIVE',
      `${this.#directory} on ${hostname()} does not respond within ${this.#limitMs / 1000} s`,
      { details: { path: this.#directory } },
    );
  }
}

/** Calls `onPause` when work made no progress for some time. */
class PauseWatch {
  readonly #pauseMs: number;
  readonly #onPause: () => void;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(pauseMs: number, onPause: () => void) {
    this.#pauseMs = pauseMs;
    this.#onPause = onPause;
    this.restart();
  }

  /** Call this after each progress. */
  readonly restart = (): void => {
    clearTimeout(this.#timer);
    if (!this.#isStopped) this.#timer = setTimeout(this.#onPause, this.#pauseMs);
  };

  /** Ends the current pause now. */
  readonly end = (): void => {
    clearTimeout(this.#timer);
    this.#onPause();
  };

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }
}

/** Looks can succeed from a cache, also if the disk or the file server hangs. */
async function makeSmallChange(directory: string): Promise<void> {
  const path = join(directory, `${randomBytes(8).toString('hex')}.partial`);
  try {
    await mkdir(path);
    await rmdir(path);
  } catch {
    // An error is a response, too.
  }
}

const SHARE_LIMIT_MS = 3000;
/** A local disk can stall for seconds while another process syncs, and seldom hangs for ever. */
const LOCAL_LIMIT_MS = 10_000;
/** More calls than a look makes. They take a few milliseconds on an idle host. */
const REFERENCE_CALLS = 200;
/** These calls never end if all threads of Node are blocked. */
const REFERENCE_LIMIT_MS = 10_000;
const SHARE_TYPE = /^(nfs|cifs|smb|ceph|fuse|9p|afs|lustre|gpfs|virtiofs|autofs)/;

/**
 * Waits until a look at `directory` that begins now counts as hanging. Rejects if `signal` aborts.
 *
 * Time alone does not show that, because a look also waits for the CPU, the event loop and a
 * thread. So after the limit, the process must complete calls that wait only for these three.
 *
 * @returns The limit that has passed, in milliseconds.
 */
async function untilOverdue(directory: string, signal: AbortSignal): Promise<number> {
  await timeout(SHARE_LIMIT_MS, undefined, { signal });
  const limitMs = isOnShare(directory) ? SHARE_LIMIT_MS : LOCAL_LIMIT_MS;
  await timeout(limitMs - SHARE_LIMIT_MS, undefined, { signal });
  await Promise.race([makeReferenceCalls(signal), timeout(REFERENCE_LIMIT_MS, undefined, { signal })]);
  signal.throwIfAborted();
  return limitMs;
}

async function makeReferenceCalls(signal: AbortSignal): Promise<void> {
  for (let count = 0; count < REFERENCE_CALLS && !signal.aborted; count += 1)
    await access('/proc').catch(() => undefined);
}

/** Follows no links, because that can hang. A share behind a link only gets the longer limit. */
function isOnShare(directory: string): boolean {
  try {
    return readFileSync('/proc/self/mounts', 'utf8')
      .split('\n')
      .map((line) => line.split(' '))
      .some(([, path = '', type = '']) => SHARE_TYPE.test(type) && `${directory}/`.startsWith(`${path}/`));
  } catch {
    return false;
  }
}
