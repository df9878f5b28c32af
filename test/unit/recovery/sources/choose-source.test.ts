import { expect, test } from 'vitest';
import { snapshotRelation } from '../../../../src/backup/histories/ancestry.ts';
import type { Piece } from '../../../../src/backup/pieces/log-source.ts';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import type { WantedPoint } from '../../../../src/formats/log/point.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { fetchPointCommand } from '../../../../src/health/advice/commands/commands.ts';
import { assessCluster } from '../../../../src/health/assessment/assess-cluster.ts';
import {
  chooseReplay,
  chooseSource,
  pointOfRequest,
  type Wish,
} from '../../../../src/recovery/sources/choose-source.ts';
import { findUnread } from '../../../../src/recovery/sources/find-unread.ts';
import { reachNewest } from '../../../../src/recovery/sources/newest-point.ts';
import type { PointSurvey } from '../../../../src/recovery/sources/point-survey.ts';
import type { SourceTask } from '../../../../src/recovery/sources/source-task.ts';
import { NO_STORE } from '../../../../src/recovery/sources/view-store.ts';
import { usingBase, withOtherSources } from '../../../../src/recovery/sources/with-other-sources.ts';
import { withinHistory, type ChosenSurvey } from '../../../../src/recovery/sources/within-history.ts';
import { CLUSTER_ID, samplePiece } from '../../../support/log/sample-pieces.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

const OTHER = '00000000000000bb';
const { signal } = new AbortController();

function snapshot(index: number, changes: Partial<SnapshotManifest> = {}): SnapshotManifest {
  const takenAt = new Date(index * 1000).toISOString();
  const position = { consistentIndex: index, revision: index, compactRevision: index };
  return sampleManifest({ id: `s${index}`, clusterId: CLUSTER_ID, ...position, takenAt, ...changes });
}

function surveyOf(
  pieces: Piece[],
  onHosts: SnapshotManifest[],
  stored: SnapshotManifest[] = [],
  mayBeForeign = false,
): ChosenSurvey {
  const assessment = assessCluster({
    hosts: [],
    silent: [],
    openUrls: [],
    declaredDead: [],
  });
  const sound = onHosts.map((manifest) => ({ manifest, holders: ['h1'] }));
  const copies = stored.map((manifest) => ({ manifest, storedAtMs: 0, writerId: manifest.clusterId }));
  const survey: PointSurvey = {
    hosts: { assessment, sound, knownIds: new Set(), doubtOf: () => undefined },
    store: { ...NO_STORE, copies: stored, facts: { copies } },
    snapshots: [...onHosts, ...stored],
    pieces,
    silent: [],
    failedReads: [],
    generations: [],
    lineage: (position) => snapshotRelation(position, CLUSTER_ID, []),
  };
  return withinHistory(survey, { wanted: { by: 'now' }, mayBeForeign, commandFor: fetchPointCommand });
}

function choose(survey: ChosenSurvey, wanted: WantedPoint, more: Partial<Wish> = {}) {
  return chooseSource(survey, { wanted, mayCut: false, ...more });
}

const GAP = surveyOf(
  [samplePiece(1, 40), samplePiece(61, 100)],
  [snapshot(10), snapshot(30), snapshot(70, { compactRevision: 45 })],
);

test('only the plain restore with the log means the newest point', () => {
  const plain = { source: { from: 'latest' }, discardCurrent: false } as const;
  expect(pointOfRequest(plain, true)).toEqual({ by: 'now' });
  expect(pointOfRequest(plain, false)).toBeUndefined();
  expect(pointOfRequest({ ...plain, discardCurrent: true }, true)).toBeUndefined();
  expect(pointOfRequest({ ...plain, source: { from: 'snapshot', id: 'latest' } }, true)).toBeUndefined();
});

test.each([
  [
    { by: 'time', atMs: 35_000 },
    { from: 'log to time', route: { lastIndex: 40 } },
  ],
  [
    { by: 'revision', revision: 20 },
    { from: 'log to revision', base: { index: 10 } },
  ],
  [
    { by: 'revision', revision: 70 },
    { from: 'snapshot', snapshot: { id: 's70' } },
  ],
  [
    { by: 'revision', revision: 50 },
    { from: 'refused cut', snapshot: { id: 's70' } },
  ],
  [
    { by: 'revision', revision: 50, snapshot: 's70' },
    { from: 'snapshot', revision: 50 },
  ],
  [{ by: 'now' }, { from: 'newest', snapshot: { id: 's70' }, hasAllWrites: false }],
] as const)('%o comes from %o', (wanted, source) => {
  expect(choose(GAP, wanted)).toMatchObject(source);
});

