import { copyFile, readdir, readFile, rm, stat, truncate, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, afterAll, expect, test } from 'vitest';
import { saveStream } from '../../../../src/backup/take/save-stream.ts';
import { hashFile } from '../../../../src/base/encodings/hash-file.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { connectEtcd } from '../../../../src/etcd/client/client.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { flipByte } from '../../../support/etcd/damage.ts';
import { etcdctl, startEtcd } from '../../../support/etcd/etcd-process.ts';
import { openTestCatalog } from '../../../support/open-catalog.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const NEVER = new AbortController().signal;
const REVISION = 3;

/** One real snapshot with its trailer, and the same database without it. */
let originals: { path: string } & AsyncDisposable;
let streamed: string;
let copied: string;
/** The same state in other bytes. */
let defragmented: string;

beforeAll(async () => {
  originals = await temporaryDirectory();
  await using member = await startEtcd();
  const etcd = connectEtcd({ endpoint: member.endpoint, requestTimeoutMs: 5000 });
  await etcd.put({ key: 'a', value: '1' }, NEVER);
  await etcd.put({ key: 'b', value: '2' }, NEVER);
  streamed = join(originals.path, 'streamed.db');
  copied = join(originals.path, 'copied.db');
  const options = { stallMs: 20_000, clock: systemClock, signal: NEVER };
  const { sizeBytes } = await saveStream(etcd.snapshot(NEVER), streamed, options);
  await copyFile(streamed, copied);
  await truncate(copied, sizeBytes - 32);
  await etcdctl(member.endpoint, ['defrag']);
  defragmented = join(originals.path, 'defragmented.db');
  await saveStream(etcd.snapshot(NEVER), defragmented, options);
  etcd.close();
});

afterAll(async () => {
  await originals[Symbol.asyncDispose]();
});

test('an imported file with a trailer is verified by it', async () => {
  await using place = await openTestCatalog();

  const manifest = await place.catalog.importFile(streamed, { reason: 'from the old cluster' }, NEVER);

  expect(manifest).toMatchObject({
    kind: 'imported',
    grade: 'hashed',
    hasTrailer: true,
    revision: REVISION,
    trigger: 'import',
    agent: 'host-a',
    note: 'from the old cluster',
  });
  expect(await readFile(place.catalog.pathOf(manifest.id))).toEqual(await readFile(streamed));
  expect(await place.catalog.get(manifest.id)).toEqual(manifest);
});

test('an imported file without a trailer is verified by its structure, and stays unverified', async () => {
  await using place = await openTestCatalog();

  const manifest = await place.catalog.importFile(copied, {}, NEVER);

  expect(manifest).toMatchObject({ grade: 'raw', hasTrailer: false, revision: REVISION });
  expect(manifest.verifications).toMatchObject([{ grade: 'raw', by: 'structure verified at import' }]);
  await expect(place.catalog.get('latest')).rejects.toMatchObject({ code: 'SNAPSHOT_UNKNOWN' });
});

test('an old file does not become the latest by being imported today', async () => {
  await using place = await openTestCatalog();
  const lastYear = join(place.scratch, 'old.db');
  await copyFile(streamed, lastYear);
  await utimes(lastYear, new Date('2025-01-02T03:04:05Z'), new Date('2025-01-02T03:04:05Z'));
  const recent = await place.catalog.importFile(defragmented, {}, NEVER);

  const old = await place.catalog.importFile(lastYear, {}, NEVER);

  expect(old.takenAt).toBe('2025-01-02T03:04:05.000Z');
  expect(old.id).toMatch(/^20250102T030405Z-/);
  expect((await place.catalog.list()).map(({ id }) => id)).toEqual([recent.id, old.id]);
  expect((await place.catalog.get('latest')).id).toBe(recent.id);
});

