import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { DirectoryStore } from '../../../../../src/backup/stores/directory/directory-store.ts';
import { systemClock } from '../../../../../src/base/time/clock.ts';
import { MOUNTED } from '../../../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const { signal } = new AbortController();

test('a directory without a mounted file system is refused, and nothing is written', async () => {
  const path = '/lifeboat-test-without-mount/copies';
  const store = new DirectoryStore(path, systemClock);
  const refused = { code: 'REMOTE_NOT_MOUNTED', message: expect.stringContaining(path) as string };
  await expect(store.putIfAbsent('a', Buffer.from('x'), signal)).rejects.toMatchObject(refused);
  await expect(store.list('', signal)).rejects.toMatchObject(refused);
  expect(existsSync('/lifeboat-test-without-mount')).toBe(false);
});

test.skipIf(process.getuid?.() !== 0)(
  'a directory that systemd made writable for the agent is not a mounted file system (needs root)',
  async () => {
    await using directory = await temporaryDirectory('/var/tmp');
    await execa('mount', ['--bind', directory.path, directory.path]);
    try {
      const listing = new DirectoryStore(directory.path, systemClock).list('', signal);
      await expect(listing).rejects.toMatchObject({ code: 'REMOTE_NOT_MOUNTED' });
    } finally {
      await execa('umount', [directory.path]);
    }
  },
);

test.skipIf(process.getuid?.() !== 0)(
  'a directory that the unit of the agent cannot write to is named as read-only (needs root)',
  async () => {
    await using directory = await temporaryDirectory(MOUNTED);
    await execa('mount', ['-t', 'tmpfs', '-o', 'ro', 'lifeboat-read-only', directory.path]);
    try {
      const store = new DirectoryStore(join(directory.path, 'prod'), systemClock);
      const storing = store.putIfAbsent('snapshots/a/manifest.json', Buffer.from('x'), signal);
      await expect(storing).rejects.toMatchObject({ code: 'FILE_SYSTEM_READ_ONLY' });
    } finally {
      await execa('umount', [directory.path]);
    }
  },
);

test('a link that another user of the file server made does not lead the agent to other files', async () => {
  await using directory = await temporaryDirectory(MOUNTED);
  const [copies, secret] = [join(directory.path, 'copies'), join(directory.path, 'secret')];
  await mkdir(copies);
  await mkdir(secret);
  await writeFile(join(secret, 'key'), 'secret');
  await symlink(secret, join(copies, 'snapshots'));
  const store = new DirectoryStore(copies, systemClock);
  const forbidden = { code: 'PATH_FORBIDDEN' };
  await expect(store.putIfAbsent('snapshots/new', Buffer.from('x'), signal)).rejects.toMatchObject(forbidden);
  const reading = store.read('snapshots/key', { startByte: 0 }, signal)[Symbol.asyncIterator]();
  await expect(reading.next()).rejects.toMatchObject(forbidden);
  await expect(store.remove('snapshots/key', signal)).rejects.toMatchObject(forbidden);
  expect(await store.list('', signal)).toEqual([]);
  expect(await readdir(secret)).toEqual(['key']);
});

test('an unfinished copy whose bytes were lost in a power failure is corrected', async () => {
  await using directory = await temporaryDirectory(MOUNTED);
  const [file, copies] = [join(directory.path, 'file'), join(directory.path, 'copies')];
  await writeFile(file, Buffer.alloc(3_000_000, 'x'));
  await mkdir(copies);
  await writeFile(join(copies, '.data.partial'), Buffer.alloc(4_000_000));
  await new DirectoryStore(copies, systemClock).uploadFile('data', file, { signal });
  expect((await readFile(join(copies, 'data'))).equals(await readFile(file))).toBe(true);
  expect(await readdir(copies)).toEqual(['data']);
});
