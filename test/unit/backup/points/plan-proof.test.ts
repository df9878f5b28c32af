import { expect, test } from 'vitest';
import { planProof } from '../../../../src/backup/points/plan-proof.ts';
import type { PieceSummary } from '../../../../src/formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

const MINUTE_MS = 60_000;
const { clusterId = '' } = sampleManifest();

function snapshot(index: number, minute = index, changes: Partial<SnapshotManifest> = {}): SnapshotManifest {
  const takenAt = new Date(minute * MINUTE_MS).toISOString();
  return sampleManifest({ id: `${index}`, consistentIndex: index, takenAt, ...changes });
}

function piece(firstIndex: number, lastIndex: number, minute = firstIndex, origin = 'a'): PieceSummary {
  return {
    name: '',
    clusterId,
    origin,
    firstIndex,
    lastIndex,
    afterMs: (minute - 1) * MINUTE_MS,
    sizeBytes: 1,
  };
}

function baseOf(
  tested: SnapshotManifest,
  others: SnapshotManifest[],
  pieces: PieceSummary[],
): string | undefined {
  const plan = planProof(tested, [tested, ...others], pieces);
  return typeof plan === 'string' ? undefined : plan.base.id;
}

test('the base is the previous snapshot that the members agreed on', () => {
  const logEnd = { term: 2, index: 28, committedRevision: 1 };
  const unfit = [
    snapshot(29, 29, { grade: 'failed' }),
    snapshot(28, 28, { logEnd }),
    snapshot(27, 27, { clusterId: 'other' }),
  ];
  expect(baseOf(snapshot(30), [snapshot(10), snapshot(20), snapshot(40), ...unfit], [piece(1, 50)])).toBe(
    '20',
  );
});

test('without all pieces in between, there is nothing to prove', () => {
  expect(baseOf(snapshot(30), [snapshot(20)], [piece(21, 30)])).toBe('20');
  for (const pieces of [[], [piece(22, 30)], [piece(1, 29)], [piece(1, 24), piece(26, 40)]])
    expect(baseOf(snapshot(30), [snapshot(20)], pieces)).toBeUndefined();
});

test('two histories of one cluster ID are never mixed', () => {
  const pieces = [piece(1, 50), piece(1, 50, 100, 'wiped')];
  expect(baseOf(snapshot(30, 130), [snapshot(20)], pieces)).toBeUndefined();
  expect(baseOf(snapshot(30, 130), [snapshot(20), snapshot(10, 110)], pieces)).toBe('10');
  expect(baseOf(snapshot(30), [snapshot(20), snapshot(25, 125)], pieces)).toBe('20');
});
