import fc from 'fast-check';
import { expect, test } from 'vitest';
import { newestFirst } from '../../../../../src/backup/catalog/ranking/ranking.ts';
import {
  chooseExpired,
  chooseForRoom,
  decideRetention,
  findEndedHistory,
  whyKept,
  type RetentionRule,
} from '../../../../../src/backup/catalog/retention/retention.ts';
import { isVerified } from '../../../../../src/backup/catalog/verify/grade.ts';
import type { Grade, SnapshotManifest } from '../../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';

const LETTERS: Record<string, Grade> = { r: 'raw', h: 'hashed', b: 'booted', f: 'failed' };

/** `h1 f2`: a hashed snapshot of revision 1 and a failed one of revision 2. `i`: a hashed import. */
function history(words: string): SnapshotManifest[] {
  return words.split(' ').map((word) =>
    sampleManifest({
      id: word,
      grade: LETTERS[word.charAt(0)] ?? 'hashed',
      trigger: word.startsWith('i') ? 'import' : 'schedule',
      revision: Number(word.slice(1)),
    }),
  );
}

function keepLast(keep: number): RetentionRule {
  return { keep: { last: keep }, keepReceived: keep };
}

function sorted(manifests: readonly SnapshotManifest[]): SnapshotManifest[] {
  return newestFirst(manifests, { lineage: () => 'own', nowMs: Date.parse('2026-12-01T00:00:00Z') });
}

test.each([
  ['nothing goes while there are no more than the number kept', 'h1 b2 h3', 3, ''],
  ['the oldest verified go first', 'h3 h1 h2 b4', 2, 'h1 h2'],
  ['failed ones never push out good ones', 'h1 h2 f3 f4 f5', 2, ''],
  ['a failed one goes when enough newer verified ones exist', 'f1 h2 h3', 2, 'f1'],
  ['a failed one stays while too few newer verified ones exist', 'h1 f2 h3', 2, ''],
  ['unverified ones never push out verified ones', 'h1 r2 r3 r4', 2, 'r2'],
  ['verified ones never push out unverified ones', 'r1 h2 h3 h4', 2, 'h2'],
  ['what a person brought stays, and does not count', 'i1 h2 i3 h4 h5', 2, 'h2'],
  ['to keep none means to keep one', 'h1 h2', 0, 'h1'],
])('%s', (_rule, words, keep, expired) => {
  expect(chooseExpired(sorted(history(words)), keepLast(keep)).join(' ')).toBe(expired);
});

test.each([
  ['only what is needed goes, the oldest first', 'h1 h2 h3 h4', 2, 1, 'h1'],
  ['newer ones go too if the expired ones are too small', 'h1 h2 h3 h4', 3, 3, 'h1 h2 h3'],
  ['nothing goes in vain', 'h1 h2 h3 h4', 4, 4, ''],
  ['expired ones go even if the space cannot be reached', 'h1 h2 h3 h4', 3, 9, 'h1'],
  ['the newest verified one stays', 'h1 h2 r3 r4', 9, 2, 'h1 r3'],
  ['what a person brought stays', 'i1 h2 h3', 9, 1, 'h2'],
  ['the newest booted one goes last', 'h1 b2 h3 h4', 9, 3, 'h1 h3 b2'],
])('room for a new snapshot: %s', (...[, words, keep, missingBytes, removed]) => {
  const all = sorted(history(words)).map((manifest) => ({ ...manifest, sizeBytes: 1 }));
  expect(chooseForRoom(all, { ...keepLast(keep), missingBytes }).join(' ')).toBe(removed);
});

test('keeps snapshots in use, and the one just taken from a member that is behind', () => {
  const expired = chooseExpired(sorted(history('h1 h2 h3 h9')), {
    ...keepLast(1),
    protect: new Set(['h1', 'h3']),
  });

  expect(expired).toEqual(['h2']);
});

test('a clock that was ahead does not make retention remove the newest data', () => {
  const ahead = history('h1 h2 h3').map((manifest) => ({ ...manifest, takenAt: '2028-01-01T00:00:00.000Z' }));

  expect(chooseExpired(sorted([...ahead, ...history('h4 h5 h6')]), keepLast(3))).toEqual(['h1', 'h2', 'h3']);
});

test('keeps the highest revision of each cluster, verified and unverified', () => {
  const old = history('h7 h8 r9').map((manifest) => ({ ...manifest, clusterId: '00000000000000bb' }));
  const lineage = ({ clusterId }: SnapshotManifest) => (clusterId === '00000000000000bb' ? 'foreign' : 'own');
  const all = newestFirst([...old, ...history('h1 h2 h3')], { lineage, nowMs: 0 });

  expect(all.map(({ id }) => id)).toEqual(['h3', 'h2', 'h1', 'r9', 'h8', 'h7']);
  expect(chooseExpired(all, keepLast(1))).toEqual(['h7', 'h1', 'h2']);
});

