import { expect, test } from 'vitest';
import { snapshotRelation } from '../../../../src/backup/histories/ancestry.ts';
import { chooseHistory } from '../../../../src/backup/histories/choose-history.ts';
import { mapHistories } from '../../../../src/backup/histories/map-histories.ts';
import { windowFor } from '../../../../src/backup/offsite/stored-log/stored-window.ts';
import {
  chooseBase,
  chooseNewest,
  chooseRevision,
  chooseTime,
  type PointSources,
} from '../../../../src/backup/points/choose-point.ts';
import { asAgentError, type AgentError } from '../../../../src/base/errors/agent-error.ts';
import type { Generation } from '../../../../src/formats/cluster/generation.ts';
import type { PieceSummary } from '../../../../src/formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

const [OLD, NEW] = ['00000000000000aa', '00000000000000bb'];

/** Entry N was committed at second N, and makes revision N. */
function piece(firstIndex: number, lastIndex: number, changes: Partial<PieceSummary> = {}): PieceSummary {
  const times = { afterMs: (firstIndex - 1) * 1000, firstMs: firstIndex * 1000, lastMs: lastIndex * 1000 };
  const name = `${firstIndex}-${lastIndex}`;
  return {
    name,
    clusterId: OLD,
    firstIndex,
    lastIndex,
    ...times,
    revisionAtMost: lastIndex,
    sizeBytes: 1,
    ...changes,
  };
}

function snapshot(index: number, changes: Partial<SnapshotManifest> = {}): SnapshotManifest {
  const takenAt = new Date(index * 1000).toISOString();
  const position = { consistentIndex: index, revision: index, compactRevision: index };
  return sampleManifest({ id: `s${index}`, ...position, takenAt, ...changes });
}

function sources(
  pieces: PieceSummary[],
  snapshots: SnapshotManifest[],
  generations: Generation[] = [],
  copies: SnapshotManifest[] = [],
): PointSources {
  const current = generations.findLast(({ revokedBy }) => revokedBy === undefined)?.clusterId ?? OLD;
  const lineage: PointSources['lineage'] = (position) => snapshotRelation(position, current, generations);
  const store = {
    copies: copies.map((manifest) => ({ manifest, storedAtMs: 0, writerId: manifest.clusterId })),
  };
  const { byTime } = chooseHistory(mapHistories({ snapshots, pieces, lineage, store }), {
    by: 'point',
    mayBeForeign: true,
  });
  return { chains: byTime, snapshots: [...snapshots, ...copies], generations, lineage };
}

function refusal(choose: () => unknown): AgentError {
  try {
    choose();
  } catch (error) {
    return asAgentError(error);
  }
  throw new Error('the point was accepted');
}

const GAP = sources(
  [piece(1, 20), piece(21, 40), piece(61, 100)],
  [snapshot(10), snapshot(30), snapshot(70)],
);

function baseAt(all: PointSources, atMs: number, index = Math.floor(atMs / 1000)) {
  return chooseBase(chooseTime(all, atMs).route, { index, quietIndex: index, lastIndex: index }, atMs);
}

test('a time begins at the last snapshot up to its entry, whatever the date of that says', () => {
  expect([29_999, 30_000].map((atMs) => baseAt(GAP, atMs)?.index)).toEqual([10, 30]);
  const dated = (atMs: number) =>
    sources(
      [piece(1, 40)],
      [snapshot(10), snapshot(30, { takenAt: new Date(atMs).toISOString(), history: { index: 30 } })],
    );
  expect(baseAt(dated(12_000), 29_000)?.index).toBe(10);
  expect(baseAt(dated(50_000), 31_000)?.index).toBe(30);
});

test.each([{ durationMs: 2000 }, { history: { index: 30, lastIndex: 32 } }])(
  'a snapshot of etcd 3.4 with %o is no base until all that it can have is committed',
  (changes) => {
    const slow = sources([piece(1, 40)], [snapshot(10), snapshot(30, { etcdVersion: '3.4.23', ...changes })]);
    expect([31_000, 32_000].map((atMs) => baseAt(slow, atMs)?.index)).toEqual([10, 30]);
  },
);

