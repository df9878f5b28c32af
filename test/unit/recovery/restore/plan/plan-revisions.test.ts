import { expect, test } from 'vitest';
import { snapshotRelation } from '../../../../../src/backup/histories/ancestry.ts';
import type { Generation } from '../../../../../src/formats/cluster/generation.ts';
import type { PlanDecision } from '../../../../../src/formats/recovery/plan.ts';
import { revisionsRaisedSince } from '../../../../../src/health/history/raised-revisions.ts';
import { decideRevisions, revisionWarnings } from '../../../../../src/recovery/restore/plan/revisions.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';

const STEP = 1_000_000_000;

type Seen = Parameters<typeof decideRevisions>[1][number];

function host(revision?: number, stored: number[] = [], more: Partial<Seen> = {}): Seen {
  const etcd = { clusterId: 'aa', memberId: 'bb', version: '3.6.0', members: [], hasQuorum: false };
  return {
    snapshots: stored.map((at) => sampleManifest({ revision: at })),
    generations: [],
    ...(revision === undefined ? {} : { etcd: { ...etcd, revision } }),
    ...more,
  };
}

function stoppedAt(revisionAtMost: number): Seen {
  const log = { clusterId: 'aa', memberId: 'bb', lastTerm: 2, lastIndex: 9, members: [] };
  return host(undefined, [], { data: { ...log, revision: 1, revisionAtMost } });
}

const undone = { ...generation(1, 'aa', 51, STEP), revokedBy: '20261129T150000Z-a1b2c3' };

test.each([
  ['nobody can be read', [host(), host()], 51],
  ['little is lost', [host(51), host(163)], 163],
  ['a later snapshot tells how far the cluster was', [host(51, [600_000_051])], 600_000_051],
  ['earlier restores raised it', [host(20 * STEP + 71)], 20 * STEP + 71],
  ['the member is stopped', [stoppedAt(STEP + 80)], STEP + 80],
  [
    'only the history knows',
    [host(undefined, [], { generations: [generation(1, 'aa', 51, STEP)] })],
    STEP + 51,
  ],
  ['a restore was undone', [host(60, [], { generations: [undone] })], STEP + 51],
  ['a restore was rolled back', [host(60, [], { startedRevision: STEP + 60 })], STEP + 60],
])('the revision passes all that is known by one step: %s', (_case, facts, highest) => {
  const to = highest + STEP;
  expect(decideRevisions({}, facts, 51)).toEqual({ action: 'bump', by: to - 51, to });
});

test('the plan warns if no host would know of an earlier restore', () => {
  const snapshot = { revision: 51, clusterId: 'aa' };
  const decided = { snapshot, revisions: { action: 'bump', by: STEP, to: STEP + 51 } } as PlanDecision;
  const warnings = (facts: Seen & { clusterId?: string }) =>
    revisionWarnings(decided, [
      { ...facts, agent: 'h1', knownMembers: [{ name: 'm1', peerUrls: [], clientUrls: [] }] },
    ]);
  const warning = [expect.stringContaining('no record of earlier restores on h1')];
  expect(warnings(host())).toEqual(warning);
  expect(warnings({ ...stoppedAt(1), clusterId: 'aa' })).toEqual(warning);
  expect(warnings({ ...stoppedAt(70), clusterId: 'cc' })).toEqual(warning);
  expect(warnings(host(undefined, [], { generations: [generation(1, 'aa', 51)] }))).toEqual(warning);
  expect(warnings({ ...host(), clusterId: 'aa' })).toEqual([]);
  expect(warnings({ ...stoppedAt(70), clusterId: 'aa' })).toEqual([]);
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
  const raised = (revision: number): number => revisionsRaisedSince({ revision }, now, chain);
  expect(raised(40)).toBe(2 * STEP);
  expect(raised(51)).toBe(2 * STEP);
  expect(raised(STEP + 60)).toBe(STEP);
  expect(raised(STEP + 65)).toBe(STEP);
  expect(raised(2 * STEP + 80)).toBe(0);
});

test('the second restore of a snapshot includes the step of the first', () => {
  const chain = [
    generation(1, '00000000000000aa', 51, STEP),
    generation(2, '00000000000001aa', 51, 2 * STEP),
  ];
  expect(revisionsRaisedSince({ revision: 51 }, '00000000000002aa', chain)).toBe(2 * STEP);
});

test('a restore of data that an earlier restore discarded makes that data the history again', () => {
  const chain = [
    generation(1, '00000000000000aa', 51, STEP),
    generation(2, '00000000000001aa', 80, 2 * STEP),
  ];
  const relation = (clusterId: string, revision: number) =>
    snapshotRelation({ clusterId, revision }, '00000000000002aa', chain);
  expect(relation('00000000000000aa', 80)).toBe('own');
  expect(relation('00000000000000aa', 81)).toBe('discarded');
  expect(relation('00000000000001aa', STEP + 51)).toBe('discarded');
  expect(revisionsRaisedSince({ revision: 51 }, '00000000000002aa', chain)).toBe(2 * STEP);
});

test('the data of an undone restore is the history again after it was restored', () => {
  const [a, b, c] = ['00000000000000aa', '00000000000001aa', '00000000000002aa'];
  const chain = [
    { ...generation(1, a, 51, STEP), source: a, revokedBy: 'undo' },
    { ...generation(2, a, STEP + 60, STEP), source: b },
  ];
  expect(snapshotRelation({ clusterId: b, revision: STEP + 60 }, c, chain)).toBe('own');
  expect(snapshotRelation({ clusterId: a, revision: 51 }, c, chain)).toBe('own');
  expect(snapshotRelation({ clusterId: a, revision: 52 }, c, chain)).toBe('discarded');
  expect(revisionsRaisedSince({ revision: 51 }, c, chain)).toBe(2 * STEP);
});

test.each([
  ['00000000000000ff', 'discarded'],
  ['unknown', 'unknown'],
])(
  'after the restore of data from cluster %s, a snapshot of the replaced cluster is %s',
  (source, relation) => {
    const chain = [{ ...generation(1, '00000000000000aa', 51, STEP), source }];
    expect(snapshotRelation({ clusterId: '00000000000000aa', revision: 51 }, '00000000000001aa', chain)).toBe(
      relation,
    );
  },
);

test('the revision passes that of an off-site copy', () => {
  expect(decideRevisions({ offsiteRevision: STEP + 70 }, [host()], 51)).toMatchObject({ to: 2 * STEP + 70 });
});
