import { expect, test } from 'vitest';
import {
  notesOf,
  overviewLines,
  RowText,
  summaryLines,
  type Row,
  type Summary,
} from '../../../src/cli/changes/changes-text.ts';
import { ChangeList, type ChangesInput } from '../../../src/cli/changes/list-changes.ts';
import { plain } from '../../../src/cli/terminal/colour.ts';
import type { ChangeRecord, ChangesResult, KeyChange } from '../../../src/formats/log/changes.ts';
import { typed } from '../../support/command-line.ts';

type Step = readonly [kind: KeyChange[1], keys: string | readonly string[], second?: number];

const WITH_LOG: ChangesResult = {
  followsLog: true,
  problems: [],
  restorable: [{ firstRevision: 1, lastRevision: 1e6 }],
};
const RESTORE = 'lifeboat snapshot restore-keys';

/** The first step has revision 10. */
function recordsOf(steps: readonly Step[]): ChangeRecord[] {
  return steps.flatMap(([kind, keys, second = 0], index) =>
    [keys].flat().map((key) => ({ atMs: second * 1000, changes: [[10 + index, kind, key] as KeyChange] })),
  );
}

function listed(
  records: readonly ChangeRecord[],
  input: Partial<ChangesInput> = {},
  result = WITH_LOG,
): { readonly rows: Row[]; readonly summary: Summary } {
  const all = {
    sinceMs: 0,
    untilMs: undefined,
    prefixes: [],
    objects: undefined,
    limit: undefined,
    nowMs: 3_600_000,
    isOverview: false,
  };
  const list = new ChangeList({ ...all, ...input });
  const rows = [...records.flatMap((record) => list.add(record)), ...list.end()];
  return { rows, summary: list.summary(result) };
}

function keysOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}${index}`);
}

function oneByOne(prefix: string, count: number): Step[] {
  return keysOf(prefix, count).map((key) => ['delete', key]);
}

test('a write is one line, a large deletion stands out, and the last line brings it back', () => {
  const { rows, summary } = listed([
    { gap: { firstRevision: 2, lastRevision: 7 } },
    { changes: [[8, 'put', '/app/\u001B[2J\xff']] },
    { atMs: 1000, changes: [[9, 'put', '/app/a'] as KeyChange, [9, 'delete', '/app/b'] as KeyChange] },
    ...recordsOf([['delete', keysOf("/app/it's/", 1200), 2]]),
  ]);
  const text = new RowText(plain);
  expect([...rows.flatMap((row) => text.linesOf(row)), ...summaryLines(summary, plain)]).toEqual([
    'TIME                  REVISION  KIND    KEYS',
    'gap: the writes of revisions 2 to 7 are unknown',
    String.raw`time unknown                 8  put     /app/\x1b[2J\xff`,
    '1970-01-01T00:00:01Z         9  mixed   2 keys, 1 deleted: /app/a, /app/b',
    "1970-01-01T00:00:02Z        10  DELETE  1,200 keys: /app/it's/0, /app/it's/1, /app/it's/2, …",
    '',
    'BUSIEST PREFIXES  WRITTEN  DELETED  LAST',
    "/app/it's/*             0    1,200  1970-01-01T00:00:02Z",
    '/app/*                  2        1  1970-01-01T00:00:01Z',
    '',
    'At least 3 writes since 1970-01-01T00:00:00Z.',
    "Large deletion at 1970-01-01T00:00:02Z: 1,200 keys, /app/it's/*. To bring them back:",
    String.raw`  ${RESTORE} --prefix '/app/it'\''s/' --revision 9 --missing`,
  ]);
});

const LOCK: Step[] = [
  ['put', '/app/lock'],
  ['delete', '/app/lock'],
];

test.each<[string, Step[], string]>([
  ['key by key', [['put', '/app/x'], ...oneByOne('/app/c/', 20)], '/app/c/ --revision 10'],
  [
    'between deletions of a lock',
    oneByOne('/app/c/', 200).flatMap((step) => [step, ...LOCK]),
    '/app/c/ --revision 9',
  ],
  [
    'beside deletions elsewhere',
    [['delete', '/other/a'], ...oneByOne('/app/c/', 20), ['delete', '/other/b']],
    '/app/c/ --revision 10',
  ],
  [
    'in one write between single ones',
    [
      ['delete', '/app/x'],
      ['delete', keysOf('/app/c/', 20)],
      ['delete', '/app/y'],
    ],
    '/app/c/ --revision 10',
  ],
  [
    'of keys that were written after an earlier one',
    [['delete', '/app/x'], ['put', keysOf('/app/c/', 20)], ...oneByOne('/app/c/', 20)],
    '/app/c/ --revision 11',
  ],
  [
    'after a pause',
    [
      ['delete', keysOf('/app/b/', 20), 0],
      ['delete', keysOf('/app/c/', 20), 6],
    ],
    '/app/c/ --revision 10',
  ],
])('the command goes back to just before a deletion %s', (_, steps, words) => {
  expect(listed(recordsOf(steps)).summary.next).toEqual([`${RESTORE} --prefix ${words} --missing`]);
});