test.each([
  [50_000, 'LOG_GAP', [40_000, 70_000]],
  [65_000, 'LOG_GAP', [40_000, 70_000]],
  [9999, 'POINT_UNAVAILABLE', [10_000, 100_000]],
  [100_001, 'POINT_UNAVAILABLE', [10_000, 100_000]],
])('the time %i is refused with %s, and with ends that are accepted', (atMs, code, ends) => {
  const error = refusal(() => chooseTime(GAP, atMs));
  expect(error.code).toBe(code);
  expect(Object.values(error.details).map((end) => Date.parse(String(end)))).toEqual(ends);
  for (const end of Object.values(error.details)) expect(error.message).toContain(end);
  for (const end of ends) expect(baseAt(GAP, end)?.takenAtMs).toBeLessThanOrEqual(end);
});

test('entries that were read after a pause have revisions, but no time', () => {
  const paused = sources([piece(1, 20), piece(21, 60, { firstMs: 50_000 })], [snapshot(10)]);
  expect(refusal(() => chooseTime(paused, 30_000)).code).toBe('LOG_GAP');
  expect(chooseRevision(paused, 30)).toMatchObject({ base: { index: 10 } });
});

test('a revision is replayed if a log leads there, and else cut from a snapshot', () => {
  const long = snapshot(70, { compactRevision: 25 });
  const both = sources([piece(1, 40)], [snapshot(10), snapshot(30), long]);
  expect(chooseRevision(both, 30)).toMatchObject({ base: { index: 10 } });
  expect(chooseRevision(both, 41)).toEqual({ snapshot: long });
  expect(chooseRevision(sources([], [long]), 25)).toEqual({ snapshot: long });
  expect(refusal(() => chooseRevision(sources([], [long]), 24)).message).toContain('begin with revision 25');
  expect(refusal(() => chooseRevision(GAP, 50))).toMatchObject({
    code: 'LOG_GAP',
    message: expect.stringMatching(/--at 1970-01-01T00:00:40Z.* and revision 70$/) as string,
  });
});

test.each<Partial<SnapshotManifest>>([
  { grade: 'raw' },
  { clusterId: NEW },
  { logEnd: { term: 2, index: 10, committedRevision: 9 } },
])('a snapshot with %o is no base', (changes) => {
  const error = refusal(() => chooseTime(sources([piece(1, 40)], [snapshot(10, changes)]), 20_000));
  expect(error.code).toBe('POINT_UNAVAILABLE');
});

test('the newest point is the end of the last pieces that have a base, or a later snapshot', () => {
  expect(chooseNewest(GAP, OLD)).toMatchObject({ base: { index: 70 }, lastIndex: 100 });
  expect(chooseNewest({ ...GAP, snapshots: GAP.snapshots.slice(0, 1) }, OLD)).toMatchObject({
    lastIndex: 40,
  });
  const later = sources(
    GAP.chains.flatMap(({ pieces }) => pieces),
    [snapshot(10), snapshot(50)],
  );
  expect(chooseNewest(later, OLD)).toMatchObject({ base: { index: 50 }, route: undefined });
});

const RESTORE: Generation = {
  operation: '19700101T000045Z-aaaaaa',
  clusterId: NEW,
  parentClusterId: OLD,
  source: OLD,
  restoredRevision: 20,
  snapshotId: 's20',
  finishedAt: new Date(50_000).toISOString(),
};
/** It kept the revision, and served from second 50 to 80. */
const RESTORED = {
  piece: piece(1, 30, { clusterId: NEW, afterMs: undefined, firstMs: 50_000, lastMs: 80_000 }),
  base: snapshot(5, { id: 'new', clusterId: NEW, revision: 20, takenAt: new Date(55_000).toISOString() }),
};