test('a cut is allowed on request, and a point that nothing has is refused', () => {
  expect(choose(GAP, { by: 'revision', revision: 50 }, { mayCut: true }).from).toBe('snapshot');
  expect(() => choose(GAP, { by: 'time', atMs: 50_000 })).toThrow('in a gap of the log');
  expect(() => choose(GAP, { by: 'revision', revision: 20, snapshot: 's9' })).toThrow('no host has s9');
  expect(() => choose(surveyOf([], []), { by: 'now' })).toThrow('no verified snapshot');
});

test('new hosts take the cluster in the store only if another cluster may count', () => {
  const newestIf = (mayBeForeign: boolean) =>
    choose(surveyOf([], [snapshot(1)], [snapshot(50, { clusterId: OTHER })], mayBeForeign), { by: 'now' });
  expect([false, true].map(newestIf)).toMatchObject([
    { snapshot: { id: 's1' } },
    { snapshot: { id: 's50' } },
  ]);
});

test('a replay begins on a host, if that leads as far as a base in the store', () => {
  const baseWith = (piece: Piece) =>
    chooseReplay(surveyOf([piece], [snapshot(10)], [snapshot(30)]), snapshot(30));
  expect(baseWith(samplePiece(1, 40)).reach).toMatchObject({ base: { index: 10 }, lastIndex: 40 });
  expect(baseWith(samplePiece(21, 40)).reach).toMatchObject({ base: { index: 30 }, lastIndex: 40 });
});

test('the choice is made again without a base that turns out to be damaged', async () => {
  const reached = await withOtherSources({ signal }, GAP, async (left, problems) => {
    const source = choose(left, { by: 'revision', revision: 35 });
    const base = 'base' in source ? source.base.manifest : snapshot(0);
    const damaged = new AgentError('SNAPSHOT_DAMAGED', 's30 is damaged');
    await usingBase(base, () => (base.id === 's30' ? Promise.reject(damaged) : Promise.resolve()));
    return { id: base.id, problems };
  });
  expect(reached).toEqual({ id: 's10', problems: ['s30 is damaged'] });
});

test('the newest point before a gap names the writes that it lacks', async () => {
  const base = snapshot(40);
  const survey = surveyOf([samplePiece(1, 40), samplePiece(61, 100)], [base]);
  const source = { from: 'newest', snapshot: base, hasAllWrites: false } as const;
  const { manifest, warnings } = await reachNewest({ signal } as SourceTask, survey, source);
  expect(manifest).toBe(base);
  expect(warnings).toEqual([expect.stringMatching(/gap after \S+00:00:40Z.* to \S+00:01:40Z are missing/)]);
});

test('a source that was not read holds up a point only if it can have newer writes', () => {
  const reached = snapshot(30);
  const unread = (changes: Partial<ChosenSurvey>) =>
    findUnread({ ...surveyOf([samplePiece(1, 30)], [reached]), ...changes }, reached, {
      isDefault: false,
      ownsStore: true,
    });
  const copy = (revision: number) => ({
    store: {
      ...NO_STORE,
      unread: [
        { id: `20261228T170000Z-h1-r${revision}-abcdef`, state: 'unreadable' as const, problem: '403' },
      ],
    },
  });

  expect(unread({ silent: [{ name: 'h2', problem: 'no link' }] })).toEqual([
    'h2 can have newer writes, but was not read: no link',
  ]);
  expect(unread({ silent: [{ name: 'h2', problem: 'no log', isOlder: true }] })).toEqual([]);
  expect(unread(copy(31))).toHaveLength(1);
  expect(unread(copy(30))).toEqual([]);
  expect(unread({ failedReads: ['503'] })).toEqual([]);
  expect(
    unread({ failedReads: ['503'], chains: surveyOf([samplePiece(1, 40)], [reached]).chains }),
  ).toHaveLength(1);
});
