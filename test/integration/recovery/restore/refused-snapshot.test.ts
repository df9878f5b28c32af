import { existsSync, writeFileSync } from 'node:fs';
import { copyFile, stat, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import type { PlanTestRestore, RestorePlan } from '../../../../src/formats/recovery/plan.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import type { CallAgent } from '../../../../src/mesh/call-agent.ts';
import { planSnapshotSource } from '../../../../src/recovery/restore/steps/plan-snapshot-source.ts';
import { samplePlan } from '../../../support/control-samples.ts';
import { damageBranch, sha256Of, unpackFixture } from '../../../support/etcd/damage.ts';
import { openTestCatalog } from '../../../support/open-catalog.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundledThread } from '../../../support/thread-programs.ts';
import { runPhases, stepHost } from './step-host.ts';

function sourceOf(options: Omit<Parameters<typeof planSnapshotSource>[0], 'threadProgram'>) {
  return planSnapshotSource({ ...options, threadProgram: bundledThread });
}

/** A catalog that holds the snapshot of a plan, as h1 sees it. */
async function placeWithSnapshot() {
  const place = await openTestCatalog();
  const { catalog } = place;
  const original = join(place.scratch, 'copied.db');
  await unpackFixture('copied', original);
  const { id, sha256, sizeBytes } = await catalog.importFile(original, {}, new AbortController().signal);
  const plan = planOf({ id, sha256, sizeBytes }, ['h1']);
  const stagingPath = join(place.scratch, 'received.db');
  const peers = { call: noPeers, download: noPeers };
  const source = sourceOf({ plan, self: 'h1', catalog, ...peers, stagingPath });
  return { ...place, original, id, source };
}

// What a host does with a damaged snapshot when a restore is prepared: nothing is staged, and the old etcd is not touched.

test('a snapshot that changed on the disk is refused when a restore is prepared, and nobody is offered it again', async () => {
  await using directory = await temporaryDirectory();
  await using place = await placeWithSnapshot();
  const { catalog, id, source } = place;
  const host = await stepHost({ root: directory.path, found: 'stopped', separateWal: false });
  await damageBranch(catalog.pathOf(id));
  const before = await sha256Of(catalog.pathOf(id));

  await expect(runPhases({ ...host, snapshot: source }, ['preparing'])).rejects.toMatchObject({
    code: 'SNAPSHOT_HASH_MISMATCH',
    message: expect.stringMatching(/^stage: .* structural errors?: page \d+: /) as string,
  });

  expect(await catalog.get(id)).toMatchObject({ grade: 'failed' });
  expect(await source.locate()).toBeUndefined();
  const staged = join(host.layout.stagedMember, 'snap', 'db');
  await expect(stat(staged)).rejects.toMatchObject({ code: 'ENOENT' });
  expect(host.supervisor.running).toBe(false);
  expect(await sha256Of(catalog.pathOf(id))).toBe(before);
});

test('a damaged snapshot that a peer sends as it announced it is not taken, and the peer is made to look at its own', async () => {
  await using place = await openTestCatalog();
  const { catalog } = place;
  const damaged = join(place.scratch, 'damaged.db');
  await unpackFixture('copied', damaged);
  await damageBranch(damaged);
  const { size: sizeBytes } = await stat(damaged);
  const manifest = sampleManifest({
    kind: 'copied',
    hasTrailer: false,
    grade: 'raw',
    revision: 126,
    sha256: await sha256Of(damaged),
    sizeBytes,
  });
  const asked: string[] = [];
  const source = sourceOf({
    plan: planOf(manifest, ['h2', 'h3'], { action: 'run', agent: 'h1' }),
    self: 'h1',
    catalog,
    stagingPath: join(place.scratch, 'received.db'),
    call: ((agent, method) => {
      asked.push(`${agent} ${method}`);
      return Promise.resolve(manifest);
    }) as CallAgent,
    download: ({ toPath }) => copyFile(damaged, toPath),
  });

  await expect(source.fetch(new AbortController().signal, () => undefined)).rejects.toMatchObject({
    code: 'SNAPSHOT_DAMAGED',
  });

  expect(asked).toContain('h2 snapshot.verify');
  expect(await catalog.list()).toEqual([]);
});

test('only the bytes of the plan become the new database', async () => {
  await using place = await placeWithSnapshot();
  const { catalog, id, source, scratch } = place;
  const copyTo = (name: string) =>
    source.place(join(scratch, name), new AbortController().signal, () => undefined);
  const path = catalog.pathOf(id);
  await copyTo('intact');
  expect(await sha256Of(join(scratch, 'intact'))).toBe(await sha256Of(path));

  // Bits that change by themselves leave the file's times as they were.
  const { atime, mtime } = await stat(path);
  await damageBranch(path);
  await utimes(path, atime, mtime);
  await expect(copyTo('damaged')).rejects.toMatchObject({
    code: 'SNAPSHOT_HASH_MISMATCH',
    message: expect.stringContaining('structural error') as string,
  });
  await expect(stat(join(scratch, 'damaged'))).rejects.toMatchObject({ code: 'ENOENT' });
  expect(await catalog.get(id)).toMatchObject({ grade: 'failed' });
  await expect(copyTo('again')).rejects.toMatchObject({ code: 'SNAPSHOT_HASH_MISMATCH' });
});

test('a snapshot that changes after its verification is refused, even with its old mtime', async () => {
  await using place = await placeWithSnapshot();
  const { catalog, id, source, scratch } = place;
  const { signal } = new AbortController();
  const path = catalog.pathOf(id);
  await utimes(path, 1000, 1000);
  await catalog.verify(id, signal);
  await source.place(join(scratch, 'intact'), signal, () => undefined);
  expect(await sha256Of(join(scratch, 'intact'))).toBe(await sha256Of(path));

  await damageBranch(path);
  await utimes(path, 1000, 1000);
  await expect(source.place(join(scratch, 'damaged'), signal, () => undefined)).rejects.toMatchObject({
    code: 'SNAPSHOT_HASH_MISMATCH',
  });
  await expect(stat(join(scratch, 'damaged'))).rejects.toMatchObject({ code: 'ENOENT' });
});

test('a verified snapshot that changes during its copy is refused', async () => {
  await using place = await placeWithSnapshot();
  const { catalog, id, source, scratch } = place;
  const { signal } = new AbortController();
  await catalog.verify(id, signal);
  const [path, copy] = [catalog.pathOf(id), join(scratch, 'copy')];
  // The file is small, so the only progress comes after the last byte. Both get the damage, as in an earlier write.
  const damage = (): void => {
    for (const file of [path, copy].filter(existsSync)) writeFileSync(file, 'damage', { flag: 'r+' });
  };
  await expect(source.place(copy, signal, damage)).rejects.toMatchObject({ code: 'SNAPSHOT_HASH_MISMATCH' });
  await expect(stat(copy)).rejects.toMatchObject({ code: 'ENOENT' });
});

test('a snapshot in which a step finds damage is verified, and no plan chooses it again', async () => {
  await using place = await placeWithSnapshot();
  const { catalog, id, source } = place;
  const { signal } = new AbortController();
  await source.findDamage(signal);
  await damageBranch(catalog.pathOf(id));
  await expect(source.findDamage(signal)).rejects.toMatchObject({ code: 'SNAPSHOT_HASH_MISMATCH' });
  expect(await catalog.get(id)).toMatchObject({ grade: 'failed' });
});

test('a host that receives the snapshot for its new database keeps no other copy of it', async () => {
  await using place = await openTestCatalog();
  const { catalog, scratch } = place;
  const { signal } = new AbortController();
  const [sent, stagingPath, database] = ['sent', 'received', 'db'].map((name) => join(scratch, name)) as [
    string,
    string,
    string,
  ];
  await unpackFixture('copied', sent);
  const sha256 = await sha256Of(sent);
  const manifest = sampleManifest({ sha256, sizeBytes: (await stat(sent)).size });
  const open = () =>
    sourceOf({
      plan: planOf(manifest, ['h2']),
      self: 'h1',
      catalog,
      stagingPath,
      call: (() => Promise.resolve(manifest)) as CallAgent,
      download: ({ toPath }) => copyFile(sent, toPath),
    });
  const source = open();
  await source.fetch(signal, () => undefined);
  await source.verify(signal, () => undefined);
  await source.place(database, signal, () => undefined);
  expect(await sha256Of(database)).toBe(sha256);
  expect(await source.locate()).toBeUndefined();
  expect(await catalog.list()).toEqual([]);

  // After a start of the agent, the received file is verified again.
  await source.fetch(signal, () => undefined);
  await damageBranch(stagingPath);
  const later = open();
  await expect(later.place(database, signal, () => undefined)).rejects.toMatchObject({
    code: 'SNAPSHOT_HASH_MISMATCH',
  });
  await expect(later.verify(signal, () => undefined)).rejects.toMatchObject({
    code: 'SNAPSHOT_HASH_MISMATCH',
  });
  expect(await later.locate()).toBeUndefined();
});

test('a snapshot that some other reading found wrong meanwhile is not taken, though its bytes are right', async () => {
  await using place = await placeWithSnapshot();
  const { catalog, id, source, scratch } = place;
  await catalog.recordVerification(id, { grade: 'failed', by: 'etcd did not serve it', ofContent: true });
  await expect(
    source.place(join(scratch, 'copy'), new AbortController().signal, () => undefined),
  ).rejects.toMatchObject({ code: 'SNAPSHOT_HASH_MISMATCH' });
});

test('receivers begin with different holders, and continue with the next one after a failure', async () => {
  await using place = await openTestCatalog();
  const sent = join(place.scratch, 'sent');
  await unpackFixture('copied', sent);
  const manifest = sampleManifest({ sha256: await sha256Of(sent), sizeBytes: (await stat(sent)).size });
  const plan = planOf(manifest, ['h1', 'h2']);
  const [model] = plan.decided.hosts;
  const hosts = ['h1', 'h2', 'h3', 'h4'].map((agent) => ({ ...model, agent })) as typeof plan.decided.hosts;
  const askedBy = async (self: string, failures: number): Promise<string[]> => {
    const asked: string[] = [];
    const source = sourceOf({
      plan: { ...plan, decided: { ...plan.decided, hosts } },
      self,
      catalog: place.catalog,
      stagingPath: join(place.scratch, self),
      call: (() => Promise.resolve(manifest)) as CallAgent,
      download: async ({ peer, toPath, endsAtFirstFailure }) => {
        asked.push(endsAtFirstFailure === true ? peer : `${peer}, and waits`);
        if (asked.length <= failures) throw new AgentError('TRANSFER_FAILED', 'the connection was lost');
        await copyFile(sent, toPath);
      },
    });
    await source.fetch(new AbortController().signal, () => undefined);
    return asked;
  };
  expect(await askedBy('h3', 0)).toEqual(['h1']);
  expect(await askedBy('h4', 0)).toEqual(['h2']);
  expect(await askedBy('h4', 2)).toEqual(['h2', 'h1', 'h2, and waits']);
});

function planOf(
  file: Pick<SnapshotManifest, 'id' | 'sha256' | 'sizeBytes'>,
  holders: readonly string[],
  testRestore: PlanTestRestore = { action: 'skip', because: 'booted' },
): RestorePlan {
  const { id, sha256, sizeBytes } = file;
  const snapshot = { ...samplePlan().decided.snapshot, id, sha256, sizeBytes, hasTrailer: false };
  return samplePlan({ decided: { snapshot, holders: [...holders], testRestore } });
}

function noPeers(): Promise<never> {
  return Promise.reject(new Error('no peers here'));
}