test('the same file is stored once, with its earliest date, unless the stored one is damaged', async () => {
  await using place = await openTestCatalog();
  const { catalog } = place;
  const lastYear = join(place.scratch, 'old.db');
  await copyFile(streamed, lastYear);
  await utimes(lastYear, new Date('2025-01-02T03:04:05Z'), new Date('2025-01-02T03:04:05Z'));
  const { id } = await catalog.importFile(streamed, {}, NEVER);

  for (const path of [lastYear, streamed])
    expect(await catalog.importFile(path, {}, NEVER)).toMatchObject({
      id,
      takenAt: '2025-01-02T03:04:05.000Z',
    });

  await copyFile(defragmented, catalog.pathOf(id));
  const again = await catalog.importFile(streamed, {}, NEVER);
  expect(again.id).not.toBe(id);
  expect((await catalog.get('latest')).id).toBe(again.id);
});

test('a file that is not sound is refused with the reason, and nothing is kept', async () => {
  await using place = await openTestCatalog();
  const broken = {
    SNAPSHOT_HASH_MISMATCH: join(place.scratch, 'flipped.db'),
    SNAPSHOT_TRUNCATED: join(place.scratch, 'cut.db'),
    SNAPSHOT_DAMAGED: join(place.scratch, 'short.db'),
    SNAPSHOT_NOT_A_DATABASE: join(place.scratch, 'text.db'),
    FILE_UNREADABLE: join(place.scratch, 'absent.db'),
  };
  await copyFile(streamed, broken.SNAPSHOT_HASH_MISMATCH);
  await flipByte(broken.SNAPSHOT_HASH_MISMATCH, 10_000);
  await copyFile(streamed, broken.SNAPSHOT_TRUNCATED);
  await truncate(broken.SNAPSHOT_TRUNCATED, 12_345);
  await copyFile(streamed, broken.SNAPSHOT_DAMAGED);
  await truncate(broken.SNAPSHOT_DAMAGED, 8192);
  await writeFile(broken.SNAPSHOT_NOT_A_DATABASE, 'x'.repeat(4096));

  for (const [code, path] of Object.entries(broken)) {
    await expect(place.catalog.importFile(path, {}, NEVER)).rejects.toMatchObject({ code });
  }

  expect(await place.catalog.list()).toEqual([]);
  expect((await readdir(place.catalog.directory)).sort()).toEqual(['incoming', 'lock']);
});

test('an import that is cancelled keeps nothing', async () => {
  await using place = await openTestCatalog();
  const abort = new AbortController();
  const onProgress = (): void => {
    abort.abort();
  };

  await expect(place.catalog.importFile(streamed, { onProgress }, abort.signal)).rejects.toThrow('abort');

  expect((await readdir(place.catalog.directory)).sort()).toEqual(['incoming', 'lock']);
});

test('a sound snapshot is verified again and says when', async () => {
  await using place = await openTestCatalog();
  const { id } = await place.catalog.importFile(streamed, {}, NEVER);
  const seen: number[] = [];

  const verified = await place.catalog.verify(id, NEVER, (bytes) => void seen.push(bytes));

  expect(verified.grade).toBe('hashed');
  expect(verified.verifications).toHaveLength(2);
  expect(seen.at(-1)).toBe(verified.sizeBytes);
  expect(await place.catalog.get(id)).toEqual(verified);
});

test.each([
  ['a byte that changed in the database', (path: string) => flipByte(path, 9000)],
  [
    'a byte that changed in the trailer',
    async (path: string) => {
      await flipByte(path, (await stat(path)).size - 1);
    },
  ],
  [
    'a byte that is missing',
    async (path: string) => {
      await truncate(path, (await stat(path)).size - 1);
    },
  ],
  ['a file that is gone', (path: string) => rm(path)],
])('%s makes the snapshot failed for good, and it is not offered', async (_what, damage) => {
  await using place = await openTestCatalog();
  const { catalog } = place;
  const { id } = await catalog.importFile(streamed, {}, NEVER);
  const sound = await readFile(catalog.pathOf(id));
  await damage(catalog.pathOf(id));

  await expect(catalog.verify(id, NEVER)).rejects.toMatchObject({ code: 'SNAPSHOT_HASH_MISMATCH' });

  expect(await catalog.get(id)).toMatchObject({ grade: 'failed' });
  await expect(catalog.get('latest')).rejects.toMatchObject({ code: 'SNAPSHOT_UNKNOWN' });
  await writeFile(catalog.pathOf(id), sound);
  expect(await catalog.verify(id, NEVER)).toMatchObject({ grade: 'failed' });
  expect(await catalog.recordVerification(id, { grade: 'booted', by: 'a test restore' })).toMatchObject({
    grade: 'booted',
  });
});

