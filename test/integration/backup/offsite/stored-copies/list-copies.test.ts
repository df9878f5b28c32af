import { chmod, mkdir, readdir, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { markExpired } from '../../../../../src/backup/offsite/retention/mark-expired.ts';
import { pruneCopies } from '../../../../../src/backup/offsite/retention/prune-copies.ts';
import { dataNameOf, nameIn, recordNameOf } from '../../../../../src/backup/offsite/store/copy-names.ts';
import type { StoreContext } from '../../../../../src/backup/offsite/store/offsite-context.ts';
import {
  isUsable,
  listCopies,
  listCopiesForLatest,
  listCopyIds,
  listLiveCopies,
  type OffsiteCopies,
} from '../../../../../src/backup/offsite/stored-copies/list-copies.ts';
import { walkDirectory } from '../../../../../src/backup/stores/directory/directory-store.ts';
import { collect } from '../../../../../src/base/tasks/batches.ts';
import { systemClock } from '../../../../../src/base/time/clock.ts';
import type { CopyManifest } from '../../../../../src/formats/offsite/copy-manifest.ts';
import { signText } from '../../../../../src/mesh/agent-signature.ts';
import { asNobody } from '../../../../support/host/as-nobody.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';
import { silentLog } from '../../../../support/silent-log.ts';
import { startCountingFront } from '../../../../support/stores/counting-front.ts';
import { whyNoS3Server } from '../../../../support/stores/s3-server.ts';
import { copyAt, writeCopy } from '../../../../support/stores/write-copies.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';
import { idOf, KEEP_ONE, openCalls, openTestStore, storeCopy } from '../signed-copies.ts';

const { signal } = new AbortController();
const noServer = whyNoS3Server();
const HOUR_MS = 3_600_000;

/** Opens a bucket behind a front. A copy with a higher revision is a minute newer, and all are days old. */
async function openBucket() {
  const store = await openTestStore('S3');
  const front = await startCountingFront(store.server?.port ?? 0);
  const s3 = 's3' in store.settings ? store.settings.s3 : { bucket: '' };
  const host = { ...store.openHost('h1'), store: openCalls({ s3: { ...s3, endpoint: front.endpoint } }) };
  const firstMs = systemClock.now() - 200 * HOUR_MS;
  const add = async (revision: number, { isMarked = false, atMs = firstMs + revision * 60_000 } = {}) => {
    const manifest = copyAt(sampleManifest({ revision }), 'h1', atMs);
    await writeCopy(store.files, manifest, {
      sign: (text) => signText(text, host.identity),
      isMarked,
      recipients: ['age1key'],
    });
    return manifest;
  };
  const addFile = ({ id }: CopyManifest, file: string, text = '{}'): Promise<void> =>
    writeFile(join(store.files, nameIn(id, file)), text);
  /** Returns the files of copies that were read since the last call. */
  const takeReads = (): string[] =>
    front.requests.splice(0).flatMap((each) => /^GET .*?\/prod\/(snapshots\/[^?]+)/.exec(each)?.[1] ?? []);
  const close = async (): Promise<void> => {
    await front[Symbol.asyncDispose]();
    await store[Symbol.asyncDispose]();
  };
  return { files: store.files, front, host, add, addFile, takeReads, [Symbol.asyncDispose]: close };
}

function revisionsOf({ copies }: OffsiteCopies): number[] {
  return copies.map(({ manifest }) => manifest.revision);
}

/** Returns the fate or the reasons of each copy, by revision. */
async function prune(host: StoreContext): Promise<Record<number, string>> {
  const request = { keep: KEEP_ONE, dryRun: false, onRemoved: () => Promise.resolve() };
  const pruned = await pruneCopies(host, request, signal);
  return Object.fromEntries(
    pruned.map(({ manifest, fate, reasons }) => [manifest.revision, reasons[0] ?? fate]),
  );
}

describe.skipIf(noServer !== undefined)(`lists of a bucket ${noServer ?? ''}`, () => {
  test('the list for an upload reads each live file once, and only counts the marked copies', async () => {
    await using bucket = await openBucket();
    const { host, add, takeReads } = bucket;
    const [oldest, pinned] = [await add(1, { isMarked: true }), await add(2, { isMarked: true })];
    await bucket.addFile(pinned, 'pinned.json');
    await add(3);
    const first = await listLiveCopies(host, signal);
    expect(revisionsOf(first)).toEqual([3, 2]);
    expect(first.copies[0]?.upload).toMatchObject({ recipients: ['age1key'] });
    expect(first.markedCount).toBe(1);
    expect(first.oldestMarkAtMs).toBeCloseTo(Date.parse(oldest.takenAt), -4);
    expect(takeReads()).toHaveLength(5);

    const next = await add(4);
    expect(revisionsOf(await listLiveCopies(host, signal))).toEqual([4, 3, 2]);
    expect(bucket.front.requests).toHaveLength(4);
    expect(takeReads()).toEqual([nameIn(next.id, 'manifest.json'), recordNameOf(next)]);
    expect(await listCopyIds(host, signal)).toHaveLength(4);
    expect(takeReads()).toEqual([]);
  });

  test('a list can begin after a name', async () => {
    await using bucket = await openBucket();
    const [first, second] = [await bucket.add(1), await bucket.add(2)];
    const after = nameIn(first.id, 'manifest.json');
    const files = await bucket.host.store.inSession(signal, (session) =>
      collect(session.scan('snapshots/', after)),
    );
    expect(files.map(({ name }) => name)).toEqual([
      dataNameOf(second),
      recordNameOf(second),
      nameIn(second.id, 'manifest.json'),
    ]);
  });

  test('latest reads the marked copies only if they are newer than the best live one', async () => {
    await using bucket = await openBucket();
    const { host, add } = bucket;
    const oldest = await add(1, { isMarked: true });
    await add(2);
    await add(3, { isMarked: true });
    const newest = await add(4);
    expect(revisionsOf(await listCopiesForLatest(host, signal))).toEqual([4, 2]);
    await bucket.addFile(newest, 'manifest.json', 'x'.repeat(300_000));
    const listed = await listCopiesForLatest(host, signal);
    expect(revisionsOf(listed)).toEqual([3, 2]);
    expect(listed.unusable).toMatchObject([
      { id: newest.id, problem: expect.stringContaining('more than') as string },
    ]);
    expect(bucket.takeReads().filter((name) => name.includes(oldest.id))).toEqual([]);
  });

  test('unreadable manifests are rows, cost one request for each upload, and return when they are readable', async () => {
    await using bucket = await openBucket();
    const { host, front, takeReads } = bucket;
    for (const revision of [1, 2, 3, 4]) await bucket.add(revision);
    front.refusal = [/^GET .*(manifest|lifeboat)\.json/, 400, 'KMS.DisabledException'];
    const listed = await listLiveCopies(host, signal);
    expect(listed.unusable.map(({ problem }) => problem.includes('KMS.DisabledException'))).toEqual(
      Array(4).fill(true),
    );
    expect(listed.markerProblem).toContain('KMS.DisabledException');
    takeReads();
    expect((await listLiveCopies(host, signal)).unusable).toHaveLength(4);
    expect(takeReads()).toHaveLength(1);
    front.refusal = undefined;
    expect(revisionsOf(await listLiveCopies(host, signal))).toEqual([4, 3, 2, 1]);
  });

  test('a refusal for one manifest is a row, and one for all files is an error', async () => {
    await using bucket = await openBucket();
    const { host, front } = bucket;
    for (const revision of [1, 2, 3]) await bucket.add(revision);
    front.refusal = [/^GET .*-r2-.*manifest/, 403, 'AccessDenied'];
    expect(await listCopies(host, signal)).toMatchObject({
      copies: [{}, {}],
      unusable: [{ state: 'unreadable' }],
    });
    for (const [requests, code] of [
      [/^GET .*manifest/, 'AccessDenied'],
      [/^GET .*-r2-.*manifest/, 'ExpiredToken'],
    ] as const) {
      front.refusal = [requests, 403, code];
      await expect(listCopies(host, signal)).rejects.toThrow(code);
    }
  });

  test('a copy with an unreadable pin or mark of a test restore stays, and can be fetched', async () => {
    await using bucket = await openBucket();
    const { host, add, addFile } = bucket;
    await addFile(await add(1, { isMarked: true }), 'pinned.json');
    await addFile(await add(2, { isMarked: true }), 'booted.json');
    await add(3, { isMarked: true });
    await add(4);
    bucket.front.refusal = [/^GET .*-r(1-.*pinned|2-.*booted)/, 403, 'InvalidObjectState'];
    const listed = await listCopies(host, signal);
    expect(revisionsOf(listed)).toEqual([4, 3, 2, 1]);
    expect(listed.unusable.map(({ state }) => state)).toEqual(['unreadable-mark', 'unreadable-mark']);
    expect(await prune(host)).toEqual({
      1: 'pinned: unknown reason',
      2: 'booted.json cannot be read',
      3: 'removed',
      4: 'newest verified',
    });
    expect(await readdir(join(bucket.files, 'snapshots'))).toHaveLength(3);
  });

  test('an archived copy is a row and replaces no other one, until it is restored', async () => {
    await using bucket = await openBucket();
    const { host, front, add } = bucket;
    await add(1, { isMarked: true });
    const archived = await add(2);
    let restored = '';
    front.changeList = (xml, { headers }) =>
      xml.replaceAll(/<Contents>.*?<\/Contents>/gs, (object) => {
        const status = headers['x-amz-optional-object-attributes'] === 'RestoreStatus' ? restored : '';
        const archivedClass = `<StorageClass>GLACIER</StorageClass>${status}</Contents>`;
        if (!object.includes(dataNameOf(archived))) return object;
        return object.replace(/<StorageClass>.*?<\/StorageClass>/, '').replace('</Contents>', archivedClass);
      });
    const listed = await listCopiesForLatest(host, signal);
    expect(revisionsOf(listed)).toEqual([1]);
    expect(listed.unusable).toMatchObject([
      { state: 'archived', problem: expect.stringContaining('GLACIER') as string },
    ]);
    expect((await listCopies(host, signal, archived.id)).copies.map(isUsable)).toEqual([false]);
    expect(await prune(host)).toEqual({ 1: 'newest verified', 2: 'archived' });
    restored = '<RestoreStatus><RestoreExpiryDate>2099-01-01T00:00:00Z</RestoreExpiryDate></RestoreStatus>';
    expect(revisionsOf(await listLiveCopies(host, signal))).toEqual([2]);
  });

  test('a copy from the future is listed, is not usable, stays, and lets no other one expire', async () => {
    await using bucket = await openBucket();
    const { host, add } = bucket;
    await add(1);
    await add(9000, { atMs: systemClock.now() + 2 * HOUR_MS });
    const listed = await listLiveCopies(host, signal);
    expect(listed.copies.map(isUsable)).toEqual([false, true]);
    expect(await markExpired({ ...host, log: silentLog }, { keep: KEEP_ONE, listed }, signal)).toEqual([]);
    expect(await prune(host)).toEqual({ 1: 'newest verified', 9000: 'dated in the future' });
  });

  test('prune removes many copies with all their files, also if the server does not sort its list', async () => {
    await using bucket = await openBucket();
    for (let revision = 1; revision < 70; revision += 1) await bucket.add(revision, { isMarked: true });
    const newest = await bucket.add(70);
    const fileOf = (object: string): string => /([^/]+)<\/Key>/.exec(object)?.[1] ?? '';
    bucket.front.changeList = (xml) => {
      const objects = [...(xml.match(/<Contents>.*?<\/Contents>/gs) ?? [])];
      objects.sort((a, b) => fileOf(a).localeCompare(fileOf(b)));
      return xml.replaceAll(/<Contents>.*?<\/Contents>/gs, () => objects.pop() ?? '');
    };
    expect(Object.values(await prune(bucket.host))).toEqual([
      ...Array<string>(69).fill('removed'),
      'newest verified',
    ]);
    expect(await readdir(join(bucket.files, 'snapshots'))).toEqual([newest.id]);
  });
});

test.skipIf(process.getuid?.() !== 0)(
  'a directory of a copy that the agent may not open is one entry with its reason (needs root)',
  async () => {
    await using directory = await temporaryDirectory();
    const root = directory.path;
    await chmod(root, 0o755);
    for (const id of ['a', 'b', 'c']) {
      await mkdir(join(root, nameIn(id, '')), { recursive: true });
      await writeFile(join(root, nameIn(id, 'manifest.json')), '');
    }
    await chmod(join(root, nameIn('b', '')), 0);
    const walk = { root, prefix: 'snapshots/', after: nameIn('a', 'manifest.json'), signal };
    const files = await asNobody(() => collect(walkDirectory(walk)));
    expect(files).toMatchObject([
      { name: 'snapshots/b/', problem: expect.stringContaining('EACCES') as string },
      { name: 'snapshots/c/manifest.json' },
    ]);
  },
);

test('in a directory, a list changes nothing, and a manifest that is too large is a row', async () => {
  await using store = await openTestStore('directory');
  const host = store.openHost('h1');
  for (const revision of [1, 2]) await storeCopy(host, { revision });
  await writeFile(join(store.files, nameIn(idOf(2), 'manifest.json')), 'x'.repeat(300_000));
  const { mtimeMs } = await stat(store.files);
  expect(await listCopies(host, signal)).toMatchObject({ copies: [{}], unusable: [{ state: 'unreadable' }] });
  expect((await stat(store.files)).mtimeMs).toBe(mtimeMs);
});
