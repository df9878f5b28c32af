import { expect, test } from 'vitest';
import { givenPlanFlags, planRequestOf } from '../../../src/cli/restore/plan-request.ts';

test('the default is the newest verified snapshot and no overrides', () => {
  expect(planRequestOf({}, '/root', 0)).toEqual({
    source: { from: 'latest' },
    skipHashCheck: false,
    discardCurrent: false,
    allowForeign: false,
    disarmAlarms: false,
    without: [],
  });
});

test.each([
  [{ snapshot: 'latest' }, { from: 'snapshot', id: 'latest' }],
  [{ at: 'now' }, { from: 'point', point: { by: 'now' } }],
  [{ at: '1970-01-01T00:00:00Z' }, { from: 'point', point: { by: 'time', atMs: 0 } }],
  [{ revision: '1,234' }, { from: 'point', point: { by: 'revision', revision: 1234 } }],
  [
    { revision: '7', snapshot: 'abcd' },
    { from: 'point', point: { by: 'revision', revision: 7, snapshot: 'abcd' } },
  ],
  [{ snapshot: 'id-1' }, { from: 'snapshot', id: 'id-1' }],
  [{ file: 'backup/db' }, { from: 'file', path: '/root/backup/db' }],
  [{ file: '/mnt/db' }, { from: 'file', path: '/mnt/db' }],
  [{ fromMember: 'h2' }, { from: 'member', agent: 'h2' }],
  [{ fromMember: true } as const, { from: 'member' }],
])('converts the source %o to %o', (options, source) => {
  expect(planRequestOf(options, '/root', 0).source).toEqual(source);
});

test.each([
  [{ bumpRevision: '1,000,000' }, { bumpRevision: 1_000_000 }],
  [{ bumpRevision: '5_000' }, { bumpRevision: 5000 }],
  [{ bumpRevision: false } as const, { bumpRevision: false }],
  [{ allowNewerSnapshot: true }, { allowNewerSnapshot: true }],
  [{ allowUntestedEtcd: true }, { allowUntestedEtcd: true }],
  [{ testRestore: false }, { testRestore: false }],
])('converts %o to %o', (options, asked) => {
  expect(planRequestOf(options, '/', 0)).toMatchObject(asked);
});

test('removes duplicates from --without', () => {
  expect(planRequestOf({ without: ['h3', 'h3', 'h2'] }, '/', 0).without).toEqual(['h3', 'h2']);
});

test.each([
  [{ snapshot: 'a', file: 'b' }, '--snapshot and --file cannot be used together'],
  [{ file: 'a', fromMember: 'h1' }, '--file and --from-member cannot be used together'],
  [{ skipHashCheck: true }, '--skip-hash-check and --reason must be used together'],
  [{ reason: 'because' }, '--skip-hash-check and --reason must be used together'],
  [{ skipHashCheck: true, reason: '' }, 'reason: '],
  [{ fromMember: 'not a host' }, 'source.agent: must be a host name'],
  [{ snapshot: '../../etc' }, 'source.id: must be a snapshot ID'],
  [{ without: ['-x'] }, 'without.0: must be a host name'],
  [{ bumpRevision: '0' }, '--bump-revision 0: must be a whole number from 1 to 1,000,000,000,000;'],
  [{ bumpRevision: '1e9' }, '--bump-revision 1e9: must be'],
  [{ bumpRevision: '1,000,000,000,001' }, '--bump-revision 1,000,000,000,001: must be'],
])('rejects %o', (options, message) => {
  expect(() => planRequestOf(options, '/', 0)).toThrow(
    expect.objectContaining({ code: 'USAGE', message: expect.stringContaining(message) as string }) as Error,
  );
});

test('returns the flags that were used', () => {
  expect(givenPlanFlags({ fromMember: 'h1', disarmAlarms: true, without: ['h2'] })).toEqual([
    '--from-member',
    '--disarm-alarms',
    '--without',
  ]);
});

test('returns a flag for the test restore only when it is disabled', () => {
  // Commander returns `true` without `--no-test-restore`.
  expect(givenPlanFlags({ testRestore: true })).toEqual([]);
  expect(givenPlanFlags({ testRestore: false })).toEqual(['--no-test-restore']);
  expect(planRequestOf({ testRestore: true }, '/', 0)).not.toHaveProperty('testRestore');
});
