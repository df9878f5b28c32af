import { constants, setPriority } from 'node:os';
import { isMainThread } from 'node:worker_threads';

/**
 * Gives the calling worker thread the lowest priority, for the rest of its life. On Linux, the other
 * threads and the child processes of the agent keep theirs. Does nothing in the main thread.
 *
 * Asynchronous calls of `node:fs`, `node:zlib` and `node:crypto` run in libuv's threads, which all jobs
 * share. So the job must use blocking calls for its data.
 *
 * Load packages first: on a busy host, the thread gets about 1 % of a core afterwards.
 */
export function takeLowestPriority(): void {
  if (isMainThread) return;
  try {
    setPriority(0, constants.priority.PRIORITY_LOW);
  } catch {
    // A sandbox can forbid this. The job also works with its present priority.
  }
}
