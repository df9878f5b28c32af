import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isThreadBlocked, lookAt } from '../../../src/base/directory-access.ts';
import { hangingFile } from '../../support/host/hanging-file.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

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
