import type { Worker } from 'node:worker_threads';

/** Longer than the pauses in a restore, also on a busy host. An idle thread holds about 12 MiB. */
const IDLE_MS = 10_000;

interface IdleThread {
  readonly worker: Worker;
  readonly timer: NodeJS.Timeout;
}

/** At most one for each thread program. */
const idleThreads = new WeakMap<object, IdleThread>();

/** Returns the thread that waits for a job of this program. The caller then owns it. */
export function takeIdleThread(program: object): Worker | undefined {
  const idle = idleThreads.get(program);
  if (idle === undefined) return undefined;
  idleThreads.delete(program);
  clearTimeout(idle.timer);
  // A thread that has ended has no ID.
  if (idle.worker.threadId < 0) return undefined;
  idle.worker.ref();
  return idle.worker;
}

/**
 * Lets a thread wait a moment for the next job, because a start takes far longer than reading a few
 * pages. It does not keep the process alive.
 *
 * @returns False if another thread already waits. The caller must then end this one.
 */
export function keepIdleThread(program: object, worker: Worker): boolean {
  if (idleThreads.has(program)) return false;
  const timer = setTimeout(() => {
    idleThreads.delete(program);
    worker.terminate().catch(() => undefined);
  }, IDLE_MS).unref();
  worker.unref();
  idleThreads.set(program, { worker, timer });
  return true;
}
