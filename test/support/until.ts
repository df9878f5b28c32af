import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Repeats a check until it returns `true`. After `withinMs`, throws with the last error of the
 * check.
 */
export async function until(what: string, check: () => Promise<boolean>, withinMs = 60_000): Promise<void> {
  const deadline = performance.now() + withinMs;
  let cause: unknown;
  while (performance.now() < deadline) {
    try {
      if (await check()) return;
      cause = undefined;
    } catch (error) {
      cause = error;
    }
    await sleep(50);
  }
  throw new Error(`timed out after ${withinMs / 1000} s, expected: ${what}`, { cause });
}
