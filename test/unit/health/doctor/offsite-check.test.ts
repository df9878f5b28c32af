import { expect, test } from 'vitest';
import { warn } from '../../../../src/health/doctor/checks/check.ts';
import { checkOffsite } from '../../../../src/health/doctor/checks/offsite.ts';

const LOOK = { markedCount: 0, futureIds: [] };
const GOOD = {
  agent: 'h1',
  mayWrite: true,
  look: LOOK,
  location: 's3://backups/prod',
  isBucket: true,
  canRemove: false,
  keepsVersions: true,
  clockOffsetMs: 2000,
  isEncrypted: true,
  isSigned: true,
};

test('a host that can only store encrypted copies is fine', () => {
  expect(checkOffsite(GOOD)).toMatchObject({ status: 'ok' });
  expect(checkOffsite({ ...GOOD, isBucket: false, canRemove: true })).toMatchObject({ status: 'ok' });
});

test('a server that does not say whether a host may delete causes no warning, and the check says so', () => {
  const found = expect.stringContaining('unknown whether its credentials allow deletion') as string;
  expect(checkOffsite({ ...GOOD, canRemove: undefined })).toMatchObject({ status: 'ok', found });
});

test.each([
  [{ canRemove: true }, 'may delete'],
  [{ keepsVersions: false }, 'versioning is off'],
  [
    { ofSettings: [warn('snapshots.offsite', 'recovery-h1.yaml lacks a key', 'Write it again.')] },
    'recovery-h1.yaml lacks',
  ],
  [{ isEncrypted: false }, 'not encrypted'],
  [{ look: undefined }, 'has not listed'],
  [{ look: { ...LOOK, markedCount: 1001 } }, '1,001 copies'],
  [{ look: { ...LOOK, futureIds: ['a', 'b'] } }, 'a and 1 more'],
  [{ slowLink: 'a part took too long' }, 'took too long'],
  [
    { look: { ...LOOK, newerUnusable: { id: 'a', state: 'damaged' as const, problem: 'cut off' } } },
    'cut off',
  ],
  [{ isSigned: false }, 'cannot sign'],
  [{ clockOffsetMs: -3_600_000 }, 'differ by'],
])('%o is a warning', (change, found) => {
  const check = checkOffsite({ ...GOOD, ...change });
  expect(check).toMatchObject({ status: 'warn', found: expect.stringContaining(found) as string });
});

test("the check fails while the agent's own uploads fail, although the probe works", () => {
  const waiting = {
    problem: 'NO_SPACE: the disk is full',
    since: '2026-12-01T10:00:00.000Z',
    nextAttemptAt: '',
  };
  expect(checkOffsite({ ...GOOD, waiting })).toMatchObject({
    status: 'fail',
    found: expect.stringContaining('the disk is full') as string,
  });
});

test('a host that only reads gets the command for a take-over, and no advice about writing', () => {
  const check = checkOffsite({
    ...GOOD,
    mayWrite: false,
    isEncrypted: false,
    look: { ...LOOK, isReadOnly: true },
  });
  expect(check).toMatchObject({ status: 'warn', hint: expect.stringContaining('take-over-store') as string });
  expect(check.found).not.toContain('encrypted');
});
