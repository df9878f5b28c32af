import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { hashSealed, sealFile } from '../../../../src/backup/sealing/sealed-file.ts';
import { RemoteCalls } from '../../../../src/backup/stores/thread/remote-calls.ts';
import type { ThreadOptions } from '../../../../src/base/threads/run-in-thread.ts';
import { createThrottle, setThrottle, type Throttle } from '../../../../src/base/threads/throttle.ts';
import { MOUNTED } from '../../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundleRemoteThread } from '../../../support/thread-programs.ts';

const remoteThread = await bundleRemoteThread();
const { signal } = new AbortController();

function countLowestThreads(): number {
  return readdirSync('/proc/self/task').filter((thread) => {
    try {
      const stat = readFileSync(`/proc/self/task/${thread}/stat`, 'utf8');
      return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[16] === '19';
    } catch {
      // The thread has ended.
      return false;
    }
  }).length;
}

/** Counts the threads with the lowest priority at the first progress. Until then, the throttle holds the job back. */
async function watch<T>(job: (throttle: Throttle, options: ThreadOptions) => Promise<T>) {
  const throttle = createThrottle(true);
  let lowest: number | undefined;
  const onBytes = (): void => {
    lowest ??= countLowestThreads();
    setThrottle(throttle, false);
  };
  return { result: await job(throttle, { signal, onBytes }), lowest };
}

test('only the threads that encrypt and send a copy have the lowest priority', async () => {
  await using directory = await temporaryDirectory(MOUNTED);
  const at = (name: string): string => join(directory.path, name);
  const bytes = Buffer.alloc(32 << 20);
  await writeFile(at('snapshot'), bytes);
  const content = { sizeBytes: bytes.length, sha256: createHash('sha256').update(bytes).digest('hex') };
  const store = new RemoteCalls(remoteThread, { directory: { path: at('copies') } });
  const before = getPriority();

  const sealing = await watch((throttle, options) =>
    sealFile(
      remoteThread,
      { from: at('snapshot'), to: at('sealed'), content, recipients: [], throttle },
      options,
    ),
  );
  const sending = await watch((throttle, options) =>
    store.publishFiles({ data: { name: 'data', path: at('snapshot'), throttle }, texts: [] }, options),
  );
  const sealed = sealing.result;
  const hash = await hashSealed(remoteThread, { path: at('sealed'), sizeBytes: sealed.sizeBytes }, signal);
  const download = await watch((_, options) =>
    store.downloadFile({ name: 'data', sizeBytes: bytes.length, to: at('fetched') }, options),
  );

  expect([sealing.lowest, sending.lowest, download.lowest, countLowestThreads()]).toEqual([1, 1, 0, 0]);
  expect([hash, getPriority()]).toEqual([sealed.sha256, before]);
});