test('a snapshot is read in parts', async () => {
  await using place = await openTestCatalog();
  const { id } = await place.catalog.importFile(streamed, {}, NEVER);
  const parts: Buffer[] = [];
  await place.catalog.readFile(id, NEVER, (chunk) => {
    parts.push(chunk);
    return Promise.resolve();
  });
  expect(Buffer.concat(parts).equals(await readFile(streamed))).toBe(true);
});

test('the reader of a damaged snapshot gets an error, and it is known to be damaged afterwards', async () => {
  await using place = await openTestCatalog();
  const { id } = await place.catalog.importFile(streamed, {}, NEVER);
  await flipByte(place.catalog.pathOf(id), 9000);
  await expect(place.catalog.readFile(id, NEVER, () => Promise.resolve())).rejects.toMatchObject({
    code: 'SNAPSHOT_HASH_MISMATCH',
  });
  expect(await place.catalog.get(id)).toMatchObject({ grade: 'failed' });
});

test('the newest verified snapshot is removed only by force, and one in use not at all', async () => {
  await using place = await openTestCatalog();
  const { catalog } = place;
  const { id } = await catalog.importFile(streamed, {}, NEVER);
  const unverified = await catalog.importFile(copied, {}, NEVER);

  await catalog.remove(unverified.id, { force: false });
  await expect(catalog.remove(unverified.id, { force: true })).rejects.toMatchObject({
    code: 'SNAPSHOT_UNKNOWN',
  });
  await expect(catalog.remove(id, { force: false })).rejects.toMatchObject({
    code: 'SNAPSHOT_LAST_VERIFIED',
  });
  const reader = catalog.use(id);
  await expect(catalog.remove(id, { force: true })).rejects.toMatchObject({ code: 'SNAPSHOT_IN_USE' });
  reader[Symbol.dispose]();
  await catalog.remove(id, { force: true });

  expect(await catalog.list()).toEqual([]);
});

test('verifications that arrive at the same time are all kept', async () => {
  await using place = await openTestCatalog();
  const { id } = await place.catalog.importFile(streamed, {}, NEVER);

  await Promise.all(
    ['one', 'two', 'three', 'four'].map((by) =>
      place.catalog.recordVerification(id, { grade: 'hashed', by }),
    ),
  );

  const { verifications } = await place.catalog.get(id);
  expect(verifications.map(({ by }) => by)).toEqual(expect.arrayContaining(['one', 'two', 'three', 'four']));
});

test('retention leaves what is being read, and takes it the next time', async () => {
  await using place = await openTestCatalog({ keep: 1 });
  const { catalog } = place;
  const older = await adopted(place, '1');
  const newer = await adopted(place, '2');
  const reader = catalog.use(older.id);

  expect(await catalog.removeExpired()).toEqual([]);
  reader[Symbol.dispose]();
  expect(await catalog.removeExpired()).toEqual([older.id]);
  expect((await catalog.list()).map(({ id }) => id)).toEqual([newer.id]);
});

test('a file fetched from a peer keeps its ID, and a second fetch changes nothing', async () => {
  await using place = await openTestCatalog();
  const manifest = await adopted(place, '7');

  expect(await adopted(place, '7')).toEqual(manifest);

  expect(await place.catalog.list()).toEqual([manifest]);
  expect(await readdir(join(place.catalog.directory, 'incoming'))).toEqual([]);
});

