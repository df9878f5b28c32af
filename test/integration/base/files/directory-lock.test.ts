import { execa } from 'execa';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { lockDirectory } from '../../../../src/base/files/directory-lock.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

test('a directory belongs to one holder at a time, and a closed lock frees it', async () => {
  await using directory = await temporaryDirectory();
  const lock = await lockDirectory(directory.path);

  await expect(lockDirectory(directory.path)).rejects.toMatchObject({
    code: 'AGENT_ALREADY_RUNNING',
    details: { holder: String(process.pid) },
  });
  await lock.close();
  const again = await lockDirectory(directory.path);
  await again.close();
});

test('a killed holder leaves no lock behind', async () => {
  await using directory = await temporaryDirectory();
  const holder = execa('flock', [`${directory.path}/lock`, 'sleep', '60'], { reject: false, detached: true });
  await expect
    .poll(() =>
      lockDirectory(directory.path).then(
        (lock) => lock.close(),
        (error: unknown) => error,
      ),
    )
    .toMatchObject({ code: 'AGENT_ALREADY_RUNNING' });
  process.kill(-(holder.pid ?? 0), 'SIGKILL');
  await holder;

  const lock = await lockDirectory(directory.path);
  await lock.close();
});

test('holders see each other on a file system that does not share locks between hosts', async () => {
  await using directory = await temporaryDirectory();
  await using programs = await temporaryDirectory();
  // On such a file system, flock succeeds on every host.
  await writeFile(join(programs.path, 'flock'), '#!/bin/sh\n', { mode: 0o755 });
  vi.stubEnv('PATH', programs.path);
  onTestFinished(() => {
    vi.unstubAllEnvs();
  });
  const first = await lockDirectory(directory.path);
  expect(await first.otherHolders()).toEqual([]);
  const second = await lockDirectory(directory.path);
  const other = [`process ${process.pid}`];
  expect(await first.otherHolders()).toEqual(other);
  expect(await second.otherHolders()).toEqual(other);
  expect(await first.otherHolders()).toEqual(other);
  await second.close();
  await first.close();
  const third = await lockDirectory(directory.path);
  expect(await third.otherHolders()).toEqual([]);
  await third.close();
});
