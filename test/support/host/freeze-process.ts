import { readdir, readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Stops a process with SIGSTOP and waits until all its threads are stopped. The kernel stops them
 * one by one, so a thread could still respond to a request after the signal.
 */
export async function freeze(pid: number): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  while ((await threadStates(pid)).some((state) => state !== 'T')) await sleep(2);
}

/**
 * Returns the state letter of each thread. In proc(5), it follows the name, which is in
 * parentheses.
 */
async function threadStates(pid: number): Promise<(string | undefined)[]> {
  const threads = await readdir(`/proc/${pid}/task`);
  const stats = await Promise.all(
    threads.map((thread) => readFile(`/proc/${pid}/task/${thread}/stat`, 'utf8')),
  );
  return stats.map((stat) => /^.*\) (\S)/s.exec(stat)?.[1]);
}
