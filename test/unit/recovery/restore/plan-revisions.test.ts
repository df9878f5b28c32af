import { expect, test } from 'vitest';
import type { Generation } from '../../../../src/formats/generation.ts';
import type { HostFacts } from '../../../../src/formats/host-facts.ts';
import { revisionsRaisedSince } from '../../../../src/health/history/raised-revisions.ts';
import { decideRevisions } from '../../../../src/recovery/restore/plan/revisions.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

const STEP = 1_000_000_000;

function host(revision?: number, stored: number[] = []) {
  const etcd = { clusterId: 'aa', memberId: 'bb', version: '3.6.0', members: [], hasQuorum: false };
  return {
    snapshots: stored.map((at) => sampleManifest({ revision: at })),
    ...(revision === undefined ? {} : { etcd: { ...etcd, revision } }),
  } satisfies Pick<HostFacts, 'etcd' | 'snapshots'>;
}

test.each([
  ['nobody can be read', [host(), host()], STEP],
  ['little is lost', [host(51), host(163)], STEP],
  ['a later snapshot tells how far the cluster was', [host(51, [600_000_051])], 2 * STEP],
  ['more than a step is lost', [host(STEP + 71)], 3 * STEP],
])('the revision passes all that is known by far: %s', (_case, facts, by) => {
  const snapshotRevision = 51;
  const decided = decideRevisions({}, facts, snapshotRevision);
  expect(decided).toEqual({ action: 'bump', by, to: snapshotRevision + by });
  const furthest = Math.max(0, ...facts.map(({ etcd }) => etcd?.revision ?? 0));
  expect(snapshotRevision + by - furthest).toBeGreaterThanOrEqual(STEP / 2);
});

test('the operator chooses by how much, or not at all', () => {
  const facts = [host(163)];
  expect(decideRevisions({ bumpRevision: 7 }, facts, 51)).toEqual({ action: 'bump', by: 7, to: 58 });
  expect(decideRevisions({ bumpRevision: false }, facts, 51)).toEqual({ action: 'keep' });
  expect(() => decideRevisions({ bumpRevision: 7 }, facts, Number.MAX_SAFE_INTEGER)).toThrow(
    expect.objectContaining({ code: 'USAGE' }) as Error,
  );
});

function generation(number: number, parent: string, restoredRevision: number, bump?: number): Generation {
  return {
    operation: `2026112${number}T150000Z-a1b2c3`,
    clusterId: `0000000000000${number}aa`,
    parentClusterId: parent,
    restoredRevision,
    snapshotId: 'x',
    finishedAt: `2026-11-2${number}T15:00:00.000Z`,
    ...(bump === undefined ? {} : { revisionBump: bump }),
  };
}

test('what earlier restores raised the revision by was written by nobody, and is not lost', () => {
  const chain = [
    generation(1, '00000000000000aa', 51, STEP),
    generation(2, '00000000000001aa', STEP + 60),
    generation(3, '00000000000002aa', STEP + 70, STEP),
  ];
  const now = '00000000000003aa';
  const raised = (clusterId: string | undefined, revision: number): number =>
    revisionsRaisedSince(clusterId === undefined ? { revision } : { clusterId, revision }, now, chain);
  expect(raised('00000000000000aa', 51)).toBe(2 * STEP);
  expect(raised('00000000000001aa', STEP + 60)).toBe(STEP);
  expect(raised('00000000000002aa', STEP + 65)).toBe(STEP);
  expect(raised(now, 2 * STEP + 80)).toBe(0);
  // An imported file does not name its cluster: its revision tells which restores came after it.
  expect(raised(undefined, 40)).toBe(2 * STEP);
  expect(raised(undefined, STEP + 65)).toBe(STEP);
  expect(raised(undefined, 2 * STEP + 80)).toBe(0);
});
