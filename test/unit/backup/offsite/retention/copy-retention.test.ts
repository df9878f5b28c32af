import { cp, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import * as retention from '../../../../../src/backup/offsite/retention/copy-retention.ts';
import type { OffsiteCopy } from '../../../../../src/backup/offsite/store/offsite-copy.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';
import { anyScene, copyOf, falseRemovals, type Retention, type Scene } from '../two-pruners.ts';

const SOURCES = new URL('../../../../../src/', import.meta.url).pathname;
const DAY_MS = 86_400_000;

function expectRightRemovals(rules: Retention, runs: fc.Parameters<[Scene]>): void {
  fc.assert(
    fc.property(anyScene, (scene) => {
      expect(falseRemovals(scene, rules)).toEqual([]);
    }),
    runs,
  );
}

test(
  'two pruners at once, with any copies, policies, clocks and cut lists, leave the newest verified and the newest booted copy',
  { timeout: 120_000 },
  () => {
    expectRightRemovals(retention, { numRuns: 10_000 });
  },
);

// The rarest mistake shows in one of thousands of scenes. With a random seed, the search can take
// minutes.
const UNTIL_FOUND = { numRuns: 200_000, endOnFailure: true, seed: 1 };
/**
 * The search begins at this scene, which shows the mistake. After a change of the generator, it
 * goes on from there.
 */
const KNOWN_SCENES: Readonly<Record<string, string>> = {
  'forgets the newest verified copy': '5615',
  'believes that a list has all pins': '44851',
};

const MISTAKES: readonly (readonly [mistake: string, file: string, from: string, to: string])[] = [
  [
    'forgets the newest verified copy',
    'backup/catalog/retention/keep-rules.ts',
    'const verified = newestFirst.find(canBeLatest)',
    'const verified = undefined',
  ],
  [
    'forgets the newest booted copy',
    'backup/catalog/retention/keep-rules.ts',
    "newestFirst.find((manifest) => manifest.grade === 'booted' && canBeLatest(manifest))",
    'undefined',
  ],
  [
    'orders by the clocks of the hosts',
    'backup/catalog/ranking/ranking.ts',
    `        a.order - b.order ||
        compareData`,
    `        a.order - b.order || compareTimes(a.manifest, b.manifest) ||
        compareData`,
  ],
  [
    'counts copies that nobody signed',
    'backup/offsite/retention/copy-retention.ts',
    `  const trusted = copies.filter(({ signatureProblem }) => signatureProblem === undefined);
  const dated`,
    `  const trusted = copies;
  const dated`,
  ],
  [
    'removes what is marked',
    'backup/offsite/retention/copy-retention.ts',
    '!isKept && copy.expiredAtMs',
    'copy.expiredAtMs',
  ],
  [
    'does not wait for a day',
    'backup/offsite/retention/copy-retention.ts',
    'copy.expiredAtMs >= MARKED_MS',
    'copy.expiredAtMs >= 0',
  ],
  [
    'believes that a list is whole',
    'backup/offsite/retention/copy-retention.ts',
    'return [...manifests]',
    'return []',
  ],
  [
    'believes that a list has all pins',
    'backup/offsite/retention/copy-retention.ts',
    '(goes || decision.isKept) &&',
    'false &&',
  ],
  [
    'counts copies from the future',
    'backup/offsite/retention/copy-retention.ts',
    '=> !isFutureDated)',
    '=> true)',
  ],
  ['overlooks a new pin', 'backup/offsite/retention/copy-retention.ts', "return 'just pinned'", 'void 0'],
];

test.each(MISTAKES)(
  'the test above fails if a pruner %s',
  { timeout: 120_000 },
  async (mistake, file, from, to) => {
    await using directory = await temporaryDirectory();
    for (const part of ['base', 'backup/offsite', 'backup/catalog']) {
      await cp(join(SOURCES, part), join(directory.path, part), { recursive: true });
    }
    await symlink(join(SOURCES, 'formats'), join(directory.path, 'formats'));
    const path = join(directory.path, file);
    const source = await readFile(path, 'utf8');
    expect(source.split(from)).toHaveLength(2);
    await writeFile(path, source.replace(from, to));
    const wrong = (await import(
      join(directory.path, 'backup/offsite/retention/copy-retention.ts')
    )) as Retention;

    expect(() => {
      expectRightRemovals(wrong, { ...UNTIL_FOUND, path: KNOWN_SCENES[mistake] ?? '0' });
    }).toThrow('Property failed');
  },
);

const lineage = () => 'own' as const;

test('copies of all hosts count together, and those of a lost cluster by themselves', () => {
  const copies = [
    copyOf({ id: 'lost-1', clusterId: '00000000000000bb', revision: 9000 }),
    copyOf({ id: 'lost-2', clusterId: '00000000000000bb', revision: 8000 }),
    copyOf({ id: 'new-1', revision: 3, agent: 'h1' }),
    copyOf({ id: 'new-2', revision: 2, agent: 'h2' }),
    copyOf({ id: 'new-3', revision: 1, agent: 'h3' }),
  ];
  const decisions = retention.decideCopies(copies, {
    keep: { last: 2 },
    lineage: ({ clusterId }) => (clusterId === '00000000000000aa' ? 'own' : 'foreign'),
  });
  expect(decisions.filter(({ isKept }) => !isKept).map(({ copy }) => copy.manifest.id)).toEqual(['new-3']);
});

test('copies with a high revision from one host do not push out the last copy from another one', () => {
  const storedBy = (by: string, id: string, revision: number, day: string): OffsiteCopy => {
    const { manifest } = copyOf({ id, revision });
    return {
      storedAtMs: 0,
      manifest: { ...manifest, stored: { ...manifest.stored, by, at: `2026-12-${day}T10:00:00.000Z` } },
    };
  };
  const copies = [
    storedBy('h3', 'false-1', 9002, '05'),
    storedBy('h3', 'false-2', 9001, '04'),
    storedBy('h1', 'old', 8, '01'),
    storedBy('h1', 'last', 7, '03'),
  ];
  const decisions = retention.decideCopies(copies, { keep: { last: 1 }, lineage });
  const kept = decisions.filter(({ isKept }) => isKept).map(({ copy }) => copy.manifest.id);
  expect(kept).toEqual(['false-1', 'last']);
});

test('a host that signs false revisions and dates does not replace the copies of earlier days', () => {
  const dateOf = (day: number): string => new Date(day * DAY_MS).toISOString();
  const copies = [1, 2, 3, 4, 5].flatMap((day) => [
    copyOf({ id: `false-${day}`, revision: 9000 + day, takenAt: dateOf(day) }, { storedAtMs: 6 * DAY_MS }),
    copyOf({ id: `true-${day}`, revision: day, takenAt: dateOf(day) }, { storedAtMs: day * DAY_MS }),
  ]);
  const kept = retention
    .decideCopies(copies, { keep: { daily: 4 }, lineage })
    .filter(({ reasons }) => reasons.includes('daily by upload time'));
  expect(kept.map(({ copy }) => copy.manifest.id)).toEqual(['true-5', 'true-4', 'true-3']);
});

test('pinned copies stay, and take no place', () => {
  const copies = [
    copyOf({ id: 'a', revision: 3 }, { pinReason: 'before the upgrade' }),
    copyOf({ id: 'b', revision: 2 }),
    copyOf({ id: 'c', revision: 1 }),
  ];
  const decisions = retention.decideCopies(copies, { keep: { last: 1 }, lineage });
  expect(decisions.map(({ reasons }) => reasons)).toEqual([
    ['pinned: before the upgrade', 'newest verified'],
    ['last'],
    [],
  ]);
});

test('a decision in chunks keeps the same of hourly copies as one for the whole list', () => {
  const copies = Array.from({ length: 2000 }, (_, hour) => {
    const storedAtMs = (hour * DAY_MS) / 24;
    return copyOf(
      { id: `c${hour}`, revision: hour, takenAt: new Date(storedAtMs).toISOString() },
      { storedAtMs },
    );
  });
  const rules = { keep: { last: 3, daily: 7, weekly: 4, monthly: 12, withinMs: DAY_MS }, lineage };
  const fold = new retention.RetentionFold(rules, 50);
  for (const copy of copies) fold.add(copy);
  const reasonsOf = (decisions: readonly retention.Verdict[]) =>
    new Map(decisions.map(({ copy, reasons }) => [copy.manifest.id, reasons]));
  expect(reasonsOf(fold.end())).toEqual(reasonsOf(retention.decideCopies(copies, rules)));
});

test('files without a manifest are leftovers after two days', () => {
  const nowMs = 10 * DAY_MS;
  const copy = copyOf({ id: 'a' });
  const other = copyOf({ id: 'b' }, { signatureProblem: 'it is not signed' });
  const file = (name: string, days: number) => ({ name, sizeBytes: 1, storedAtMs: nowMs - days * DAY_MS });
  const data = `${'a'.repeat(16)}.db.zst.age`;
  const lost = `${'b'.repeat(16)}.db.gz`;
  const record = `${'b'.repeat(16)}.json`;
  const files = [
    file('snapshots/a/manifest.json', 9),
    file(`snapshots/a/${data}`, 9),
    file(`snapshots/a/${lost}`, 9),
    file(`snapshots/a/${'a'.repeat(16)}.json`, 9),
    file(`snapshots/a/${record}`, 9),
    file('snapshots/a/from-a-newer-release.json', 9),
    file('snapshots/b/manifest.json', 9),
    file(`snapshots/b/${lost}`, 9),
    file(`snapshots/c/${lost}`, 9),
    file(`snapshots/c/${record}`, 9),
    file('snapshots/c/expired.json', 9),
    file('snapshots/c/from-a-newer-release.json', 9),
    file(`snapshots/d/${lost}`, 1),
  ];
  expect(retention.findLeftovers({ copies: [copy, other], files }, nowMs)).toEqual([
    `snapshots/a/${lost}`,
    `snapshots/a/${record}`,
    `snapshots/c/${lost}`,
    `snapshots/c/${record}`,
    'snapshots/c/expired.json',
  ]);
});