test('an empty cluster with the old ID never pushes out the lost data, also after it reached its revision', () => {
  let stored = sorted(history('h7 h8 r9'));
  for (let revision = 1; revision <= 30; revision += 1) {
    const taken = sampleManifest({ id: `new${revision}`, grade: 'hashed', revision });
    stored = sorted([...stored, taken]);
    const ended = findEndedHistory(stored, taken).map(({ id }) => id);
    stored = stored.map((each) => (ended.includes(each.id) ? { ...each, endsHistory: true } : each));
    const expired = chooseExpired(stored, { ...keepLast(2), protect: new Set([taken.id]) });
    stored = stored.filter(({ id }) => !expired.includes(id));
  }
  expect(stored.map(({ id }) => id)).toEqual(['new30', 'new29', 'r9', 'h8']);
  expect(whyKept(stored, 'h8')).toContain('has lost');
  expect(whyKept(stored, 'new30')).toContain('newest verified');
  expect(whyKept(stored, 'new29')).toBeUndefined();
});

test('a cluster that only moves forward leaves no mark on its snapshots', () => {
  const all = sorted(history('h1 h2 r3 h4'));
  for (const taken of all.slice(0, 1)) expect(findEndedHistory(all, taken)).toEqual([]);
});

const anyHistory = fc.uniqueArray(
  fc.record({
    revision: fc.nat({ max: 40 }),
    letter: fc.constantFrom('r', 'h', 'b', 'f', 'i'),
    number: fc.nat({ max: 400 }),
  }),
  { selector: ({ number }) => number, maxLength: 25 },
);

test('whatever happened before, the newest verified snapshot survives, and a second run removes nothing', () => {
  fc.assert(
    fc.property(anyHistory, fc.integer({ min: -1, max: 6 }), (events, keep) => {
      const all = events.map(({ revision, letter, number }) => ({
        ...(history(`${letter}${revision}`)[0] ?? sampleManifest()),
        id: `${letter}${number}`,
      }));
      const expired = new Set(chooseExpired(sorted(all), keepLast(keep)));
      const left = all.filter(({ id }) => !expired.has(id));
      expect(sorted(left).find(isVerified)).toEqual(sorted(all).find(isVerified));
      expect(chooseExpired(sorted(left), keepLast(keep))).toEqual([]);
    }),
  );
});

test('snapshots from a peer never push out own ones, whatever their manifests claim', () => {
  const forged = (words: string): SnapshotManifest[] =>
    history(words).map((manifest) => ({
      ...manifest,
      id: `peer-${manifest.id}`,
      takenAt: '2099-01-01T00:00:00.000Z',
      receivedFrom: 'h2',
    }));
  const own = history('h1 h2 h3 r4');
  const all = sorted([...own, ...forged('h3 h900 b901 h902 r903 r904 i905 h906')]);
  const expired = chooseExpired(all, keepLast(2));

  expect(expired.filter((id) => !id.startsWith('peer-'))).toEqual(chooseExpired(sorted(own), keepLast(2)));
  expect(expired.filter((id) => id.startsWith('peer-'))).toEqual(['peer-h3', 'peer-h900', 'peer-h902']);
  expect(whyKept(all, 'h3')).toContain('newest verified');
  expect(findEndedHistory(all, sampleManifest({ id: 'new', revision: 5 }))).toEqual([]);
});

test('a snapshot from a peer comes after an own one of the same revision', () => {
  const [own, received] = [sampleManifest({ id: 'own' }), sampleManifest({ id: 'peer', receivedFrom: 'h2' })];
  const later = { ...received, takenAt: '2026-11-30T00:00:00.000Z' };
  expect(sorted([later, own]).map(({ id }) => id)).toEqual(['own', 'peer']);
});

test('pinned snapshots stay and are not counted, also those from a peer', () => {
  const pin = { at: '2026-12-01T00:00:00.000Z', reason: 'before the upgrade' };
  const own = history('h1 h2 h3 h4').map((each) => (each.id === 'h1' ? { ...each, pin } : each));
  const received = history('h5 h6 h7').map((each) => ({
    ...each,
    ...(each.id === 'h5' ? { pin } : {}),
    receivedFrom: 'h2',
  }));
  const decisions = decideRetention(sorted([...own, ...received]), { keep: { last: 2 }, keepReceived: 1 });

  expect(decisions.filter(({ isKept }) => !isKept).map(({ manifest }) => manifest.id)).toEqual(['h6', 'h2']);
  expect(decisions.at(-1)?.reasons).toEqual(['pinned: before the upgrade']);
});

test('room for a new snapshot: a copy from a peer goes first, unless this host has no other verified one', () => {
  const received = history('h9').map((each) => ({ ...each, receivedFrom: 'h2', sizeBytes: 1 }));
  const own = history('h1 h2').map((each) => ({ ...each, sizeBytes: 1 }));
  const rule = { ...keepLast(9), missingBytes: 1 };

  expect(chooseForRoom(sorted([...received, ...own]), rule)).toEqual(['h9']);
  expect(chooseForRoom(received, rule)).toEqual([]);
});
