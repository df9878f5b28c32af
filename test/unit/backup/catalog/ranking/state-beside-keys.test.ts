import { expect, test } from 'vitest';
import { newestFirst, rankCandidates } from '../../../../../src/backup/catalog/ranking/ranking.ts';
import { authRecords, hasAllOf } from '../../../../../src/backup/catalog/ranking/state-beside-keys.ts';
import { chooseExpired } from '../../../../../src/backup/catalog/retention/retention.ts';
import { chooseMissingCopy } from '../../../../../src/backup/peers/choose-copy.ts';
import type { SnapshotManifest } from '../../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';

const lineage = (): 'own' => 'own';

function withAuthRevision(revision: number): Pick<SnapshotManifest, 'verifications'> {
  const auth = { enabled: false, revision, users: 1, roles: 0, digest: '' };
  return { verifications: authRecords(auth, { grade: 'hashed', at: '2026-11-23T14:30:01.000Z' }) };
}

/** It would win by its grade and by its date, which is from a wrong clock. */
const before = sampleManifest({
  id: '20261124T000000Z-h1-r42-000000',
  takenAt: '2026-11-24T00:00:00.000Z',
  grade: 'booted',
  consistentIndex: 50,
  authEnabled: false,
  leaseCount: 0,
  ...withAuthRevision(3),
});

function after(changes: Partial<SnapshotManifest>): SnapshotManifest {
  const { id, takenAt, grade } = sampleManifest();
  return { ...before, id, takenAt, grade, consistentIndex: 51, ...changes };
}

function best(...manifests: SnapshotManifest[]): (SnapshotManifest | undefined)[] {
  const [ranked] = rankCandidates(
    manifests.map((manifest) => ({ manifest })),
    lineage,
  );
  return [ranked?.manifest, newestFirst(manifests, { lineage })[0]];
}

function copyForH1(ofH2: SnapshotManifest): SnapshotManifest | undefined {
  const hosts = [
    { agent: 'h1', snapshots: [before] },
    { agent: 'h2', snapshots: [ofH2] },
  ];
  return chooseMissingCopy(hosts, 'h1', { copies: 1, lineage })?.manifest;
}

test.each<[string, Partial<SnapshotManifest>]>([
  ['a changed password', withAuthRevision(4)],
  ['`auth enable` on etcd 3.4, which stores no index for it', { authEnabled: true, consistentIndex: 50 }],
  ['a new lease', { leaseCount: 1 }],
  ['a compaction', { compactRevision: 40 }],
])('at the same revision, the snapshot after %s is the newer one', (_, changes) => {
  const later = after(changes);

  expect(best(before, later)).toEqual([later, later]);
  expect([hasAllOf(before, later), hasAllOf(later, before)]).toEqual([false, true]);
  expect(copyForH1(later)).toEqual(later);
  const sorted = newestFirst([{ ...before, grade: 'hashed' }, later], { lineage });
  expect(chooseExpired(sorted, { keep: { last: 1 }, keepReceived: 1 })).toEqual([before.id]);
});

test('logins raise the index of the log, but make no snapshot newer and cause no copy', () => {
  expect(best(after({}), before)).toEqual([before, before]);
  expect(hasAllOf(before, after({}))).toBe(true);
  expect(copyForH1(after({}))).toBeUndefined();
});

test('the indexes of two clusters are not compared', () => {
  const other = after({ clusterId: '00000000000000bb', ...withAuthRevision(4) });
  expect(best(other, before)).toEqual([before, before]);
});
