import { generateX25519Identity } from 'age-encryption';
import { expect, test } from 'vitest';
import { readIdentities } from '../../../../src/backup/sealing/read-identities.ts';

test('finds the keys between comments and empty lines', async () => {
  const [one, two] = [await generateX25519Identity(), await generateX25519Identity()];
  expect(readIdentities(`# created: today\n# public key: age1…\n${one}\r\n\n  ${two}`)).toEqual([one, two]);
});

test('skips the keys of plugins if there is another one', async () => {
  const identity = await generateX25519Identity();
  expect(readIdentities(`AGE-PLUGIN-YUBIKEY-1ABC\n${identity}`)).toEqual([identity]);
});

test.each([
  ['# only a comment\n', 'contains no secret key'],
  ['\nAGE-SECRET-KEY-1MISTYPED\n', 'no valid secret key of age on line 2'],
  [
    '#  Recipient: age1tag1…\nAGE-PLUGIN-YUBIKEY-1MISTYPED\n',
    /needs a plugin of age.*`age -d -i .*snapshot import/,
  ],
  ['age-encryption.org/v1\n-> scrypt …', 'is encrypted'],
  ['-----BEGIN AGE ENCRYPTED FILE-----\n', 'is encrypted'],
])('refuses %j, and never repeats it', (text, problem) => {
  expect(() => readIdentities(text)).toThrow(problem);
  expect(() => readIdentities(text)).not.toThrow('MISTYPED');
});
