import { generateX25519Identity } from 'age-encryption';
import { expect, test } from 'vitest';
import { readIdentities } from '../../../../src/backup/sealing/read-identities.ts';

test('finds the keys between comments and empty lines', async () => {
  const [one, two] = [await generateX25519Identity(), await generateX25519Identity()];
  expect(readIdentities(`# created: today\n# public key: age1…\n${one}\r\n\n  ${two}`)).toEqual([one, two]);
});

test.each([
  ['# only a comment\n', 'contains no secret key'],
  ['\nAGE-SECRET-KEY-1MISTYPED\n', 'no valid secret key of age on line 2'],
  ['age-encryption.org/v1\n-> scrypt …', 'is encrypted'],
  ['-----BEGIN AGE ENCRYPTED FILE-----\n', 'is encrypted'],
])('refuses %j, and never repeats it', (text, problem) => {
  expect(() => readIdentities(text)).toThrow(problem);
  expect(() => readIdentities(text)).not.toThrow('MISTYPED');
});
