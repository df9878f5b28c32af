import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { StartPermit } from '../../../../src/host/supervisor/start-permit.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

test('a permit exists only while the work runs, and its directory is created', async () => {
  await using directory = await temporaryDirectory();
  const runtimeDir = join(directory.path, 'run');
  const permit = new StartPermit(runtimeDir);
  expect(await permit.during(() => readdir(runtimeDir))).toEqual(['start-permit']);
  expect(await readdir(runtimeDir)).toEqual([]);

  await expect(permit.during(() => Promise.reject(new Error('failed')))).rejects.toThrow('failed');
  expect(await readdir(runtimeDir)).toEqual([]);
});

test('remove deletes the permit of a crashed agent, and ignores a missing one', async () => {
  await using directory = await temporaryDirectory();
  const permit = new StartPermit(directory.path);
  await writeFile(permit.path, '');
  await permit.remove();
  await permit.remove();
  expect(await readdir(directory.path)).toEqual([]);
});

test('a permit must be in memory, so that it does not survive a power cut', async () => {
  await using memory = await temporaryDirectory('/dev/shm');
  await new StartPermit(memory.path).requireInMemory();
  await new StartPermit(join(memory.path, 'not', 'created yet')).requireInMemory();
  // sysfs is neither tmpfs nor ramfs.
  await expect(new StartPermit('/sys').requireInMemory()).rejects.toMatchObject({
    code: 'HOLD_UNSUPPORTED',
    message: expect.stringContaining('/sys is on a disk') as unknown,
  });
});
