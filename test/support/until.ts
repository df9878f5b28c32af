import { setTimeout as sleep } from 'node:timers/promises';

/** The pauses grow, because most checks start a program or cost an agent 10 ms of CPU time. */
const FIRST_PAUSE_MS = 50;
const LONGEST_PAUSE_MS = 300;

/**
 * Repeats a check until it returns `true`. After `withinMs`, throws with the last error of the
 * check.
 */
export async function until(what: string, check: () => Promise<boolean>, withinMs = 60_000): Promise<void> {
  const deadline = performance.now() + withinMs;
  let cause: unknown;
  let pauseMs = FIRST_PAUSE_MS;
  while (performance.now() < deadline) {
    try {
      if (await check()) return;
      cause = undefined;
    } catch (error) {
      cause = error;
    }
    await sleep(pauseMs);
    pauseMs = Math.min(pauseMs * 1.2, LONGEST_PAUSE_MS);
  }
  throw new Error(`timed out after ${withinMs / 1000} s, expected: ${what}`, { cause });
}
