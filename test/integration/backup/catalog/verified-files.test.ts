import { copyFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Catalog } from '../../../../src/backup/catalog/catalog.ts';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { unpackFixture } from '../../../support/etcd/damage.ts';
import { openTestCatalog } from '../../../support/open-catalog.ts';

const { signal } = new AbortController();
const MINUTE_MS = 60_000;

async function isRecent(catalog: Catalog, manifest: SnapshotManifest): Promise<boolean> {
  return (await catalog.verifiedFiles.findRecent(manifest)) !== undefined;
}

async function verifiedSnapshot() {
  const time = { nowMs: systemClock.now() };
  const place = await openTestCatalog({ clock: { ...systemClock, now: () => time.nowMs } });
  const { catalog, scratch } = place;
  await unpackFixture('copied', join(scratch, 'file.db'));
  const manifest = await catalog.importFile(join(scratch, 'file.db'), {}, signal);
  expect(await isRecent(catalog, manifest)).toBe(true);
  return { ...place, time, manifest, path: catalog.pathOf(manifest.id) };
}

test.each([
  [59, true],
  [60, false],
  [-1, false],
])('%i minutes after a verification, it counts: %s', async (minutes, counts) => {
  await using place = await verifiedSnapshot();
  place.time.nowMs += minutes * MINUTE_MS;
  expect(await isRecent(place.catalog, place.manifest)).toBe(counts);
});

test('a new verification counts for another hour', async () => {
  await using place = await verifiedSnapshot();
  place.time.nowMs += 90 * MINUTE_MS;
  await place.catalog.verify(place.manifest.id, signal);
  expect(await isRecent(place.catalog, place.manifest)).toBe(true);
});

test('a verification does not count for another hash', async () => {
  await using place = await verifiedSnapshot();
  expect(await isRecent(place.catalog, { ...place.manifest, sha256: '0'.repeat(64) })).toBe(false);
});

test.each<[string, (path: string) => Promise<void>]>([
  ['the file is written', (path) => writeFile(path, 'x', { flag: 'r+' })],
  [
    'the file is replaced',
    async (path) => {
      await copyFile(path, `${path}.new`);
      await rename(`${path}.new`, path);
    },
  ],
  ['the file is removed', (path) => rm(path)],
])('a verification does not count after %s', async (_, change) => {
  await using place = await verifiedSnapshot();
  await change(place.path);
  expect(await isRecent(place.catalog, place.manifest)).toBe(false);
});

test('a verification does not count after another one has failed', async () => {
  await using place = await verifiedSnapshot();
  await place.catalog.markFailed(
    place.manifest.id,
    new AgentError('SNAPSHOT_HASH_MISMATCH', 'a bit changed'),
  );
  expect(await isRecent(place.catalog, place.manifest)).toBe(false);
});