test('the deletion of a namespace begins with its deletion timestamp, also if it takes long or a kind is selected', () => {
  const records = recordsOf([
    ['delete', '/registry/secrets/shop/old'],
    ['doom', '/registry/namespaces/shop'],
    ['doom', '/registry/pods/shop/web', 5],
    ...oneByOne('/registry/events/other/', 30),
    ['delete', '/registry/secrets/shop/a', 5],
    ['delete', '/registry/secrets/shop/b', 5],
    ['delete', '/registry/pods/shop/web', 300],
    ['delete', '/registry/namespaces/shop', 305],
  ]);
  const next = [`${RESTORE} --namespace shop --revision 10 --missing`];
  expect(listed(records).summary).toMatchObject({ next, deletions: [{ keyCount: 4 }, { keyCount: 1 }] });
  const objects = { namespace: 'shop', kinds: ['Secret'], etcdPrefix: undefined };
  expect(listed(records, { objects }).summary).toMatchObject({ next, writes: 3 });
});

test('the deletion of one kind in a namespace begins when the first object is doomed', () => {
  const claim = '/registry/persistentvolumeclaims/shop/';
  const records = recordsOf([
    ['doom', `${claim}a`],
    ['doom', `${claim}b`],
    ['delete', `${claim}a`, 30],
    ['delete', `${claim}b`, 30],
  ]);
  expect(listed(records).summary.next).toEqual([`${RESTORE} --prefix ${claim} --revision 9 --missing`]);
});

test('without the log, the command names a snapshot with the revision, or takes one', () => {
  const records = recordsOf([['delete', '/a']]);
  const snapshot = '20261123T143000Z-h1-r12-abc123';
  const summaryWith = (firstRevision: number): Summary =>
    listed(
      records,
      {},
      { followsLog: false, problems: [], restorable: [{ snapshot, firstRevision, lastRevision: 12 }] },
    ).summary;
  expect(summaryWith(9).next).toEqual([`${RESTORE} ${snapshot} --prefix /a --revision 9 --missing`]);
  expect(summaryWith(10).next).toEqual([
    'lifeboat snapshot save',
    `${RESTORE} latest --prefix /a --revision 9 --missing`,
  ]);
  expect(notesOf(summaryWith(9)).join()).toContain('add `log: {}` to the section `snapshots`');
});

test('--limit lists the newest writes and all gaps, and the summary has all', () => {
  const gap = { firstRevision: 2, lastRevision: 9 };
  const puts = keysOf('/b', 9).map((key): Step => ['put', key]);
  const { rows, summary } = listed([{ gap }, ...recordsOf([['delete', '/a'], ...puts])], { limit: 2 });
  expect(rows).toMatchObject([{ gap }, { revision: 18 }, { revision: 19 }]);
  expect(summary).toMatchObject({ writes: 10, listed: 2, deletions: [{ prefix: '/a' }] });
});

test.each([
  [['--since', 'yesterday'], '--since yesterday: must be a time'],
  [['--until', '2h'], '--until 2h is before --since 1h'],
  [['--limit', '0'], '--limit 0: must be a number from 1 to 10000'],
  [['--prefix', String.raw`\q`], 'not a valid escape'],
])('changes %j is refused before it asks the agent', async (args, message) => {
  const { exitCode, stderr } = await typed(['changes', ...args]);
  expect(stderr).toContain(message);
  expect(exitCode).toBe(2);
});

test('each large deletion gets a command, and the end of a lease gets none', () => {
  const { rows, summary } = listed(
    recordsOf([
      ['delete', keysOf('/a/', 12)],
      ['expire', keysOf('/b/', 30)],
      ['release', keysOf('/c/', 30)],
      ['delete', keysOf('/d/', 20)],
    ]),
  );
  expect(summaryLines(summary, plain).filter((line) => line.includes(RESTORE))).toEqual([
    `  ${RESTORE} --prefix /a/ --revision 9 --missing`,
    `  ${RESTORE} --prefix /d/ --revision 12 --missing`,
  ]);
  expect(rows.flatMap((row) => new RowText(plain).linesOf(row)).join('\n')).toMatch(
    /11 +lease +ended, with 30 keys/,
  );
});

test.each([
  ['a quiet prefix', '/rules/', 1810],
  ['a busy prefix', '/load/', 1809],
])(
  'a burst under %s gets a diff from before its first write, and regular writes get none',
  (_, prefix, revision) => {
    const steady = Array.from({ length: 3600 }, (__, second): Step => [
      'put',
      second % 60 === 30 ? keysOf('/cron/', 50) : keysOf('/load/', 3),
      second,
    ]);
    const steps = steady.toSpliced(
      1801,
      0,
      ['delete', `${prefix}old`, 1800],
      ['put', keysOf(prefix, 100), 1801],
    );
    const { summary } = listed(recordsOf(steps), { isOverview: true, limit: 5 });
    expect(summary.bursts.flatMap(({ next }) => next)).toEqual([
      `lifeboat snapshot diff --prefix ${prefix} --revision ${revision}`,
    ]);
    expect(overviewLines(summary, plain)[2]).toContain(`deleted |${' '.repeat(24)}█`);
  },
);

test('a steady client is no burst after a restore or after writes without a time', () => {
  const steady = recordsOf(Array.from({ length: 60 }, (_, at): Step => ['put', keysOf('/a/', 3), 3540 + at]));
  const undated: ChangeRecord = { changes: [[9, 'put', '/a/0']] };
  const restored = listed(steady, {}, { ...WITH_LOG, restoredAtMs: 3_535_000 }).summary;

  expect(listed(steady).summary.bursts).toHaveLength(1);
  expect(restored.bursts).toEqual([]);
  expect(summaryLines(restored, plain)).toContain('60 writes since 1970-01-01T00:58:55Z.');
  expect(listed([undated, ...steady]).summary.bursts).toEqual([]);
});
