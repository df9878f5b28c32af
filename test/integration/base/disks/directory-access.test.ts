import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { isThreadBlocked, lookAt } from '../../../../src/base/disks/directory-access.ts';
import { hangingFile } from '../../../support/host/hanging-file.ts';
import { mountShare, WHY_NO_SHARE } from '../../../support/host/hanging-share.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

/** More than Node has threads for file system calls. */
const MANY = 12;

test('a directory that hangs blocks one thread, however often the agent looks at it', async () => {
  await using directory = await temporaryDirectory();
  const { path } = directory;
  const file = join(path, 'file');
  {
    await using _hanging = await hangingFile(file);
    const looks = Array.from({ length: MANY }, () => lookAt(path, () => readFile(file)));
    const outcomes = await Promise.allSettled(looks);

    expect(outcomes.map(({ status }) => status)).toEqual(Array(MANY).fill('rejected'));
    await expect(lookAt(path, () => readFile(file))).rejects.toMatchObject({
      code: 'DIRECTORY_UNRESPONSIVE',
      message: expect.stringContaining(path) as string,
    });
    expect(isThreadBlocked()).toBe(true);
    // Other directories still respond.
    expect((await lookAt('/', () => stat('/'))).isDirectory()).toBe(true);
  }

  await writeFile(file, 'back');
  await expect.poll(() => lookAt(path, () => readFile(file, 'utf8')).catch(() => '')).toBe('back');
  expect(isThreadBlocked()).toBe(false);
});

/** Longer than a look at a share may take. */
const SLOW_MS = 3300;

test('a local directory may be slower than a share', async () => {
  await using directory = await temporaryDirectory();
  expect(await lookAt(directory.path, () => sleep(SLOW_MS, 'answer'))).toBe('answer');
});

test.skipIf(WHY_NO_SHARE !== '')(
  `neither a busy event loop nor the wait for other looks counts against a share${WHY_NO_SHARE}`,
  async () => {
    await using scratch = await temporaryDirectory();
    await using share = await mountShare(scratch.path);
    const file = join(share.path, 'file');
    await writeFile(file, 'answer');
    const busy = lookAt(share.path, async () => {
      await stat('/');
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, SLOW_MS);
      for (let count = 0; count < MANY; count += 1) await stat('/');
      return 'answer';
    });
    const waiting = Array.from({ length: 200 }, () => lookAt(share.path, () => readFile(file, 'utf8')));

    expect(new Set(await Promise.all([busy, ...waiting]))).toEqual(new Set(['answer']));
  },
);
