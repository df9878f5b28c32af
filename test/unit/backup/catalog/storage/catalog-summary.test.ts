import { expect, test } from 'vitest';
import { summarize } from '../../../../../src/backup/catalog/storage/catalog-summary.ts';
import type { SnapshotManifest } from '../../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';

async function newestVerifiedOf(...manifests: readonly SnapshotManifest[]): Promise<string | undefined> {
  const dateOf = (): Promise<undefined> => Promise.resolve(undefined);
  const { newestVerified } = await summarize(
    { manifests: [...manifests], unusable: [] },
    { nowMs: 0, dateOf },
  );
  return newestVerified?.id;
}

test('copies from other hosts do not hide that this host takes no snapshots any more', async () => {
  const copy = sampleManifest({ id: 'copy', revision: 90, receivedFrom: 'host-b' });
  const own = sampleManifest({ id: 'own', revision: 40 });

  expect(await newestVerifiedOf(copy, own)).toBe('own');
  expect(await newestVerifiedOf(copy)).toBe('copy');
});
