import { mkdir, readdir, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { SnapshotDirectory } from '../../../../src/backup/catalog/storage/snapshot-directory.ts';
import { systemClock, type Clock } from '../../../../src/base/time/clock.ts';
import { formatManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const ID = sampleManifest().id;
const OTHER = '20261123T150000Z-host-a-r43-0a1b2d';

async function place(directory: string, name: string, files: Record<string, string>): Promise<void> {
  await mkdir(join(directory, name), { recursive: true });
  for (const [file, text] of Object.entries(files)) await writeFile(join(directory, name, file), text);
}

test('opening removes leftovers of a crash', async () => {
  await using directory = await temporaryDirectory();
  const path = directory.path;
  await place(path, ID, { 'snapshot.db': 'sound', 'manifest.json': formatManifest(sampleManifest()) });
  await place(path, OTHER, { 'snapshot.db': 'no manifest yet' });
  await place(path, '0123456789abcdef.partial', { 'snapshot.db': 'half' });
  await place(path, `${OTHER}.00000000.removing`, { 'manifest.json': formatManifest(sampleManifest()) });

  const snapshots = await SnapshotDirectory.open(path, { clock: systemClock });

  expect((await snapshots.list()).map(({ id }) => id)).toEqual([ID]);
  expect((await readdir(path)).sort()).toEqual([ID, 'incoming', 'lock']);
  expect([...snapshots.removedLeftovers].sort()).toEqual(
    ['0123456789abcdef.partial', OTHER, `${OTHER}.00000000.removing`].sort(),
  );
  await snapshots.close();
});

test('opening removes an unfinished manifest and keeps the old one', async () => {
  await using directory = await temporaryDirectory();
  await place(directory.path, ID, {
    'snapshot.db': 'sound',
    'manifest.json': formatManifest(sampleManifest({ sizeBytes: 5 })),
    'manifest.json.partial': '{"version"',
  });

  const snapshots = await SnapshotDirectory.open(directory.path, { clock: systemClock });

  expect(await snapshots.list()).toMatchObject([{ state: 'readable', id: ID }]);
  expect((await readdir(join(directory.path, ID))).sort()).toEqual(['manifest.json', 'snapshot.db']);
  await snapshots.close();
});

test('list reports manifests that are damaged or belong to another snapshot', async () => {
  await using directory = await temporaryDirectory();
  await place(directory.path, ID, { 'snapshot.db': 'x', 'manifest.json': '{"version": 1}' });
  await place(directory.path, OTHER, {
    'snapshot.db': 'x',
    'manifest.json': formatManifest(sampleManifest()),
  });

  const snapshots = await SnapshotDirectory.open(directory.path, { clock: systemClock });
  const entries = await snapshots.list();

  expect(entries.map(({ state }) => state)).toEqual(['unreadable', 'unreadable']);
  expect(entries).toContainEqual({
    state: 'unreadable',
    id: OTHER,
    problem: `the manifest belongs to snapshot ${ID}`,
  });
  await snapshots.remove(OTHER);
  expect(await snapshots.list()).toHaveLength(1);
  await snapshots.close();
});

test('opening keeps an unfinished download for a day', async () => {
  await using directory = await temporaryDirectory();
  const now = Date.UTC(2026, 10, 23);
  const clock: Clock = { now: () => now, sleep: () => Promise.resolve() };
  const first = await SnapshotDirectory.open(directory.path, { clock });
  await writeFile(first.incomingPath(ID), 'young');
  await writeFile(first.incomingPath(OTHER), 'old');
  await utimes(first.incomingPath(ID), now / 1000, now / 1000 - 23 * 3600);
  await utimes(first.incomingPath(OTHER), now / 1000, now / 1000 - 25 * 3600);
  await first.close();

  const second = await SnapshotDirectory.open(directory.path, { clock });

  expect(await readdir(join(directory.path, 'incoming'))).toEqual([`${ID}.partial`]);
  await second.close();
});

test('files of other programs are neither listed nor removed', async () => {
  await using directory = await temporaryDirectory();
  await place(directory.path, 'lost+found', {});
  await writeFile(join(directory.path, 'README'), 'by the operator');

  const snapshots = await SnapshotDirectory.open(directory.path, { clock: systemClock });

  expect(await snapshots.list()).toEqual([]);
  expect(await readdir(directory.path)).toEqual(expect.arrayContaining(['README', 'lost+found']));
  await snapshots.close();
});

test('only the owner can read snapshots', async () => {
  await using directory = await temporaryDirectory();
  const snapshots = await SnapshotDirectory.open(join(directory.path, 'new'), { clock: systemClock });
  const draft = await snapshots.createDraft();
  await writeFile(draft.path, 'x', { mode: 0o600 });
  await draft.publish(sampleManifest());

  const modes = await Promise.all(
    ['', ID, `${ID}/snapshot.db`, `${ID}/manifest.json`].map(
      async (name) => (await stat(join(directory.path, 'new', name))).mode & 0o777,
    ),
  );

  expect(modes).toEqual([0o700, 0o700, 0o600, 0o600]);
  await snapshots.close();
});

test('a second process cannot open the directory, and keeps the drafts of the first', async () => {
  await using directory = await temporaryDirectory();
  const first = await SnapshotDirectory.open(directory.path, { clock: systemClock });
  const draft = await first.createDraft();

  await expect(SnapshotDirectory.open(directory.path, { clock: systemClock })).rejects.toMatchObject({
    code: 'AGENT_ALREADY_RUNNING',
  });

  await writeFile(draft.path, 'still there');
  await draft.publish(sampleManifest());
  expect(await first.list()).toHaveLength(1);
  await first.close();
});
