import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { SnapshotDirectory } from '../../../../../src/backup/catalog/storage/snapshot-directory.ts';
import { systemClock } from '../../../../../src/base/time/clock.ts';
import type { SnapshotManifest } from '../../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

test('a draft is listed only after publish, with its file and manifest', async () => {
  await using place = await openEmpty();
  const { snapshots } = place;
  const manifest = sampleManifest({ sizeBytes: 8 });
  const draft = await snapshots.createDraft();
  await writeFile(draft.path, 'database');

  expect(await snapshots.list()).toEqual([]);
  await draft.publish(manifest);

  expect(await snapshots.list()).toEqual([{ state: 'readable', id: manifest.id, manifest }]);
  expect(await snapshots.read(manifest.id)).toEqual({ state: 'readable', id: manifest.id, manifest });
  expect(await readFile(snapshots.pathOf(manifest.id), 'utf8')).toBe('database');
});

test('discard removes a draft, but not a published snapshot', async () => {
  await using place = await openEmpty();
  const { snapshots } = place;
  const dropped = await snapshots.createDraft();
  await writeFile(dropped.path, 'half');

  await dropped.discard();
  expect(await snapshots.list()).toEqual([]);
  await expect(readFile(dropped.path)).rejects.toThrow('ENOENT');

  const kept = await snapshots.createDraft();
  await writeFile(kept.path, 'whole');
  await kept.publish(sampleManifest());
  await kept.discard();
  expect(await snapshots.list()).toHaveLength(1);
});

test('several drafts can be written at the same time', async () => {
  await using place = await openEmpty();
  const { snapshots } = place;
  await Promise.all(
    ['1', '2', '3'].map((digit) => store(snapshots, sampleManifest({ id: idOf(digit) }), digit)),
  );

  expect((await snapshots.list()).map(({ id }) => id).sort()).toEqual(['1', '2', '3'].map(idOf));
  expect(await readFile(snapshots.pathOf(idOf('2')), 'utf8')).toBe('2');
});

test('publish refuses an ID that is already stored, and keeps the stored file', async () => {
  await using place = await openEmpty();
  const { snapshots } = place;
  const manifest = sampleManifest();
  await store(snapshots, manifest, 'first');
  const second = await snapshots.createDraft();
  await writeFile(second.path, 'second');

  await expect(second.publish(manifest)).rejects.toMatchObject({ code: 'STORAGE_TAKEN' });
  await second.discard();

  expect(await readFile(snapshots.pathOf(manifest.id), 'utf8')).toBe('first');
  expect(await snapshots.list()).toHaveLength(1);
});

test('a complete download is moved into a draft', async () => {
  await using place = await openEmpty();
  const { snapshots } = place;
  const manifest = sampleManifest();
  const arrived = snapshots.incomingPath(manifest.id);
  await writeFile(arrived, 'from a peer');
  expect(await snapshots.list()).toEqual([]);

  const draft = await snapshots.createDraft();
  await draft.moveIn(arrived);
  await draft.publish(manifest);

  expect(await readFile(snapshots.pathOf(manifest.id), 'utf8')).toBe('from a peer');
  await expect(readFile(arrived)).rejects.toThrow('ENOENT');
});

test('replaceManifest replaces the manifest of a stored snapshot, and refuses others', async () => {
  await using place = await openEmpty();
  const { snapshots } = place;
  const manifest = sampleManifest();
  await expect(snapshots.replaceManifest(manifest)).rejects.toMatchObject({ code: 'STORAGE_ABSENT' });
  await store(snapshots, manifest, 'bytes');

  await snapshots.replaceManifest({ ...manifest, grade: 'booted' });

  expect(await snapshots.read(manifest.id)).toMatchObject({ manifest: { grade: 'booted' } });
});

test('remove removes a snapshot, and accepts a missing one', async () => {
  await using place = await openEmpty();
  const { snapshots } = place;
  const { id } = sampleManifest();
  await store(snapshots, sampleManifest(), 'bytes');

  await snapshots.remove(id);
  await snapshots.remove(id);

  expect(await snapshots.list()).toEqual([]);
  expect(await snapshots.read(id)).toBeUndefined();
  await expect(readFile(snapshots.pathOf(id))).rejects.toThrow('ENOENT');
});

test.each(['../outside', 'incoming', '', '.', 'x'.repeat(5000)])(
  '%.20j is refused as a snapshot ID',
  async (word) => {
    await using place = await openEmpty();
    const { snapshots } = place;

    expect(() => snapshots.pathOf(word)).toThrow(/no snapshot/);
    expect(() => snapshots.incomingPath(word)).toThrow(/no snapshot/);
    expect(await snapshots.read(word)).toBeUndefined();
  },
);

async function store(
  snapshots: SnapshotDirectory,
  manifest: SnapshotManifest,
  content: string,
): Promise<void> {
  const draft = await snapshots.createDraft();
  await writeFile(draft.path, content);
  await draft.publish(manifest);
}

function idOf(digit: string): string {
  return `20261123T143000Z-host-a-r${digit}-00000${digit}`;
}

async function openEmpty(): Promise<{ snapshots: SnapshotDirectory } & AsyncDisposable> {
  const directory = await temporaryDirectory();
  const snapshots = await SnapshotDirectory.open(join(directory.path, 'snapshots'), { clock: systemClock });
  return {
    snapshots,
    [Symbol.asyncDispose]: async () => {
      await snapshots.close();
      await directory[Symbol.asyncDispose]();
    },
  };
}
