import { REQUIRED, type Job } from './jobs.ts';

/** Linux shares the CPU among sessions, and each service is one. Two labs would starve the other jobs. */
const MOST_LABS_OF_HOSTS = 1;

/**
 * Runs jobs in their order, as many at once as fit into the slots. After the failure of a required
 * stage, it only waits for the running ones.
 *
 * @param run - Returns whether the job passed. Must not reject.
 */
export async function runQueue(
  jobs: readonly Job[],
  slots: number,
  run: (job: Job) => Promise<boolean>,
): Promise<void> {
  const waiting = [...jobs];
  const running = new Map<Job, Promise<void>>();
  const start = async (job: Job): Promise<void> => {
    waiting.splice(waiting.indexOf(job), 1);
    if (!(await run(job)) && REQUIRED.includes(job.stage)) waiting.length = 0;
    running.delete(job);
  };
  while (waiting.length + running.size > 0) {
    const next = nextJob(waiting, [...running.keys()], slots);
    if (next === undefined) await Promise.race(running.values());
    else running.set(next, start(next));
  }
}

/** No job passes one that only waits for slots. A large one would otherwise run last, and alone. */
function nextJob(waiting: readonly Job[], running: readonly Job[], slots: number): Job | undefined {
  const left = new Set([...waiting, ...running].map(({ stage }) => stage));
  const hasAllLabs = running.filter(({ stage }) => stage === 'hosts').length >= MOST_LABS_OF_HOSTS;
  const next = waiting.find(
    ({ stage, after }) => !after.some((earlier) => left.has(earlier)) && !(stage === 'hosts' && hasAllLabs),
  );
  if (next === undefined || running.length === 0) return next;
  return [...running, next].reduce((sum, job) => sum + (job.slots ?? 1), 0) <= slots ? next : undefined;
}