test('a time before a restore belongs to the earlier cluster, and a revision to the present history', () => {
  const all = sources([piece(1, 40), RESTORED.piece], [snapshot(10), RESTORED.base], [RESTORE]);
  const clusterOf = (revision: number): unknown => chooseRevision(all, revision);
  expect([35_000, 60_000].map((atMs) => chooseTime(all, atMs).route.clusterId)).toEqual([OLD, NEW]);
  expect([15, 25].map(clusterOf)).toMatchObject([
    { route: { clusterId: OLD } },
    { route: { clusterId: NEW } },
  ]);
});

test('after an undo, the old log goes on, but does not stand for the time of the restored cluster', () => {
  const undone = [{ ...RESTORE, revokedBy: '19700101T000118Z-bbbbbb' }];
  const old = [piece(1, 40), piece(41, 50, { afterMs: 89_000, firstMs: 90_000, lastMs: 99_000 })];
  const all = sources([...old, RESTORED.piece], [snapshot(10), RESTORED.base], undone);
  expect([60_000, 79_000, 95_000].map((atMs) => chooseTime(all, atMs).route.clusterId)).toEqual([
    NEW,
    NEW,
    OLD,
  ]);
  expect(refusal(() => chooseTime(sources(old, [snapshot(10)], undone), 60_000)).code).toBe('LOG_GAP');
});

test('a snapshot from after a wipe is no base for the earlier log with the same cluster ID', () => {
  const wiped = piece(1, 18, { origin: 'b'.repeat(64), afterMs: undefined, firstMs: 45_000, lastMs: 60_000 });
  const ofWiped = snapshot(15, { id: 'wiped', takenAt: new Date(50_000).toISOString() });
  const all = sources([wiped, piece(1, 40, { origin: 'a'.repeat(64) })], [snapshot(10), ofWiped]);
  expect(chooseRevision(all, 30)).toMatchObject({ base: { index: 10 } });
  expect(chooseNewest(all, OLD)).toMatchObject({ base: { index: 10 }, lastIndex: 40 });
  expect(baseAt(all, 55_000, 18)?.manifest.id).toBe('wiped');
});

test('the cluster of new hosts does not stand for the one in the store', () => {
  const besideOwn = (revisionAtMost: number): PointSources => {
    const stored = [piece(1, 40, { clusterId: NEW }), piece(61, 100, { clusterId: NEW })];
    const copies = [10, 70].map((index) => snapshot(index, { clusterId: NEW }));
    return sources(
      [piece(1, 200, { revisionAtMost }), ...stored],
      [snapshot(5, { revision: 1 })],
      [],
      copies,
    );
  };
  expect([1, 20, 200].map((revision) => chooseTime(besideOwn(revision), 30_000).route.clusterId)).toEqual([
    NEW,
    NEW,
    OLD,
  ]);
  expect(refusal(() => chooseTime(besideOwn(1), 50_000)).code).toBe('LOG_GAP');
  expect(refusal(() => chooseTime(besideOwn(1), 150_000)).message).toContain('is after the log');
  const alone = sources([piece(1, 40, { revisionAtMost: 1 })], [snapshot(5, { revision: 1 })]);
  expect(baseAt(alone, 30_000)?.index).toBe(5);
});

test('only the stored log around a point is listed', () => {
  const copies = [1000, 2000, 3000, 4000].map((index) => snapshot(index));
  expect(windowFor({ by: 'now' }, copies)).toEqual({ sinceMs: 2_940_000 });
  expect(windowFor({ by: 'time', atMs: 2_500_000 }, copies)).toEqual({
    sinceMs: 940_000,
    untilMs: 2_500_000,
  });
  expect(windowFor({ by: 'revision', revision: 3500 }, copies)).toEqual({
    sinceMs: 1_940_000,
    untilMs: 4_060_000,
  });
  expect(windowFor({ by: 'revision', revision: 5 }, copies)).toEqual({});
});
