import { randomBytes } from 'node:crypto';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { expect, onTestFinished, test } from 'vitest';
import { keepCopyNew } from '../../../../src/backup/offsite/copy-upload/keep-copy-new.ts';
import { pushCopy } from '../../../../src/backup/offsite/copy-upload/push-copy.ts';
import { pruneCopies } from '../../../../src/backup/offsite/retention/prune-copies.ts';
import { EXPIRED_NAME, filesPrefixOf, nameIn } from '../../../../src/backup/offsite/store/copy-names.ts';
import type { OffsiteContext } from '../../../../src/backup/offsite/store/offsite-context.ts';
import { findLatestCopy } from '../../../../src/backup/offsite/stored-copies/choose-copy.ts';
import { fetchCopy } from '../../../../src/backup/offsite/stored-copies/fetch-copy.ts';
import { listCopies } from '../../../../src/backup/offsite/stored-copies/list-copies.ts';
import { RemoteCalls } from '../../../../src/backup/stores/thread/remote-calls.ts';
import { repeat } from '../../../../src/base/tasks/repeat.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { sha256Of } from '../../../../src/formats/snapshot/included-files.ts';
import { openTestCatalog } from '../../../support/open-catalog.ts';
import { silentLog } from '../../../support/silent-log.ts';
import { MOUNTED } from '../../../support/stores/directory-store-fixture.ts';
import { openClaim } from '../../../support/stores/offsite-host.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundleRemoteThread } from '../../../support/thread-programs.ts';
import { ageFiles, idOf, KEEP_ONE, openTestStore, storeCopy } from './signed-copies.ts';

const FIXTURE = new URL('../../../fixtures/etcd-3.4.23/streamed.db.gz', import.meta.url).pathname;
const remoteThread = await bundleRemoteThread();
const { signal } = new AbortController();
const options = { signal, onProgress: () => undefined };

/** A mounted store, and h1 with a snapshot that includes a key. */
async function openStore() {
  const directory = await temporaryDirectory(MOUNTED);
  onTestFinished(() => directory[Symbol.asyncDispose]());
  const [path, secretFile] = [join(directory.path, 'copies'), join(directory.path, 'secret')];
  await writeFile(secretFile, randomBytes(32).toString('hex'), { mode: 0o600 });
  const identity = await generateX25519Identity();
  const recipients = [await identityToRecipient(identity)];
  const openHost = async (): Promise<OffsiteContext> => {
    const opened = await openTestCatalog();
    onTestFinished(() => opened[Symbol.asyncDispose]());
    return {
      ...(await openClaim()),
      store: new RemoteCalls(remoteThread, { directory: { path } }),
      catalog: opened.catalog,
      identity: { self: 'h1', peers: [], secretFile },
      lineage: () => 'unknown',
      threadProgram: remoteThread,
      recipients,
      clock: systemClock,
    };
  };
  const h1 = await openHost();
  const { id, sha256, takenAt } = await h1.catalog.importFile(FIXTURE, {}, signal);
  const content = Buffer.from('the key');
  const file = { path: '/ca.key', mode: 0o600, uid: 0, gid: 0, sha256: sha256Of(content) };
  const files = [{ ...file, content: content.toString('base64') }];
  const source = { snapshotId: id, snapshotSha256: sha256, agent: 'h1', readAt: takenAt };
  await h1.catalog.addIncludedFiles(id, { version: 1, ...source, files, problems: [] });
  const copyPath = join(path, 'snapshots', id);
  const find = async (pattern: RegExp): Promise<string[]> =>
    (await readdir(copyPath)).filter((name) => pattern.test(name)).map((name) => join(copyPath, name));
  const fetchAnew = async () => {
    const host = await openHost();
    const fetched = await fetchCopy(host, { which: id, identities: [identity] }, options);
    expect(await readdir(host.catalog.incomingDirectory)).toEqual([]);
    return { ...fetched, included: await host.catalog.includedFiles(id) };
  };
  return { h1, id, find, fetchAnew };
}

