import { expect, test } from 'vitest';
import type { TakenResult } from '../../../../src/backup/take/take-snapshot.ts';
import { connectEtcd } from '../../../../src/etcd/client/client.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { RUNS_ALL } from '../../../support/all-cases.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { startRestored } from '../../../support/etcd/restore-snapshot.ts';
import { labelsIn, RecordedWrites } from '../../../support/host/recorded-writes.ts';
import { backupOf } from './backup-of.ts';

const NEVER = new AbortController().signal;
const SNAPSHOTS = RUNS_ALL ? 20 : 4;

test(
  `${SNAPSHOTS} snapshots during writes and compactions contain every key of their revision, and etcd accepts their hash`,
  { timeout: SNAPSHOTS * 30_000 },
  async () => {
    await using member = await startEtcd();
    await using its = await backupOf(member, { keep: SNAPSHOTS });
    const writes = new RecordedWrites(its.etcd);
    await writes.start();
    const manifests: SnapshotManifest[] = [];
    for (let round = 0; round < SNAPSHOTS; round += 1) {
      const { manifest } = (await its.backup.save({ trigger: 'manual' }, NEVER)) as TakenResult;
      manifests.push(manifest);
    }
    await writes.stop();

    expect(new Set(manifests.map(({ revision }) => revision)).size).toBe(SNAPSHOTS);
    for (const manifest of manifests) {
      expect(manifest).toMatchObject({ method: 'pinned-copy', grade: 'hashed' });
      await using restored = await startRestored(its.catalog.pathOf(manifest.id), { skipHashCheck: false });
      const etcd = connectEtcd({ endpoint: restored.endpoint, requestTimeoutMs: 10_000 });
      expect(await labelsIn(etcd)).toEqual(writes.contentAt(manifest.revision));
      etcd.close();
    }
  },
);
