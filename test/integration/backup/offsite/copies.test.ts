import { randomBytes } from 'node:crypto';
import { copyFile, cp, mkdir, readdir, readFile, rm, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { expect, onTestFinished, test } from 'vitest';
import { pushCopy } from '../../../../src/backup/offsite/copy-upload/push-copy.ts';
import { lookAtStore } from '../../../../src/backup/offsite/owner/look-at-store.ts';
import { dataNameOf, manifestNameOf } from '../../../../src/backup/offsite/store/copy-names.ts';
import type { OffsiteContext } from '../../../../src/backup/offsite/store/offsite-context.ts';
import { fetchCopy } from '../../../../src/backup/offsite/stored-copies/fetch-copy.ts';
import { listCopies } from '../../../../src/backup/offsite/stored-copies/list-copies.ts';
import { RemoteCalls } from '../../../../src/backup/stores/thread/remote-calls.ts';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import {
  formatCopyManifest,
  textToSign,
  type CopyManifest,
} from '../../../../src/formats/offsite/copy-manifest.ts';
import { recommendCopy } from '../../../../src/health/advice/actions/recommend-copy.ts';
import { planWith } from '../../../../src/health/advice/commands/commands.ts';
import { signText } from '../../../../src/mesh/agent-signature.ts';
import { newestCopyIn, withFetchAdvice } from '../../../../src/recovery/sources/propose-copy.ts';
import { viewStore } from '../../../../src/recovery/sources/view-store.ts';
import { samplePlan } from '../../../support/control-samples.ts';
import { openTestCatalog } from '../../../support/open-catalog.ts';
import { MOUNTED } from '../../../support/stores/directory-store-fixture.ts';
import { openClaim } from '../../../support/stores/offsite-host.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundleRemoteThread } from '../../../support/thread-programs.ts';

const FIXTURE = new URL('../../../fixtures/etcd-3.4.23/streamed.db.gz', import.meta.url).pathname;
const remoteThread = await bundleRemoteThread();
const options = { signal: new AbortController().signal, onProgress: () => undefined };

/** A store, and a function that opens an empty host beside it. */
async function openStore() {
  const directory = await temporaryDirectory(MOUNTED);
  onTestFinished(() => directory[Symbol.asyncDispose]());
  const path = join(directory.path, 'copies');
  const secretFile = join(directory.path, 'secret');
  await writeFile(secretFile, randomBytes(32).toString('hex'), { mode: 0o600 });
  const identity = await generateX25519Identity();
  const recipients = [await identityToRecipient(identity)];
  const openHost = async (self: string, changes: Partial<OffsiteContext['identity']> = {}) => {
    const opened = await openTestCatalog();
    onTestFinished(() => opened[Symbol.asyncDispose]());
    const peers = ['h1', 'h2'].filter((name) => name !== self).map((name) => ({ name, url: 'ws://[::1]:1' }));
    return {
      ...(await openClaim()),
      store: new RemoteCalls(remoteThread, { directory: { path } }),
      catalog: opened.catalog,
      identity: { self, peers, secretFile, ...changes },
      lineage: () => 'unknown',
      threadProgram: remoteThread,
      recipients,
      clock: systemClock,
    } satisfies OffsiteContext;
  };
  return { path, openHost, identities: [identity] };
}

/** A store with one copy of a snapshot of h1. */
async function openStoreWithCopy() {
  const store = await openStore();
  const h1 = await store.openHost('h1');
  const snapshot = await h1.catalog.importFile(FIXTURE, {}, options.signal);
  const { manifest: copy } = await pushCopy(h1, 'latest', options);
  return { ...store, h1, snapshot, copy };
}

test('an empty host fetches the copy of another one, with the key', async () => {
  const { openHost, identities, h1, snapshot } = await openStoreWithCopy();
  const h2 = await openHost('h2');
  await expect(fetchCopy(h2, { which: 'latest', identities: [] }, options)).rejects.toMatchObject({
    code: 'IDENTITY_REJECTED',
  });
  const { manifest: fetched } = await fetchCopy(h2, { which: 'latest', identities }, options);
  expect(fetched).toMatchObject({ id: snapshot.id, sha256: snapshot.sha256, receivedFrom: 'h1' });
  const [original, copy] = [h1, h2].map(({ catalog }) => readFile(catalog.pathOf(snapshot.id)));
  expect(Buffer.compare((await original) ?? Buffer.of(), (await copy) ?? Buffer.of(1))).toBe(0);
  expect(await readdir(join(h2.catalog.directory, 'incoming'))).toEqual([]);
  expect(await fetchCopy(h2, { which: snapshot.id, identities: [] }, options)).toEqual({
    manifest: fetched,
    wasNotRead: true,
  });
  expect(await pushCopy(h2, 'latest', options)).toMatchObject({
    isNew: false,
    manifest: { stored: { by: 'h1' } },
  });
});

test('a copy of somebody without the key of a host is listed, and never fetched', async () => {
  const { path, openHost, identities, copy } = await openStoreWithCopy();
  const h2 = await openHost('h2');
  // Whoever can write to the store, but has no key of a host, wants to be the newest copy.
  const newer = { ...copy, revision: copy.revision + 1000 };
  const { signature: _, ...unsigned } = newer;
  const stranger = await openHost('h1', { secretFile: join(path, '..', 'other-secret') });
  await writeFile(stranger.identity.secretFile, 'another secret of 32 characters.', { mode: 0o600 });
  const signature = await signText(textToSign(newer), stranger.identity);
  const forgeries = [newer, unsigned, { ...unsigned, ...(signature === undefined ? {} : { signature }) }];
  const ids = forgeries.map((_forgery, index) => copy.id.replace(/.{6}$/, `00000${index}`));
  for (const [index, forgery] of forgeries.entries()) {
    const id = ids[index] ?? '';
    await cp(join(path, 'snapshots', copy.id), join(path, 'snapshots', id), { recursive: true });
    await writeFile(join(path, manifestNameOf(id)), formatCopyManifest({ ...forgery, id }));
  }
  const { copies } = await listCopies(h2, options.signal);
  expect(copies).toHaveLength(4);
  for (const id of ids) {
    expect(copies.find(({ manifest }) => manifest.id === id)?.signatureProblem).toBeDefined();
    await expect(fetchCopy(h2, { which: id, identities }, options)).rejects.toMatchObject({
      code: 'COPY_UNSIGNED',
    });
  }
  expect(await fetchCopy(h2, { which: 'latest', identities }, options)).toMatchObject({
    manifest: { id: copy.id },
  });
});

test('a changed byte in a copy is found, and the next call downloads it again', async () => {
  const { path, openHost, identities, copy, h1 } = await openStoreWithCopy();
  const h2 = await openHost('h2');
  const directory = join(path, 'snapshots', copy.id);
  const name = (await readdir(directory)).find((file) => file.includes('.db.')) ?? '';
  const bytes = await readFile(join(directory, name));
  const changed = Buffer.from(bytes);
  changed[2000] = (changed[2000] ?? 0) ^ 1;
  await writeFile(join(directory, name), changed);
  const fetch = () => fetchCopy(h2, { which: 'latest', identities }, options);
  await expect(fetch()).rejects.toMatchObject({ code: 'SNAPSHOT_DAMAGED' });
  // Also on the host that has the snapshot.
  const check = () => fetchCopy(h1, { which: 'latest', identities }, options);
  await expect(check()).rejects.toMatchObject({ code: 'SNAPSHOT_DAMAGED' });
  await writeFile(join(directory, name), bytes);
  expect((await check()).manifest).not.toHaveProperty('receivedFrom');
  expect(await readdir(join(h1.catalog.directory, 'incoming'))).toEqual([]);
  expect(await fetch()).toMatchObject({ manifest: { id: copy.id } });
  await writeFile(join(directory, name), bytes.subarray(1));
  const { copies, unusable } = await listCopies(h2, options.signal);
  expect([copies, unusable]).toMatchObject([[], [{ id: copy.id }]]);
});

test('if the newest copy is damaged, the operator learns which one to fetch instead', async () => {
  const { path, openHost, identities, h1, copy: newer } = await openStoreWithCopy();
  const file = join(path, '..', 'older.db.gz');
  await cp(FIXTURE.replace('3.4.23', '3.6.16'), file);
  await utimes(file, 1_600_000_000, 1_600_000_000);
  const { id: olderId } = await h1.catalog.importFile(file, {}, options.signal);
  await pushCopy(h1, olderId, options);
  const h2 = await openHost('h2');
  const fetch = () => fetchCopy(h2, { which: 'latest', identities }, options);

  await writeFile(join(path, dataNameOf(newer)), randomBytes(newer.stored.sizeBytes));
  const command = `lifeboat snapshot fetch ${olderId} --identity-file PATH`;
  await expect(fetch()).rejects.toMatchObject({
    code: 'SNAPSHOT_DAMAGED',
    details: { proposals: [expect.stringContaining(command)] },
  });
  await writeFile(join(path, manifestNameOf(newer.id)), 'no manifest');
  expect(await fetch()).toMatchObject({ manifest: { id: olderId }, unusableId: newer.id });
});

test('after a change of the keys, the same snapshot gets a copy that `latest` prefers', async () => {
  const { openHost, identities: oldKeys, h1, copy: old } = await openStoreWithCopy();
  const newKey = await generateX25519Identity();
  const recipients = [
    await identityToRecipient(newKey),
    await identityToRecipient(await generateX25519Identity()),
  ];
  const { manifest: renewed, isNew } = await pushCopy({ ...h1, recipients }, 'latest', options);
  expect([isNew, renewed.sha256, renewed.id === old.id]).toEqual([true, old.sha256, false]);
  const reordered = { ...h1, recipients: recipients.toReversed() };
  expect(await pushCopy(reordered, 'latest', options)).toMatchObject({
    isNew: false,
    manifest: { id: renewed.id },
  });

  const h2 = await openHost('h2');
  const fetch = (keys: string[], identities: string[]) =>
    fetchCopy({ ...h2, recipients: keys }, { which: 'latest', identities }, options);
  await expect(fetch(recipients, oldKeys)).rejects.toMatchObject({
    code: 'IDENTITY_REJECTED',
    message: expect.stringContaining(recipients.join(', ')) as string,
    details: { proposals: [expect.stringContaining(`fetch ${old.id}`)] },
  });
  expect(await fetch(recipients, [newKey])).toMatchObject({ manifest: { id: renewed.id } });
  expect(await fetch(h1.recipients, oldKeys)).toMatchObject({ manifest: { id: old.id } });
});

test.each([
  ['damaged', 'manifest.json', 'no manifest'],
  ['expired', 'expired.json', '{}'],
])('a snapshot whose copy is %s gets another one', async (name, file, text) => {
  const { path, h1, copy } = await openStoreWithCopy();
  await writeFile(join(path, 'snapshots', copy.id, file), text);
  await lookAtStore(h1, options.signal);
  expect(h1.findings.current?.newerUnusable?.id).toBe(name === 'damaged' ? copy.id : undefined);
  expect(await pushCopy(h1, 'latest', options)).toMatchObject({
    isNew: true,
    manifest: { sha256: copy.sha256 },
  });
  expect(await pushCopy(h1, 'latest', options)).toMatchObject({ isNew: false });
});

test.each([
  ['whole', (text: string) => text],
  ['not trusted', (text: string) => text.replace('"by": "h1"', '"by": "h2"')],
  ['damaged', () => 'no manifest'],
])('a new host only reads a store whose only copy is %s', async (_name, change) => {
  const { path, openHost, copy } = await openStoreWithCopy();
  const file = join(path, manifestNameOf(copy.id));
  await writeFile(file, change(await readFile(file, 'utf8')));
  const host = { ...(await openHost('h2')), ...(await openClaim({ isOwner: false })) };
  await host.catalog.importFile(FIXTURE, {}, options.signal);
  await expect(pushCopy(host, 'latest', options)).rejects.toMatchObject({ code: 'REMOTE_READ_ONLY' });
});

test('a copy with a date in the future is fetched only by its ID', async () => {
  const { openHost, identities, h1, copy } = await openStoreWithCopy();
  const clock = { ...systemClock, now: () => systemClock.now() + 2 * 3_600_000 };
  const { id } = await h1.catalog.importFile(FIXTURE.replace('3.4.23', '3.6.16'), {}, options.signal);
  await pushCopy({ ...h1, clock }, id, options);
  expect(await pushCopy(h1, id, options)).toMatchObject({ isNew: false });
  const h2 = await openHost('h2');
  expect(await fetchCopy(h2, { which: 'latest', identities }, options)).toMatchObject({
    manifest: { id: copy.id },
  });
  expect(await fetchCopy(h2, { which: id, identities }, options)).toMatchObject({ manifest: { id } });
});

test('a copy can be listed alone, whatever else is in the store', async () => {
  const { path, h1, copy } = await openStoreWithCopy();
  await mkdir(join(path, 'snapshots', 'other'));
  await writeFile(join(path, manifestNameOf('other')), 'no manifest');
  expect((await listCopies(h1, options.signal)).unusable).toHaveLength(1);
  const { copies, unusable } = await listCopies(h1, options.signal, copy.id);
  expect([copies, unusable]).toMatchObject([[{ manifest: { id: copy.id } }], []]);
});

/** Uploads a copy while the store cannot take it. The encrypted file stays on the host. */
async function interruptPush(storePath: string, host: OffsiteContext, id: string): Promise<void> {
  const obstacle = join(storePath, 'snapshots', id);
  await mkdir(join(storePath, 'snapshots'), { recursive: true });
  await writeFile(obstacle, 'a file in the place of the directory');
  await expect(pushCopy(host, id, options)).rejects.toMatchObject({ name: 'AgentError' });
  await rm(obstacle);
}

test('after a failed upload, the next call continues with the same bytes', async () => {
  const { path, openHost } = await openStore();
  const h1 = await openHost('h1');
  const { id } = await h1.catalog.importFile(FIXTURE, {}, options.signal);
  await interruptPush(path, h1, id);
  const incoming = join(h1.catalog.directory, 'incoming');
  const record = (await readdir(incoming)).find((name) => name.endsWith('.json')) ?? '';
  const prepared = JSON.parse(await readFile(join(incoming, record), 'utf8')) as CopyManifest;
  expect(await pushCopy(h1, id, options)).toEqual({ manifest: prepared, isNew: true });
  expect(await readdir(incoming)).toEqual([]);
});

test('a file that a power failure damaged before its upload is encrypted again', async () => {
  const { path, openHost, identities } = await openStore();
  const h1 = await openHost('h1');
  const { id } = await h1.catalog.importFile(FIXTURE, {}, options.signal);
  await interruptPush(path, h1, id);
  const incoming = join(h1.catalog.directory, 'incoming');
  const prepared = join(incoming, (await readdir(incoming)).find((name) => name.endsWith('.upload')) ?? '');
  await writeFile(prepared, Buffer.alloc((await readFile(prepared)).length));
  expect(await pushCopy(h1, id, options)).toMatchObject({ isNew: true });
  const h2 = await openHost('h2');
  expect(await fetchCopy(h2, { which: id, identities }, options)).toMatchObject({ manifest: { id } });
});

test('two uploads and two downloads of one copy at the same time are harmless', async () => {
  const { openHost, identities } = await openStore();
  const [h1, h2] = [await openHost('h1'), await openHost('h2')];
  const { id } = await h1.catalog.importFile(FIXTURE, {}, options.signal);
  const pushed = await Promise.all([1, 2].map(() => pushCopy(h1, id, options)));
  expect(pushed.map(({ isNew }) => isNew)).toEqual([true, false]);
  const fetched = await Promise.all([1, 2].map(() => fetchCopy(h2, { which: id, identities }, options)));
  expect(fetched.map(({ manifest }) => manifest.id)).toEqual([id, id]);
});

test('fetches of one snapshot from the store and from peers do not disturb each other', async () => {
  const { openHost, identities, h1, snapshot: manifest } = await openStoreWithCopy();
  const { id } = manifest;
  const [h2, other] = [await openHost('h2'), await openHost('h2')];
  const adopt = ({ catalog }: OffsiteContext, path: string) =>
    catalog.adoptFile({ manifest, from: 'h1' }, path, options.signal);
  await h2.catalog.list();
  await copyFile(h1.catalog.pathOf(id), h2.catalog.incomingPath(id));
  await fetchCopy(h2, { which: id, identities }, options);
  expect(await adopt(h2, h2.catalog.incomingPath(id))).toMatchObject({ id });

  await other.catalog.list();
  const paths = ['.a', '.b'].map((ending) => other.catalog.incomingPath(id) + ending);
  for (const path of paths) await copyFile(h1.catalog.pathOf(id), path);
  expect(await Promise.all(paths.map((path) => adopt(other, path)))).toMatchObject([{ id }, { id }]);
  expect(await readdir(other.catalog.incomingDirectory)).toEqual([]);
});

test('a restore plan names a copy that is newer than all snapshots on the hosts', async () => {
  const { path, openHost, h1, copy } = await openStoreWithCopy();
  const empty = await openHost('h2');
  const newestFor = async (store: OffsiteContext) =>
    await newestCopyIn(await viewStore({ store, identities: [], ...options }, { by: 'now' }), store, (id) =>
      planWith({ '--snapshot': id }),
    );
  const planAt = async (revision: number, context = empty) => {
    const { decided, ...plan } = samplePlan();
    const made = { ...plan, decided: { ...decided, snapshot: { ...decided.snapshot, revision } } };
    return recommendCopy(made, await newestFor(context), []).measured;
  };
  const command = `lifeboat snapshot fetch ${copy.id} --identity-file PATH`;
  const proposed = expect.objectContaining({ command }) as object;
  expect((await planAt(copy.revision - 1)).proposals).toContainEqual(proposed);
  expect((await planAt(copy.revision)).proposals ?? []).not.toContainEqual(proposed);
  // A host that has fetched it gets the next step.
  expect((await planAt(copy.revision - 1, h1)).proposals).toContainEqual(
    expect.objectContaining({ command: `lifeboat restore plan --snapshot ${copy.id}` }),
  );
  await rm(path, { recursive: true });
  await writeFile(path, 'no directory');
  expect((await planAt(1)).warnings.at(-1)).toContain('could not be listed');
  const refusal = await withFetchAdvice(new AgentError('NO_SNAPSHOT', 'none'), () => newestFor(empty));
  expect(String(refusal)).toContain('It is unknown whether an off-site copy has data');
});
