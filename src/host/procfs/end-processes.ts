import type { Clock } from '../../base/time/clock.ts';
import { commandLineOf } from './open-files.ts';
import { processIds, sendSignal } from './process-identity.ts';

const POLL_MS = 20;

/**
 * Kills every process with a matching command line, and resolves when none remains. The agent uses
 * it to end processes that survived a crash of an earlier agent. A launcher already has the command
 * line of the program that it starts.
 */
export async function endProcesses(
  matches: (commandLine: readonly string[]) => boolean,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    const pids = await findProcesses(matches);
    if (pids.length === 0) return;
    for (const pid of pids) sendSignal(pid, 'SIGKILL');
    await clock.sleep(POLL_MS, signal);
  }
}

async function findProcesses(matches: (commandLine: readonly string[]) => boolean): Promise<number[]> {
  const pids: number[] = [];
  for (const pid of await processIds()) {
    if (pid !== process.pid && matches(await commandLineOf(pid))) pids.push(pid);
  }
  return pids;
}