test('a fetch brings the included files, but not those that somebody put into the store', async () => {
  const { h1, id, find, fetchAnew } = await openStore();
  await pushCopy(h1, id, options);
  expect(await readdir(h1.catalog.incomingDirectory)).toEqual([]);
  expect(await fetchAnew()).toMatchObject({ fileCount: 1, included: await h1.catalog.includedFiles(id) });

  const [[sealed = ''], [record = '']] = [await find(/\.files\./), await find(/^\w{16}\.json$/)];
  const bytes = await readFile(sealed);
  await writeFile(sealed, Buffer.concat([bytes.subarray(0, -16), Buffer.alloc(16)]));
  const withoutFiles = { manifest: { id }, included: undefined };
  expect(await fetchAnew()).toMatchObject({ ...withoutFiles, filesProblem: expect.any(String) as string });
  await writeFile(sealed, bytes);
  await writeFile(record, (await readFile(record, 'utf8')).replace('"count": 1', '"count": 2'));
  expect(await fetchAnew()).toMatchObject({
    ...withoutFiles,
    filesProblem: expect.stringContaining('not trusted') as string,
  });
});

test('a copy is not listed before its files are stored, and the next upload completes it', async () => {
  const { h1, id, fetchAnew } = await openStore();
  const store = Object.assign(Object.create(h1.store) as RemoteCalls, {
    inSession: h1.store.inSession.bind(h1.store),
    publishFiles: async (...[files, more]: Parameters<RemoteCalls['publishFiles']>) => {
      if (files.attachment !== undefined) await rm(files.attachment.path);
      return await h1.store.publishFiles(files, more);
    },
  });
  await expect(pushCopy({ ...h1, store }, id, options)).rejects.toMatchObject({ name: 'AgentError' });
  expect(await listCopies(h1, signal)).toMatchObject({ copies: [], unusable: [] });
  expect(await pushCopy(h1, id, options)).toMatchObject({ isNew: true, manifest: { id } });
  expect(await fetchAnew()).toMatchObject({ fileCount: 1 });
});

test('a plain copy has no included files, and is not stored again for them', async () => {
  const { h1, id, find } = await openStore();
  const plain = { ...h1, recipients: [] };
  await pushCopy(plain, id, options);
  expect(await find(/files/)).toEqual([]);
  expect(await pushCopy(plain, id, options)).toMatchObject({ isNew: false });
});

test('the agent stores unchanged data again if its copy has lost the files, and `latest` is the new copy', async () => {
  const { h1, id, find } = await openStore();
  let nowMs = systemClock.now();
  /** Runs an interval later, until the agent waits. Returns what each copy has. */
  const visit = async (): Promise<unknown[]> => {
    const stop = new AbortController();
    const sleep = (): Promise<void> => {
      stop.abort();
      return Promise.resolve();
    };
    nowMs += 60_000;
    const context = { ...h1, log: silentLog, clock: { now: () => nowMs, sleep } };
    const schedule = { everyMs: 60_000, place: 0, isRestoring: () => false, keep: {} };
    await repeat(keepCopyNew(context, schedule, {}), context, stop.signal).ended;
    return (await listCopies(h1, signal)).copies
      .map(({ files, filesProblem }) => files?.count ?? filesProblem)
      .sort();
  };
  await visit();
  expect(await visit()).toEqual([1]);
  for (const path of await find(/\.files\./)) await rm(path);
  expect(await visit()).toEqual([1, expect.stringContaining('is missing')]);
  expect(findLatestCopy(await listCopies(h1, signal), h1).manifest.id).not.toBe(id);
});

test('`prune` removes included files with their copy, and those of no copy', async () => {
  await using store = await openTestStore('directory');
  const host = store.openHost('h1');
  for (const revision of [1, 2]) await storeCopy(host, { revision });
  const { copies } = await listCopies(host, signal);
  const names = copies.map(({ manifest }) => `${filesPrefixOf(manifest)}1.zst.age`);
  const leftover = nameIn(idOf(2), `${'f'.repeat(16)}.files.1.zst.age`);
  for (const name of [...names, leftover, nameIn(idOf(1), EXPIRED_NAME)])
    await writeFile(join(store.files, name), '{}');
  await ageFiles(store, 72);
  await pruneCopies(host, { keep: KEEP_ONE, dryRun: false, onRemoved: () => Promise.resolve() }, signal);
  const left = await readdir(store.files, { recursive: true });
  expect(left.filter((name) => name.includes('.files.'))).toEqual([names[0]]);
});
