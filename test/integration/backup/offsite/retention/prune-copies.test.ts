import { randomBytes } from 'node:crypto';
import { readFile, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { claimStore, requireOwnStore } from '../../../../../src/backup/offsite/owner/claim-store.ts';
import { markExpired } from '../../../../../src/backup/offsite/retention/mark-expired.ts';
import { pinCopy, unpinCopy } from '../../../../../src/backup/offsite/retention/pin-copy.ts';
import { pruneCopies, type Leftover } from '../../../../../src/backup/offsite/retention/prune-copies.ts';
import type { StoreContext } from '../../../../../src/backup/offsite/store/offsite-context.ts';
import { markBooted } from '../../../../../src/backup/offsite/stored-copies/booted-mark.ts';
import { listCopies, listLiveCopies } from '../../../../../src/backup/offsite/stored-copies/list-copies.ts';
import { systemClock } from '../../../../../src/base/time/clock.ts';
import { RUNS_ALL } from '../../../../support/all-cases.ts';
import { collectLog } from '../../../../support/control-agent.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';
import { silentLog } from '../../../../support/silent-log.ts';
import { startS3Front, type Habits } from '../../../../support/stores/s3-front.ts';
import { whyNoS3Server } from '../../../../support/stores/s3-server.ts';
import {
  ageFiles,
  idOf,
  KEEP_ONE,
  openCalls,
  openTestStore,
  storeCopy,
  storeFourCopies,
  type TestStore,
} from '../signed-copies.ts';

const { signal } = new AbortController();
const noServer = whyNoS3Server();
/** The stores differ only in what the contract tests compare. LIFEBOAT_ALL_CASES uses both. */
const KINDS = (['directory', 'S3'] as const).filter((kind) =>
  kind === 'S3' ? noServer === undefined : noServer !== undefined || RUNS_ALL,
);

async function mark(host: StoreContext): Promise<string[]> {
  return await markExpired(
    { ...host, log: silentLog },
    { keep: KEEP_ONE, listed: await listLiveCopies(host, signal) },
    signal,
  );
}

/** Returns the revisions that were removed. */
async function prune(host: StoreContext, dryRun = false): Promise<number[]> {
  const reported: number[] = [];
  const onRemoved = ({ revision }: { revision: number }): Promise<void> => {
    reported.push(revision);
    return Promise.resolve();
  };
  const pruned = await pruneCopies(host, { keep: KEEP_ONE, dryRun, onRemoved }, signal);
  const gone = pruned.filter(({ fate }) => fate !== 'kept').map(({ manifest }) => manifest.revision);
  if (!dryRun) expect(reported.toSorted()).toEqual(gone.toSorted());
  return gone;
}

async function revisionsIn(host: StoreContext): Promise<number[]> {
  const { copies, unusable } = await listCopies(host, signal);
  expect(unusable).toEqual([]);
  return copies.map(({ manifest }) => manifest.revision);
}

describe.each(KINDS)(`copies in a store (%s) ${noServer ?? ''}`, (kind) => {
  test('expired copies are marked, and removed a day later', async () => {
    await using store = await openTestStore(kind);
    const [h1, h2] = [store.openHost('h1'), store.openHost('h2')];
    await storeFourCopies(h1);
    expect(await prune(h2)).toEqual([]);
    expect(await mark(h2)).toEqual([idOf(3), idOf(1)]);
    expect(await mark(h1)).toEqual([]);
    await ageFiles(store, 23);
    expect(await prune(h2)).toEqual([]);
    await ageFiles(store, 25);
    expect(await prune(h2, true)).toEqual([3, 1]);
    expect(await revisionsIn(h1)).toEqual([4, 3, 2, 1]);
    expect(await prune(h2)).toEqual([3, 1]);
    expect(await revisionsIn(h1)).toEqual([4, 2]);
    expect(await readdir(join(store.files, 'snapshots'))).toEqual([idOf(2), idOf(4)]);
  });

  test('a copy that was booted after its upload stays, unless a stranger claims that', async () => {
    await using store = await openTestStore(kind);
    await using foreign = await openTestStore('directory');
    const h1 = store.openHost('h1');
    for (const revision of [1, 2, 3, 4, 5]) await storeCopy(h1, { revision });
    const { sha256 } = sampleManifest({});
    for (const id of [idOf(1), idOf(2)]) await markBooted(h1, { id, sha256 }, signal);
    await markBooted({ ...h1, identity: foreign.openHost('h1').identity }, { id: idOf(3), sha256 }, signal);
    await markBooted(h1, { id: idOf(4), sha256: '0'.repeat(64) }, signal);
    await mark(h1);
    await ageFiles(store, 25);
    await prune(h1);
    expect(await readdir(join(store.files, 'snapshots'))).toEqual([idOf(2), idOf(5)]);
  });

  test('a pin keeps a marked copy, and without the pin it stays for another day', async () => {
    await using store = await openTestStore(kind);
    const host = store.openHost('h1');
    await storeFourCopies(host);
    await mark(host);
    await ageFiles(store, 25);
    await pinCopy(host, { id: idOf(3), reason: 'before the upgrade' }, signal);
    expect(await prune(host)).toEqual([1]);
    await unpinCopy(host, idOf(3), signal);
    expect(await prune(host)).toEqual([]);
    expect(await mark(host)).toEqual([idOf(3)]);
    expect(await prune(host)).toEqual([]);
    await ageFiles(store, 25);
    expect(await prune(host)).toEqual([3]);
  });

  test('two pruners at once remove the same copies', async () => {
    await using store = await openTestStore(kind);
    const [h1, h2] = [store.openHost('h1'), store.openHost('h2')];
    await storeFourCopies(h1);
    await mark(h1);
    await ageFiles(store, 25);
    await Promise.all([
      pruneCopies(h1, { keep: KEEP_ONE, dryRun: false, onRemoved: () => Promise.resolve() }, signal),
      pruneCopies(h2, { keep: KEEP_ONE, dryRun: false, onRemoved: () => Promise.resolve() }, signal),
    ]);
    expect(await revisionsIn(h1)).toEqual([4, 2]);
  });

  test('a host with a wrong clock marks nothing', async () => {
    await using store = await openTestStore(kind);
    const host = store.openHost('h1');
    await storeFourCopies(host);
    const clock = { ...systemClock, now: () => systemClock.now() - 6 * 60_000 };
    const logged: string[] = [];
    const context = { ...host, clock, log: collectLog(logged) };
    expect(
      await markExpired(context, { keep: KEEP_ONE, listed: await listLiveCopies(host, signal) }, signal),
    ).toEqual([]);
    expect(logged).toEqual(['warn expired copies are not marked, because the clock of this host is wrong']);
  });

  test('copies of somebody without a key of a host neither count nor disappear', async () => {
    await using store = await openTestStore(kind);
    const host = store.openHost('h1');
    await storeFourCopies(host);
    const secretFile = join(store.files, '..', 'other-secret');
    await writeFile(secretFile, randomBytes(32).toString('hex'), { mode: 0o600 });
    await storeCopy(store.openHost('h1', { secretFile }), { revision: 9, grade: 'booted' });
    expect(await mark(host)).toEqual([idOf(3), idOf(1)]);
    await ageFiles(store, 25);
    expect(await prune(host)).toEqual([3, 1]);
    expect(await revisionsIn(host)).toEqual([9, 4, 2]);
  });

  test('the first hosts claim the store at the same time, and another cluster is refused', async () => {
    await using store = await openTestStore(kind);
    const claim = async (host: StoreContext): Promise<void> => {
      const listed = await listCopies(host, signal);
      await requireOwnStore(listed, host);
      await claimStore(host, listed, signal);
    };
    const [h1, h2] = [store.openHost('h1'), store.openHost('h2')];
    await Promise.all([claim(h1), claim(h2)]);
    await Promise.all([claim(h1), claim(h2)]);

    const secretFile = join(store.files, '..', 'other-secret');
    await writeFile(secretFile, randomBytes(32).toString('hex'), { mode: 0o600 });
    const other = store.openHost('h1', { secretFile });
    const refusal = {
      code: 'REMOTE_MISCONFIGURED',
      message: expect.stringContaining('belongs to the cluster with the hosts h1, h2') as string,
    };
    await expect(claim(other)).rejects.toMatchObject(refusal);

    // With a new secret, the marker is not valid any more, but a new copy shows that the cluster is the same.
    await storeCopy(other, { revision: 1 });
    await claim(other);
  });
});

describe.skipIf(noServer !== undefined)(`a server with incomplete lists ${noServer ?? ''}`, () => {
  const filesIn = async ({ files }: TestStore): Promise<string[]> =>
    (await readdir(files, { recursive: true })).toSorted();

  async function openBehindFront({ server, settings }: TestStore, habits: Habits) {
    const front = await startS3Front(server?.port ?? 0, habits);
    const s3 = 's3' in settings ? settings.s3 : { bucket: '' };
    return { ...front, store: openCalls({ s3: { ...s3, endpoint: front.endpoint } }) };
  }

  test('nothing is removed because a manifest, a pin or the mark of a test restore is not listed', async () => {
    await using store = await openTestStore('S3');
    const host = store.openHost('h1');
    await storeFourCopies(host);
    await mark(host);
    await pinCopy(host, { id: idOf(1), reason: 'before the upgrade' }, signal);
    await markBooted(host, { id: idOf(3), sha256: sampleManifest({}).sha256 }, signal);
    await ageFiles(store, 49);
    const before = await filesIn(store);
    const habits: Habits = {};
    await using front = await openBehindFront(store, habits);
    for (const name of [`${idOf(4)}/manifest.json`, `${idOf(1)}/pinned.json`, `${idOf(3)}/booted.json`]) {
      habits.unlisted = new RegExp(name);
      await expect(prune({ ...host, store: front.store })).rejects.toMatchObject({
        code: 'REMOTE_LIST_INCOMPLETE',
        message: expect.stringContaining(name) as string,
      });
    }
    expect(await filesIn(store)).toEqual(before);
  });

  test('with cut lists, prune removes the same, and reports each file that belongs to no copy', async () => {
    await using store = await openTestStore('S3');
    const host = store.openHost('h1');
    await storeFourCopies(host);
    await mark(host);
    const name = `snapshots/${idOf(4)}/${'0'.repeat(16)}.db.zst`;
    await writeFile(join(store.files, name), 'of an upload that another host won');
    await ageFiles(store, 49);
    await using front = await openBehindFront(store, { pageSize: 2 });
    const reported: Leftover[] = [];
    const onLeftover = (leftover: Leftover): void => void reported.push(leftover);
    for (const dryRun of [true, false]) {
      const request = { keep: KEEP_ONE, dryRun, onRemoved: () => Promise.resolve(), onLeftover };
      await pruneCopies({ ...host, store: front.store }, request, signal);
      expect((await filesIn(store)).includes(name)).toBe(dryRun);
    }
    expect(reported).toEqual(['removable', 'removed'].map((fate) => ({ name, kind: 'file', fate })));
    expect(await revisionsIn(host)).toEqual([4, 2]);
  });
});

describe.skipIf(noServer !== undefined)(`permissions for a bucket ${noServer ?? ''}`, () => {
  /** A bucket with two copies to remove, and a host with credentials that have these permissions. */
  async function openMarkedStore(statements: readonly object[]) {
    const store = await openTestStore('S3');
    const host = store.openHost('h1');
    await storeFourCopies(host);
    await mark(host);
    await ageFiles(store, 25);
    const credentialsFile = (await store.server?.addUser('somebody', statements)) ?? '';
    const s3 = 's3' in store.settings ? store.settings.s3 : { bucket: '' };
    const limited = { ...host, store: openCalls({ s3: { ...s3, credentialsFile } }) };
    return { store, host, limited, [Symbol.asyncDispose]: () => store[Symbol.asyncDispose]() };
  }

  async function documentedPolicy(index: number): Promise<readonly object[]> {
    const page = await readFile(new URL('../../../../../docs/offsite.md', import.meta.url), 'utf8');
    const policies = [...page.matchAll(/```json\n(.+?)```/gs)]
      .map(([, text = '']) => text)
      .filter((text) => text.includes('s3:ListBucket'));
    return (JSON.parse(policies[index] ?? '') as { Statement: readonly object[] }).Statement;
  }

  test('with the documented permissions, an agent can mark but not remove', async () => {
    await using store = await openMarkedStore(await documentedPolicy(0));
    await storeCopy(store.limited, { revision: 5 });
    expect(await mark(store.limited)).toEqual([idOf(4)]);
    await expect(prune(store.limited)).rejects.toMatchObject({
      code: 'REMOTE_REMOVAL_REFUSED',
      hint: expect.stringContaining('--credentials-file') as string,
    });
    expect(await revisionsIn(store.host)).toEqual([5, 4, 3, 2, 1]);
  });

  test('the documented permissions for prune are enough, and do not allow to change a copy', async () => {
    await using store = await openMarkedStore(await documentedPolicy(1));
    expect(await prune(store.limited)).toEqual([3, 1]);
    await expect(storeCopy(store.limited, { revision: 5 })).rejects.toMatchObject({ code: 'REMOTE_REFUSED' });
  });

  test('after a failure, the message names the copies that are gone', async () => {
    const bucket = 'arn:aws:s3:::etcd-backups';
    await using store = await openMarkedStore([
      { Effect: 'Allow', Action: ['s3:ListBucket', 's3:GetObject'], Resource: [bucket, `${bucket}/*`] },
      { Effect: 'Allow', Action: ['s3:DeleteObject'], Resource: [`${bucket}/prod/snapshots/${idOf(1)}/*`] },
    ]);
    await expect(prune(store.limited)).rejects.toThrow(`Removed before that: ${idOf(1)}`);
  });

  test('an interrupted removal leaves no incomplete copy, and the next one removes the rest', async () => {
    const bucket = 'arn:aws:s3:::etcd-backups';
    const read = {
      Effect: 'Allow',
      Action: ['s3:ListBucket', 's3:GetObject'],
      Resource: [bucket, `${bucket}/*`],
    };
    const remove = (name: string): object => ({
      Effect: 'Allow',
      Action: ['s3:DeleteObject'],
      Resource: [`${bucket}/prod/snapshots/*/${name}`],
    });
    await using first = await openMarkedStore([read, remove('*.db.zst')]);
    await expect(prune(first.limited)).rejects.toMatchObject({ code: 'REMOTE_REMOVAL_REFUSED' });
    expect(await revisionsIn(first.host)).toEqual([4, 3, 2, 1]);

    await using second = await openMarkedStore([read, remove('manifest.json')]);
    await expect(prune(second.limited)).rejects.toMatchObject({ code: 'REMOTE_REMOVAL_REFUSED' });
    expect(await revisionsIn(second.host)).toEqual([4, 3, 2]);
    await ageFiles(second.store, 49);
    expect(await prune(second.host)).toEqual([3]);
    expect(await readdir(join(second.store.files, 'snapshots'))).toEqual([idOf(2), idOf(4)]);
  });
});
