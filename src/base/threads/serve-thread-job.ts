import { setPriority } from 'node:os';
import { parentPort, workerData } from 'node:worker_threads';
import type { OnBytes } from '../encodings/hash-file.ts';
import { limitGarbage } from '../tasks/limit-garbage.ts';
import { packError } from './packed-error.ts';
import type { ThreadJob, ThreadMessage } from './run-in-thread.ts';

/**
 * Runs a job with the parameters from `runInThread`. Can block, because the thread has one job at a
 * time.
 */
export type RunJob = (params: never, onBytes: OnBytes) => unknown;

type Jobs = Readonly<Record<string, RunJob>>;

/** About a tenth of the default CPU weight, so that a verification does not slow down etcd. */
const NICENESS = 10;
/** Interval between progress messages. */
const REPORT_INTERVAL_BYTES = 8 << 20;

/**
 * Runs the job of a thread that `runInThread` started, and sends the result. After an urgent job,
 * waits for another one.
 *
 * @param loadOthers - Loads more jobs. Called only if the job is not in `jobs`, because their
 *   packages load slowly.
 */
export function serveThreadJob(jobs: Jobs, loadOthers?: () => Promise<Jobs>): void {
  const serve = (job: ThreadJob): void => {
    if (job.isUrgent === true) parentPort?.once('message', serve);
    else if (job.keepsPriority !== true) lowerPriority();
    doJob(job, jobs, loadOthers).then(
      (result) => {
        send({ type: 'result', result });
        if (job.isUrgent === true) limitGarbage();
      },
      (error: unknown) => {
        send({ type: 'error', error: packError(error) });
      },
    );
  };
  serve(workerData as ThreadJob);
}

async function doJob(
  { job, params }: ThreadJob,
  jobs: Jobs,
  loadOthers?: () => Promise<Jobs>,
): Promise<unknown> {
  const run = jobs[job] ?? (await loadOthers?.())?.[job];
  if (run === undefined) throw new Error(`unknown job ${job}`);
  return await run(params as never, reporter());
}

/** On Linux, id 0 means only the calling thread. The other threads and child processes keep their priority. */
function lowerPriority(): void {
  try {
    setPriority(0, NICENESS);
  } catch {
    // A sandbox can forbid this. The job also works with the default priority.
  }
}

function reporter(): OnBytes {
  let reportedBytes = 0;
  return (bytes) => {
    if (bytes - reportedBytes < REPORT_INTERVAL_BYTES) return;
    reportedBytes = bytes;
    send({ type: 'bytes', bytes });
  };
}

function send(message: ThreadMessage): void {
  parentPort?.postMessage(message);
}
