import { mkdir, readdir, readFile, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { RemoteCalls } from '../../../../src/backup/stores/thread/remote-calls.ts';
import { fill, mountSmallDisk } from '../../../support/host/small-disk.ts';
import { MOUNTED } from '../../../support/stores/directory-store-fixture.ts';
import { filesIn } from '../../../support/stores/files-in-store.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundleRemoteThread } from '../../../support/thread-programs.ts';

const program = await bundleRemoteThread();
const { signal } = new AbortController();
const isRoot = process.getuid?.() === 0;
const COPY = { name: 'snapshots/a/data', text: 'copy' };

function callsFor(path: string): RemoteCalls {
  return new RemoteCalls(program, { directory: { path } });
}

/** Checks, lists and fetches. Returns the text of the copy. */
async function readEverything(calls: RemoteCalls): Promise<string> {
  await using directory = await temporaryDirectory();
  const to = join(directory.path, 'fetched');
  await calls.checkAccess(signal, { mayWrite: false });
  await filesIn(calls, 'snapshots/');
  await calls.downloadFile({ name: COPY.name, sizeBytes: COPY.text.length, to }, { signal });
  return await readFile(to, 'utf8');
}

test('a host that only reads creates nothing, not even for a moment', async () => {
  await using mounted = await temporaryDirectory(MOUNTED);
  const path = join(mounted.path, 'copies');
  const calls = callsFor(path);
  await expect(readEverything(calls)).rejects.toMatchObject({ code: 'REMOTE_FILE_UNKNOWN' });
  expect(await readdir(mounted.path)).toEqual([]);
  await calls.publishFiles({ texts: [COPY] }, { signal });
  await utimes(path, 0, 0);
  expect(await readEverything(calls)).toBe(COPY.text);
  expect((await stat(path)).mtimeMs).toBe(0);
});

test('the check removes what a killed one left, and not the files of one that runs', async () => {
  await using mounted = await temporaryDirectory(MOUNTED);
  const [killed, running] = ['.probe-1.partial', '.probe-2.partial'];
  for (const name of [killed, running]) {
    await mkdir(join(mounted.path, name));
    await writeFile(join(mounted.path, name, 'source'), 'x');
  }
  await utimes(join(mounted.path, killed), 0, 0);
  await callsFor(mounted.path).checkAccess(signal, { mayWrite: true });
  expect(await readdir(mounted.path)).toEqual([running]);
});

test.runIf(isRoot)('a full or read-only mount fails only for writers (only root can mount)', async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'mount');
  await mkdir(path);
  await using _disk = await mountSmallDisk(path, 16);
  const calls = callsFor(path);
  const expectWritersToFail = async (code: string): Promise<void> => {
    await expect(calls.checkAccess(signal, { mayWrite: true })).rejects.toMatchObject({ code });
    const texts = [{ ...COPY, name: 'snapshots/b/data' }];
    await expect(calls.publishFiles({ texts }, { signal })).rejects.toMatchObject({ code });
    expect((await readdir(path)).toSorted()).toEqual(['filler', 'snapshots']);
    expect(await readEverything(calls)).toBe(COPY.text);
  };
  await calls.publishFiles({ texts: [COPY] }, { signal });
  await fill(path);
  await expectWritersToFail('NO_SPACE');
  await execa('mount', ['-o', 'remount,ro', path]);
  await expectWritersToFail('FILE_SYSTEM_READ_ONLY');
});