test("a peer's sound copy replaces one that failed here", async () => {
  await using place = await openTestCatalog();
  const { catalog } = place;
  const { id } = await adopted(place, '7');
  await flipByte(catalog.pathOf(id), 100);
  await expect(catalog.verify(id, NEVER)).rejects.toMatchObject({ code: 'SNAPSHOT_HASH_MISMATCH' });

  await adopted(place, '7');

  expect(await catalog.verify(id, NEVER)).toMatchObject({ grade: 'hashed' });
});

test('what a peer announced otherwise, or calls failed itself, is not taken', async () => {
  await using place = await openTestCatalog();
  const manifest = await manifestOf('7');
  const path = place.catalog.incomingPath(manifest.id);
  await copyFile(streamed, path);

  await expect(
    place.catalog.adoptFile(
      { manifest: { ...manifest, sizeBytes: manifest.sizeBytes + 1 }, from: 'h2' },
      path,
      NEVER,
    ),
  ).rejects.toMatchObject({ code: 'STORAGE_CORRUPTED' });
  await expect(
    place.catalog.adoptFile({ manifest: { ...manifest, grade: 'failed' }, from: 'h2' }, path, NEVER),
  ).rejects.toMatchObject({
    code: 'SNAPSHOT_DAMAGED',
  });
  await adopted(place, '7');
  await copyFile(streamed, path);
  await expect(
    place.catalog.adoptFile({ manifest: { ...manifest, sha256: 'cd'.repeat(32) }, from: 'h2' }, path, NEVER),
  ).rejects.toMatchObject({ code: 'STORAGE_TAKEN' });
});

test('a snapshot whose manifest is damaged is shown as such and can be removed', async () => {
  await using place = await openTestCatalog();
  const { catalog } = place;
  const { id } = await catalog.importFile(streamed, {}, NEVER);
  await writeFile(join(catalog.directory, id, 'manifest.json'), '{');

  expect(await catalog.list()).toEqual([]);
  expect(await catalog.unusable()).toMatchObject([
    { id, problem: expect.stringContaining('JSON') as string },
  ]);
  await expect(catalog.get(id)).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
  await catalog.remove(id, { force: false });
  expect(await catalog.unusable()).toEqual([]);
});

test.each([
  ['is missing', rm],
  ['has 0 bytes', truncate],
])('a snapshot whose file %s is not offered, and a new copy replaces it', async (problem, damage) => {
  await using place = await openTestCatalog();
  const { catalog } = place;
  const { id } = await adopted(place, '7');
  await damage(catalog.pathOf(id));
  expect(await catalog.summary()).toMatchObject({ count: 0, newestVerified: undefined });
  const found = await catalog.unusable();
  expect(found).toMatchObject([{ id, problem: expect.stringContaining(problem) as string }]);
  await adopted(place, '7');
  expect(await catalog.list()).toMatchObject([{ id, grade: 'hashed' }]);
  expect(await readFile(catalog.pathOf(id))).toEqual(await readFile(streamed));
});

async function manifestOf(digit: string): Promise<SnapshotManifest> {
  const { sha256, sizeBytes } = await hashFile(streamed, NEVER);
  return sampleManifest({
    id: `2026112${digit}T143000Z-host-b-r${String(REVISION)}-0a1b2c`,
    takenAt: `2026-11-2${digit}T14:30:00.000Z`,
    agent: 'host-b',
    revision: REVISION,
    sha256,
    sizeBytes,
  });
}

async function adopted(
  place: Awaited<ReturnType<typeof openTestCatalog>>,
  digit: string,
): Promise<SnapshotManifest> {
  const manifest = await manifestOf(digit);
  const path = place.catalog.incomingPath(manifest.id);
  await copyFile(streamed, path);
  return await place.catalog.adoptFile({ manifest, from: 'h2' }, path, NEVER);
}
