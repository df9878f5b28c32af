import { expect, test } from 'vitest';
import { chainsOf } from '../../../../../src/backup/histories/group-files.ts';
import { rankClusters } from '../../../../../src/backup/histories/rank-clusters.ts';
import type { OffsiteCopy } from '../../../../../src/backup/offsite/store/offsite-copy.ts';
import { findOtherCluster } from '../../../../../src/backup/offsite/stored-copies/clusters-in-store.ts';
import type { PieceSummary } from '../../../../../src/formats/log/log-piece.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';

const HOUR_MS = 3_600_000;
const RAISED = 1_000_000_000;

type Row = readonly [clusterId: string, hour: number, revision: number];

/** Copies of 0.1.0, which have no record of their upload. The highest revision comes first. */
function copiesOf(rows: readonly Row[]): OffsiteCopy[] {
  return rows
    .toSorted((a, b) => b[2] - a[2] || b[1] - a[1])
    .map(([clusterId, hour, revision]) => {
      const at = new Date(hour * HOUR_MS).toISOString();
      const manifest = sampleManifest({ id: `${clusterId} ${hour}`, clusterId, revision, takenAt: at });
      const stored = { sizeBytes: 1, sha256: '', encoding: ['zstd'] as ['zstd'], by: 'h1', at };
      return { manifest: { ...manifest, stored }, storedAtMs: hour * HOUR_MS };
    });
}

function rank(copies: readonly OffsiteCopy[], pieces: readonly PieceSummary[] = []) {
  return rankClusters(chainsOf({ snapshots: copies.map(({ manifest }) => manifest), pieces }));
}

// prettier-ignore
const STORIES: [string, Row[], string, string | undefined][] = [
  ['a restored cluster replaces the one before it', [['a', 1, 100], ['b', 2, RAISED + 90]], 'b 2', undefined],
  ['an empty new cluster does not', [['a', 1, RAISED + 100], ['empty', 2, 3]], 'a 1', undefined],
  ['production wins over a practice restore', [['prod', 1, 10], ['drill', 2, RAISED + 11], ['prod', 3, 12]], 'prod 3', 'drill 2'],
  ['also if that stored last', [['prod', 1, 10], ['drill', 2, RAISED + 11], ['prod', 3, 12], ['drill', 4, RAISED + 50]], 'prod 3', 'drill 4'],
  ['also if that stored first', [['drill', 1, RAISED + 11], ['prod', 2, 12]], 'prod 2', undefined],
  ['also after its own restore', [['prod', 1, 10], ['drill', 2, RAISED + 11], ['prod', 3, 12], ['next', 4, 2 * RAISED + 11]], 'next 4', 'drill 2'],
  ['a member without quorum that still takes snapshots is no rival', [['a', 1, 100], ['b', 2, RAISED + 100], ['a', 3, 100]], 'b 2', undefined],
  ['after a move, the cluster that went on wins', [['old', 1, 10], ['new', 2, RAISED + 10], ['old', 3, 11], ['new', 100, RAISED + 99]], 'new 100', undefined],
];

test.each(STORIES)('the newest data: %s', (_name, rows, newest, rival) => {
  const found = rank(copiesOf(rows));
  expect([found?.newest.id, found?.second?.id]).toEqual([newest, rival]);
});

test('the log shows that a cluster goes on after an undo, but entries that were only found late do not', () => {
  // prettier-ignore
  const copies = copiesOf([['a', 1, 100], ['undone', 2, RAISED + 90]]);
  const piece = { name: '', clusterId: 'a', firstIndex: 1, lastIndex: 2, sizeBytes: 1, lastMs: 4 * HOUR_MS };
  const newestWith = (afterHour: number, firstHour: number) =>
    rank(copies, [{ ...piece, afterMs: afterHour * HOUR_MS, firstMs: firstHour * HOUR_MS }])?.newest.id;
  expect([newestWith(3, 4), newestWith(1.5, 3), newestWith(1.5, 4)]).toEqual(['a 1', 'a 1', 'undone 2']);
});

test('two clusters that store at the same time find each other, until one has stopped for two days', () => {
  // prettier-ignore
  const copies = copiesOf([['prod', 1, 10], ['drill', 2, RAISED + 11], ['prod', 3, 12]]);
  const otherOf = (id: string, hour: number, undoneIds: string[] = []) =>
    findOtherCluster({ copies, storeNowMs: hour * HOUR_MS }, { id, undoneIds })?.clusterId;
  expect([otherOf('prod', 4), otherOf('drill', 4)]).toEqual(['drill', 'prod']);
  expect([otherOf('prod', 51), otherOf('prod', 4, ['drill']), otherOf('new', 4)]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
});

test('the cluster before a restore is no second one, also if its snapshot is stored late', () => {
  // prettier-ignore
  const [restored, old] = copiesOf([['a', 1, 100], ['b', 2, RAISED + 100]]) as [OffsiteCopy, OffsiteCopy];
  const late = { ...old, storedAtMs: 3 * HOUR_MS };
  const stored = { ...old.manifest.stored, at: new Date(late.storedAtMs).toISOString() };
  const byCluster = (clusterId: string) => ({
    ...late,
    manifest: { ...old.manifest, stored },
    upload: { recipients: [], clusterId },
  });
  const otherWith = (copy: OffsiteCopy) =>
    findOtherCluster({ copies: [restored, copy], storeNowMs: 4 * HOUR_MS }, { id: 'b', undoneIds: [] })
      ?.clusterId;
  expect([old, late, byCluster('b'), byCluster('a')].map(otherWith)).toEqual([
    undefined,
    undefined,
    undefined,
    'a',
  ]);
});
