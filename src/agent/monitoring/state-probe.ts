import { join } from 'node:path';
import { writeTextDurably } from '../../base/files/durable-file.ts';
import type { Clock } from '../../base/time/clock.ts';
import { memoize } from '../../base/time/memoize.ts';
import { withinTime } from '../../base/time/within-time.ts';

const CACHE_MS = 5000;
const TIMEOUT_MS = 5000;

/**
 * Checks that the agent can write its journal, by replacing a small file in the state directory. Caches the result for a
 * few seconds.
 *
 * @returns A function that rejects with the file system's error, or with `TIMED_OUT` if the disk hangs.
 */
export function openStateProbe(stateDir: string, clock: Clock): () => Promise<void> {
  const path = join(stateDir, 'writable');
  const write = memoize(() => writeTextDurably(path, 'The agent could write here.\n'), {
    clock,
    cacheMs: () => CACHE_MS,
  });
  return async () => {
    await withinTime(write(), { clock, timeoutMs: TIMEOUT_MS, what: `a write to ${path}` });
  };
}
