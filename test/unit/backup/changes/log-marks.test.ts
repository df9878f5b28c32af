import { expect, test } from 'vitest';
import { canBeLatest } from '../../../../src/backup/catalog/verify/grade.ts';
import { chooseRevisions } from '../../../../src/backup/changes/choose-revisions.ts';
import { timeOfMark, WriteTimes } from '../../../../src/backup/changes/log-marks.ts';
import { chainsOf, sinceLastEnd } from '../../../../src/backup/histories/group-files.ts';
import type { Piece } from '../../../../src/backup/pieces/log-source.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { CLUSTER_ID, samplePiece } from '../../../support/log/sample-pieces.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

const { signal } = new AbortController();
const EACH = { blockEntries: 1 };

async function secondsOf(pieces: readonly Piece[], revisions: readonly number[]): Promise<unknown[]> {
  await using times = new WriteTimes(pieces, signal);
  const found = [];
  for (const revision of revisions) found.push(((await times.of(revision)) ?? NaN) / 1000);
  return found;
}

function snapshotAt(second: number, more: Partial<SnapshotManifest> = {}): SnapshotManifest {
  const takenAt = new Date(second * 1000).toISOString();
  return sampleManifest({ clusterId: CLUSTER_ID, revision: second, takenAt, durationMs: 0, ...more });
}

test.each([
  [10_200, 10_700, 10_000],
  [10_700, 11_200, 11_000],
  // Another host can have seen the write at 10.3 s.
  [10_200, 14_900, 11_000],
  [10_200, 15_300, undefined],
  [undefined, 10_700, undefined],
])('writes between %s and %s ms get the time %s', (afterMs, atMs, timeMs) => {
  expect(timeOfMark({ afterMs, atMs })).toBe(timeMs);
});

test('a write gets the time of the first look that can have it, from any host', async () => {
  const pieces = [samplePiece(2, 10, EACH), samplePiece(8, 20, EACH), samplePiece(21, 30, EACH)];
  expect(await secondsOf(pieces, [3, 3, 10, 11, 29, 30, 31])).toEqual([3, 3, 10, 11, 29, 30, NaN]);
});

test('writes before the log, in a gap or in a damaged piece have no time', async () => {
  const damaged = samplePiece(31, 40, { ...EACH, alter: (bytes) => bytes.subarray(0, 150) });
  const pieces = [samplePiece(5, 10, EACH), samplePiece(20, 30, EACH), damaged, samplePiece(41, 50, EACH)];
  const seconds = await secondsOf(pieces, [2, 6, 15, 21, 35, 42]);
  expect(seconds).toEqual([NaN, 6, NaN, 21, NaN, 42]);
});

test('pieces before a write are not read', async () => {
  const read: string[] = [];
  const pieces = [samplePiece(2, 10, EACH), samplePiece(11, 20, EACH)].map((piece) => ({
    ...piece,
    source: { ...piece.source, read: () => (read.push(piece.name), piece.source.read(piece, signal)) },
  }));
  expect(await secondsOf(pieces, [15])).toEqual([15]);
  expect(read).toEqual(['11-20']);
});

test.each([
  [{ sinceMs: 15_000, untilMs: 17_000 }, 14, 17],
  [{ sinceMs: 15_000 }, 14, Infinity],
  [{ sinceMs: 99_000 }, 20, Infinity],
  [{ sinceMs: 4000, untilMs: 5000 }, 3, 8],
  [{ sinceMs: 0 }, 1, Infinity],
])('the log and the snapshots limit %o to the revisions after %s, up to %s', async (times, after, last) => {
  const sources = { pieces: [samplePiece(10, 20, EACH)], snapshots: [snapshotAt(3), snapshotAt(8)] };
  expect(await chooseRevisions(sources, times, signal)).toEqual({ afterRevision: after, lastRevision: last });
});

test('snapshots of another cluster, or from before a loss of data, are no part of the history', () => {
  const all = [
    snapshotAt(1),
    snapshotAt(2, { endsHistory: true }),
    snapshotAt(3),
    snapshotAt(4, { grade: 'raw' }),
  ];
  const foreign = snapshotAt(5, { clusterId: '1'.repeat(16) });
  const chains = chainsOf({ snapshots: [...all, foreign].filter(canBeLatest), pieces: [] });
  const own = chains.find(({ clusterId }) => clusterId === CLUSTER_ID);
  expect(sinceLastEnd(own?.snapshots ?? []).map(({ revision }) => revision)).toEqual([3]);
});
