import { rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import type { OffsiteContext } from '../../../../src/backup/offsite/store/offsite-context.ts';
import { findLatestCopy } from '../../../../src/backup/offsite/stored-copies/choose-copy.ts';
import { listCopiesForLatest } from '../../../../src/backup/offsite/stored-copies/list-copies.ts';
import { REVISION_STEP } from '../../../../src/formats/cluster/revision-step.ts';
import { planWith } from '../../../../src/health/advice/commands/commands.ts';
import { newestCopyIn } from '../../../../src/recovery/sources/propose-copy.ts';
import { viewStore } from '../../../../src/recovery/sources/view-store.ts';
import { CLUSTER_ID } from '../../../support/log/sample-pieces.ts';
import { openLogHost, storePieces } from '../../backup/offsite/log-hosts.ts';
import { openTestStore, storeCopy, type TestStore } from '../../backup/offsite/signed-copies.ts';

const { signal } = new AbortController();
const UNDONE = '00000000000000bb';

/** A cluster stores a copy at second 10, and the one of a restore at second 15. Returns a new host. */
async function afterRestore(store: TestStore): Promise<OffsiteContext> {
  const h1 = store.openHost('h1');
  const at = (second: number) => ({
    takenAt: new Date(second * 1000).toISOString(),
    consistentIndex: second,
  });
  await storeCopy(h1, { clusterId: CLUSTER_ID, revision: 10, ...at(10) });
  await storeCopy(h1, { clusterId: UNDONE, revision: REVISION_STEP + 11, ...at(15) });
  return await openLogHost({ ...store.openHost('h2'), lineage: () => 'foreign' }, [], false);
}

async function storeLog(store: TestStore): Promise<void> {
  await storePieces(await openLogHost(store.openHost('h1'), []), [
    [11, 20],
    [21, 30],
  ]);
}

test('`--at now`, the advice and `fetch latest` agree on the cluster that went on after an undo', async () => {
  await using store = await openTestStore('directory');
  const host = await afterRestore(store);
  const chosen = async () => {
    const view = await viewStore({ store: host, identities: [], signal }, { by: 'now' });
    const { manifest: latest } = findLatestCopy(await listCopiesForLatest(host, signal), host);
    return {
      now: view.newest?.clusterId,
      latest: latest.clusterId,
      advice: await newestCopyIn(view, host, () => planWith({})),
    };
  };
  expect(await chosen()).toMatchObject({
    now: UNDONE,
    latest: UNDONE,
    advice: { newest: { clusterId: UNDONE } },
  });
  await storeLog(store);
  expect(await chosen()).toMatchObject({
    now: CLUSTER_ID,
    latest: CLUSTER_ID,
    advice: { newest: { clusterId: CLUSTER_ID }, log: { revisionAtMost: 30 } },
  });
});

test('a view lists the store once, and knows the highest revision of any cluster', async () => {
  await using store = await openTestStore('directory');
  const host = await afterRestore(store);
  await storeLog(store);
  const view = await viewStore({ store: host, identities: [], signal }, { by: 'now' });
  await rm(store.files, { recursive: true });
  expect(view.highestRevision).toBe(REVISION_STEP + 11);
  expect(await view.log?.list('near')).toHaveLength(2);
});

test('the last piece of an etcd that died has no revision, and still continues the copy', async () => {
  await using store = await openTestStore('directory');
  const host = await openLogHost(store.openHost('h1'), []);
  const takenAt = new Date(10_000).toISOString();
  await storeCopy(host, { clusterId: CLUSTER_ID, revision: 10, consistentIndex: 10, takenAt });
  await storePieces(host, [[11, 20]], true);
  const view = await viewStore({ store: host, identities: [], signal }, { by: 'now' });
  expect(view).toMatchObject({ logAfterNewest: { revisionAtMost: 20 }, highestRevision: 20 });
});
