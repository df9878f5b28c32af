import fc from 'fast-check';
import { expect, test } from 'vitest';
import { newestFirst, type Lineage } from '../../../../../src/backup/catalog/ranking/ranking.ts';
import {
  applyKeepRules,
  type KeepDecision,
  type KeepPolicy,
} from '../../../../../src/backup/catalog/retention/keep-rules.ts';
import { isVerified } from '../../../../../src/backup/catalog/verify/grade.ts';
import type { SnapshotManifest } from '../../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';
import { anyPolicyUpTo } from '../any-policy.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** One snapshot every six hours, newest first. The newest is from Wednesday, 2026-12-23, 18:00. */
function everySixHours(count: number): SnapshotManifest[] {
  const newestMs = Date.parse('2026-12-23T18:00:00Z');
  return Array.from({ length: count }, (_, index) =>
    sampleManifest({
      id: String(index),
      grade: 'hashed',
      revision: count - index,
      takenAt: new Date(newestMs - index * 6 * HOUR_MS).toISOString(),
    }),
  );
}

function keptOf(decisions: readonly KeepDecision[]): string {
  return decisions
    .filter(({ isKept }) => isKept)
    .map(({ manifest }) => manifest.id)
    .join(' ');
}

test.each<[string, KeepPolicy, string]>([
  ['the last ones', { last: 3 }, '0 1 2'],
  ['the newest of each hour', { hourly: 3 }, '0 1 2'],
  ['the newest of each day', { daily: 3 }, '0 4 8'],
  ['the newest of each week, which ends on Sunday', { weekly: 3 }, '0 12 40'],
  ['the newest of each month', { monthly: 2 }, '0 92'],
  ['all that are at most a day older than the newest', { withinMs: DAY_MS }, '0 1 2 3 4'],
  ['what one of several rules keeps', { last: 2, daily: 2, monthly: 2 }, '0 1 4 92'],
  ['the newest verified one, also without a rule', {}, '0'],
])('keeps %s', (_rule, policy, kept) => {
  expect(keptOf(applyKeepRules(everySixHours(120), policy))).toBe(kept);
});

test('names the rules that keep a snapshot', () => {
  const [newest, second] = applyKeepRules(everySixHours(8), {
    last: 1,
    daily: 2,
    withinMs: 6 * HOUR_MS,
  });

  expect(newest?.reasons).toEqual(['newest verified', 'last', 'daily', 'within']);
  expect(second).toMatchObject({ isKept: true, reasons: ['within'] });
});

test('one snapshot with a date in 2031 does not remove what `within` keeps', () => {
  const all = everySixHours(8);
  const wrong = sampleManifest({ id: 'wrong', grade: 'hashed', takenAt: '2031-01-01T00:00:00Z' });
  const policy = { withinMs: DAY_MS };

  expect(keptOf(applyKeepRules([wrong, ...all], policy))).toBe(
    `wrong ${keptOf(applyKeepRules(all, policy))}`,
  );
});

interface Scene {
  readonly stored: readonly SnapshotManifest[];
  readonly policies: readonly [KeepPolicy, KeepPolicy];
  readonly lineageOf: Readonly<Record<string, Lineage>>;
}

const CLUSTERS = ['00000000000000aa', '00000000000000bb'];
const anyDate = fc.date({ min: new Date('1970-01-01'), max: new Date('2040-01-01'), noInvalidDate: true });

const anyManifest = fc
  .record({
    grade: fc.constantFrom('raw' as const, 'hashed' as const, 'booted' as const, 'failed' as const),
    revision: fc.nat({ max: 12 }),
    // Clocks of hosts are right, or anything else.
    takenAt: fc
      .oneof(
        fc.nat({ max: 60 }).map((days) => new Date(Date.parse('2026-12-01') - days * DAY_MS)),
        anyDate,
      )
      .map((date) => date.toISOString()),
    clusterId: fc.constantFrom(...CLUSTERS),
  })
  .map((facts) => sampleManifest(facts));

const anyPolicy = anyPolicyUpTo(5);

const anyScene: fc.Arbitrary<Scene> = fc.record({
  stored: fc
    .array(anyManifest, { maxLength: 20 })
    .map((manifests) => manifests.map((manifest, index) => ({ ...manifest, id: `s${index}` }))),
  policies: fc.tuple(anyPolicy, anyPolicy),
  lineageOf: fc.record({
    [CLUSTERS[0] ?? '']: fc.constant<Lineage>('own'),
    [CLUSTERS[1] ?? '']: fc.constantFrom<Lineage>('own', 'discarded', 'foreign'),
  }),
});

/** What one pruner removes. It sees the store in its own order, and can have another policy. */
type Prune = (listed: readonly SnapshotManifest[], policy: KeepPolicy, scene: Scene) => readonly string[];

const prune: Prune = (listed, policy, { lineageOf }) => {
  const lineage = ({ clusterId = '' }: SnapshotManifest): Lineage => lineageOf[clusterId] ?? 'unknown';
  return applyKeepRules(newestFirst(listed, { lineage }), policy)
    .filter(({ isKept }) => !isKept)
    .map(({ manifest }) => manifest.id);
};

/** Two pruners list the same store at once, and remove what each of them chose. */
function expectNewestStay(pruneOf: (pruner: 0 | 1) => Prune, runs: fc.Parameters<[Scene]>): void {
  fc.assert(
    fc.property(anyScene, (scene) => {
      const { stored, policies } = scene;
      const removed = new Set([
        ...pruneOf(0)(stored, policies[0], scene),
        ...pruneOf(1)([...stored].reverse(), policies[1], scene),
      ]);
      const lineage = ({ clusterId = '' }: SnapshotManifest): Lineage =>
        scene.lineageOf[clusterId] ?? 'unknown';
      const all = newestFirst(stored, { lineage });
      for (const isWanted of [isVerified, ({ grade }: SnapshotManifest) => grade === 'booted']) {
        const newest = all.find(isWanted);
        if (newest !== undefined) expect(removed).not.toContain(newest.id);
      }
    }),
    runs,
  );
}

test(
  'two pruners with any clocks and policies leave the newest verified and the newest booted snapshot',
  { timeout: 120_000 },
  () => {
    expectNewestStay(() => prune, { numRuns: 10_000 });
  },
);

// The rarest mistake shows in one of about 3,000 scenes.
const UNTIL_FOUND = { numRuns: 200_000, endOnFailure: true };

test.each<[string, Prune]>([
  [
    'orders by its clock',
    (listed, policy, { lineageOf }) => {
      const lineage = ({ clusterId = '' }: SnapshotManifest): Lineage => lineageOf[clusterId] ?? 'unknown';
      const order = { lineage, nowMs: Date.parse('2026-06-01') };
      return applyKeepRules(newestFirst(listed, order), policy)
        .filter(({ isKept }) => !isKept)
        .map(({ manifest }) => manifest.id);
    },
  ],
  [
    'forgets the newest booted one',
    (...prunes) => {
      const [listed, policy] = prunes;
      const hidden = listed.map((each) =>
        each.grade === 'booted' ? { ...each, grade: 'hashed' as const } : each,
      );
      return prune(hidden, policy, prunes[2]);
    },
  ],
])('the test above fails if one of the pruners %s', { timeout: 120_000 }, (_mistake, wrong) => {
  expect(() => {
    expectNewestStay((pruner) => (pruner === 0 ? prune : wrong), UNTIL_FOUND);
  }).toThrow('Property failed');
});
