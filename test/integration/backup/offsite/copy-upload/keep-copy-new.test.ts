import { copyFile, mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { expect, onTestFinished, test } from 'vitest';
import type { Catalog } from '../../../../../src/backup/catalog/catalog.ts';
import { keepCopyNew, type CopyState } from '../../../../../src/backup/offsite/copy-upload/keep-copy-new.ts';
import { RemoteCalls } from '../../../../../src/backup/stores/thread/remote-calls.ts';
import { repeat } from '../../../../../src/base/tasks/repeat.ts';
import { systemClock } from '../../../../../src/base/time/clock.ts';
import type { SnapshotManifest } from '../../../../../src/formats/snapshot/snapshot-manifest.ts';
import { openTestCatalog } from '../../../../support/open-catalog.ts';
import { silentLog } from '../../../../support/silent-log.ts';
import { MOUNTED } from '../../../../support/stores/directory-store-fixture.ts';
import { openClaim } from '../../../../support/stores/offsite-host.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';
import { bundleRemoteThread } from '../../../../support/thread-programs.ts';
import { idOf, storeCopy } from '../signed-copies.ts';

const FIXTURES = new URL('../../../../fixtures/', import.meta.url).pathname;
const [FIRST, SECOND] = ['etcd-3.4.23', 'etcd-3.6.16'].map(
  (release) => `${FIXTURES}${release}/streamed.db.gz`,
);
const MINUTE_MS = 60_000;
const remoteThread = await bundleRemoteThread();
const { signal } = new AbortController();

/** Two hosts with one clock, and a mounted directory for copies. */
async function openHosts(agoMs = 0) {
  const mounted = await temporaryDirectory(MOUNTED);
  const [path, secretFile] = [join(mounted.path, 'copies'), join(mounted.path, 'secret')];
  await writeFile(secretFile, 'a secret that both hosts have', { mode: 0o600 });
  const opened = { h1: await openTestCatalog(), h2: await openTestCatalog() };
  onTestFinished(async () => {
    for (const each of [opened.h1, opened.h2, mounted]) await each[Symbol.asyncDispose]();
  });
  const time = { nowMs: systemClock.now() - agoMs };
  const since = { clock: { ...systemClock, now: () => time.nowMs } };
  const claims = { h1: await openClaim(since), h2: await openClaim(since) };

  /** Runs until the host waits for the first time, and returns how long it would wait. */
  const visit = async (self: 'h1' | 'h2', { directory = path, recipients = [] as string[] } = {}) => {
    const stop = new AbortController();
    const state: CopyState = {};
    let waitMs = 0;
    const clock = {
      now: () => time.nowMs,
      sleep: (ms: number) => {
        waitMs = ms;
        stop.abort();
        return Promise.resolve();
      },
    };
    const context = {
      ...claims[self],
      store: new RemoteCalls(remoteThread, { directory: { path: directory } }),
      catalog: opened[self].catalog,
      identity: { self, peers: [{ name: self === 'h1' ? 'h2' : 'h1', url: 'ws://[::1]:1' }], secretFile },
      lineage: () => 'unknown' as const,
      threadProgram: remoteThread,
      recipients,
      clock,
      log: silentLog,
    };
    const schedule = {
      everyMs: 30 * MINUTE_MS,
      place: self === 'h1' ? 0 : 1,
      isRestoring: () => false,
      keep: {},
    };
    await repeat(keepCopyNew(context, schedule, state), context, stop.signal).ended;
    return { waitMs, state };
  };
  return { path, secretFile, time, visit, h1: opened.h1.catalog, h2: opened.h2.catalog };
}

test('one host after the other keeps the copy new and marks old ones, and a store that fails is tried again', async () => {
  const { path, secretFile, time, visit, h1, h2 } = await openHosts();
  await h1.importFile(FIRST ?? '', {}, signal);
  const failed = await visit('h1', { directory: '/lifeboat-test-without-mount' });
  const storedAt = new Date(time.nowMs).toISOString();
  expect(failed.state).toEqual({
    waiting: {
      problem: expect.stringContaining('REMOTE_NOT_MOUNTED') as string,
      since: storedAt,
      nextAttemptAt: new Date(time.nowMs + failed.waitMs).toISOString(),
    },
  });
  expect(failed.waitMs).toBeLessThanOrEqual(MINUTE_MS);
  // h2 has no snapshot yet.
  expect(await visit('h2')).toEqual({ waitMs: 10_000, state: {} });
  const longAgo = { ...systemClock, now: () => Date.parse('2026-01-01') };
  const store = new RemoteCalls(remoteThread, { directory: { path } });
  const identity = { self: 'h1', peers: [], secretFile };
  for (const revision of [1, 2]) await storeCopy({ store, identity, clock: longAgo }, { revision });
  expect(await visit('h1')).toMatchObject({ waitMs: 30 * MINUTE_MS, state: { newestAt: storedAt } });
  expect(await readdir(join(path, 'snapshots', idOf(1)))).toContain('expired.json');
  expect(await readdir(join(path, 'snapshots', idOf(2)))).not.toContain('expired.json');

  await h2.importFile(SECOND ?? '', {}, signal);
  time.nowMs += 10 * MINUTE_MS;
  const early = await visit('h2');
  expect(early.state.newestAt).toBe(storedAt);
  expect(early.waitMs).toBeGreaterThan(20 * MINUTE_MS);
  time.nowMs += early.waitMs;
  expect(await visit('h2')).toMatchObject({ state: { newestAt: new Date(time.nowMs).toISOString() } });
});

test('an interrupted upload is completed before a newer snapshot is sent, and leaves no files', async () => {
  const { path, time, visit, h1 } = await openHosts();
  const older = await h1.importFile(FIRST ?? '', {}, signal);
  await mkdir(join(path, 'snapshots'), { recursive: true });
  const obstacle = join(path, 'snapshots', older.id);
  await writeFile(obstacle, 'a file in the place of the directory');
  expect((await visit('h1')).state).toHaveProperty('waiting');
  await rm(obstacle);
  // The time of the file orders snapshots with the same revision.
  const file = join(path, '..', 'newer.db.gz');
  await copyFile(SECOND ?? '', file);
  const newer = await h1.importFile(file, {}, signal);
  expect((await h1.list())[0]?.id).toBe(newer.id);

  await visit('h1');
  expect(await readdir(join(path, 'snapshots'))).toEqual([older.id]);
  time.nowMs += 30 * MINUTE_MS;
  await visit('h1');
  expect(await readdir(join(path, 'snapshots'))).toHaveLength(2);
  expect(await readdir(join(h1.directory, 'incoming'))).toEqual([]);
});

test('only the last interrupted upload takes space on the host', async () => {
  const { path, visit, h1 } = await openHosts();
  // The store accepts nothing.
  await mkdir(path, { recursive: true });
  await writeFile(join(path, 'snapshots'), 'a file in the place of the directory');
  for (const file of [FIRST, SECOND]) {
    const { id } = await h1.importFile(file ?? '', {}, signal);
    expect((await visit('h1')).state).toHaveProperty('waiting');
    const files = await readdir(join(h1.directory, 'incoming'));
    expect(files.map((name) => name.split('.')[0])).toEqual([id, id]);
    await h1.remove(id, { force: true });
  }
});

test.each([
  ['a member that lost data pins the copy with this data', '0000000000000001', true],
  ['a member that is behind another one pins nothing', '0000000000000002', false],
])('%s, and uploads although a copy has a higher revision', async (_name, memberId, isPinned) => {
  const { path, secretFile, time, visit, h1, h2 } = await openHosts();
  const imported = await h2.importFile(FIRST ?? '', {}, signal);
  const clusterId = '00000000000000aa';
  const received = h1.incomingPath(imported.id);
  await copyFile(h2.pathOf(imported.id), received);
  const { id, revision } = await h1.adoptFile(
    {
      manifest: { ...imported, clusterId, memberId, takenAt: new Date(time.nowMs).toISOString() },
      from: 'h2',
    },
    received,
    signal,
  );
  const store = new RemoteCalls(remoteThread, { directory: { path } });
  const clock = { ...systemClock, now: () => time.nowMs - 60 * MINUTE_MS };
  const takenAt = new Date(clock.now()).toISOString();
  const lost = { revision: revision + 1000, clusterId, memberId: '0000000000000001', takenAt };
  await storeCopy({ store, identity: { self: 'h1', peers: [], secretFile }, clock }, lost);

  const storedAt = new Date(time.nowMs).toISOString();
  expect(await visit('h1')).toMatchObject({ waitMs: 30 * MINUTE_MS, state: { newestAt: storedAt } });
  expect(await readdir(join(path, 'snapshots', id))).toEqual(
    expect.arrayContaining(['manifest.json']) as string[],
  );
  expect(await readdir(join(path, 'snapshots', id))).not.toContain('expired.json');
  expect((await readdir(join(path, 'snapshots', idOf(lost.revision)))).includes('pinned.json')).toBe(
    isPinned,
  );
  // The next look at the store does not see the old copy as the newest one.
  time.nowMs += 10 * MINUTE_MS;
  expect(await visit('h1')).toMatchObject({ waitMs: 20 * MINUTE_MS, state: { newestAt: storedAt } });
});

test('the copy of an imported file has no date, is stored once, and is marked after a test restore', async () => {
  const { path, secretFile, time, visit, h1 } = await openHosts();
  const { id, revision } = await h1.importFile(FIRST ?? '', {}, signal);
  expect((await visit('h1')).state).toEqual({
    newestAt: new Date(time.nowMs).toISOString(),
    newest: expect.anything() as unknown,
  });
  const store = new RemoteCalls(remoteThread, { directory: { path } });
  const identity = { self: 'h1', peers: [], secretFile };
  await storeCopy({ store, identity, clock: systemClock }, { revision: revision + 1 });
  await h1.recordVerification(id, {
    grade: 'booted',
    by: 'test restore',
  });
  time.nowMs += 60 * MINUTE_MS;
  expect((await visit('h1')).waitMs).toBe(5 * MINUTE_MS);
  expect(await readdir(join(path, 'snapshots', id))).toContain('booted.json');
});

const CLUSTER = { clusterId: '00000000000000aa', memberId: '0000000000000001' };

/** Gives the host a snapshot of an idle cluster. */
async function addSnapshot(catalog: Catalog, takenAtMs: number): Promise<SnapshotManifest> {
  await using other = await openTestCatalog();
  const imported = await other.catalog.importFile(FIRST ?? '', {}, signal);
  const received = catalog.incomingPath(imported.id);
  await copyFile(other.catalog.pathOf(imported.id), received);
  const takenAt = new Date(takenAtMs).toISOString();
  const manifest = { ...imported, ...CLUSTER, trigger: 'schedule' as const, takenAt };
  return await catalog.adoptFile({ manifest, from: 'h2' }, received, signal);
}

test('an idle cluster gets a new copy for new keys at once, and one from each host every day', async () => {
  const { path, time, visit, h1, h2 } = await openHosts(24 * 60 * MINUTE_MS);
  for (const catalog of [h1, h2]) await addSnapshot(catalog, time.nowMs);
  const recipients = [await identityToRecipient(await generateX25519Identity())];
  const countAfter = async (...hosts: ('h1' | 'h2')[]) => {
    for (const host of hosts) await visit(host, { recipients });
    return (await readdir(join(path, 'snapshots'))).length;
  };
  await visit('h1');
  expect(await countAfter('h1')).toBe(2);
  time.nowMs += 22 * 60 * MINUTE_MS;
  expect(await countAfter('h1', 'h2')).toBe(2);
  time.nowMs += 2 * 60 * MINUTE_MS;
  expect(await countAfter('h1', 'h2')).toBe(4);
  expect(await countAfter('h1', 'h2')).toBe(4);
});

test.each(['takenAt', 'stored.at'])(
  'a copy with a high revision and %s in the future stops no upload',
  async (field) => {
    const { path, secretFile, time, visit, h1 } = await openHosts();
    const { id, revision } = await addSnapshot(h1, time.nowMs);
    const [store, identity] = [
      new RemoteCalls(remoteThread, { directory: { path } }),
      { self: 'h2', peers: [], secretFile },
    ];
    const timeOf = (name: string): number => time.nowMs + (name === field ? 120 * MINUTE_MS : 0);
    const clock = { ...systemClock, now: () => timeOf('stored.at') };
    const takenAt = new Date(timeOf('takenAt')).toISOString();
    await storeCopy({ store, identity, clock }, { ...CLUSTER, revision: revision + 1000, takenAt });
    await visit('h1');
    expect(await readdir(join(path, 'snapshots', id))).toContain('manifest.json');
  },
);
