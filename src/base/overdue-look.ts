import { readFileSync } from 'node:fs';
import { access } from 'node:fs/promises';
import { setTimeout as timeout } from 'node:timers/promises';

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
export async function untilOverdue(directory: string, signal: AbortSignal): Promise<number> {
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
