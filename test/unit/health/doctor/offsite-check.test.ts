import { expect, test } from 'vitest';
import { checkOffsite } from '../../../../src/health/doctor/checks/offsite.ts';

const GOOD = {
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
  [{ outdatedRecoveryFile: 'recovery-h1.yaml' }, 'recovery-h1.yaml lacks'],
  [{ isEncrypted: false }, 'not encrypted'],
  [{ isSigned: false }, 'cannot sign'],
  [{ clockOffsetMs: -3_600_000 }, 'differ by'],
])('%o is a warning', (change, found) => {
  const check = checkOffsite({ ...GOOD, ...change });
  expect(check).toMatchObject({ status: 'warn', found: expect.stringContaining(found) as string });
});
