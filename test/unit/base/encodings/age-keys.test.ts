import { Encrypter } from 'age-encryption';
import { expect, test } from 'vitest';
import { isIdentity, recipientProblem } from '../../../../src/base/encodings/age-keys.ts';
import { makeRecipients, toBech32 } from '../../../support/age-recipients.ts';

const { recipients, identities } = await makeRecipients();

test('there is an example of each kind of recipient that the package of age knows', () => {
  // eslint-disable-next-line @typescript-eslint/unbound-method
  const known = String(Encrypter.prototype.addRecipient).match(/(?<=startsWith\(["']).*?(?=["'])/g);
  const examples = Object.values(recipients).map((text) => text.slice(0, text.lastIndexOf('1') + 1));
  expect(known?.toSorted()).toEqual(examples.toSorted());
});

test.each(Object.entries(recipients))(
  'accepts a %s recipient, and finds each wrong character',
  (_, recipient) => {
    expect(recipientProblem(recipient)).toBeUndefined();
    for (const index of [12, 30, recipient.length - 1]) {
      const mistyped = (other: string): string =>
        recipient.slice(0, index) + other + recipient.slice(index + 1);
      for (const other of [recipient[index] === 'q' ? 'p' : 'q', 'b', '1'])
        expect(recipientProblem(mistyped(other))).toContain('has a typing error');
      expect(recipientProblem(mistyped(''))).toMatch(/must have \d+ characters after/);
    }
    expect(recipientProblem(recipient.toUpperCase())).toContain('Write it in lower case');
  },
);

test.each(Object.entries(identities))('accepts a %s secret key without typing errors', (_, identity) => {
  expect(isIdentity(identity)).toBe(true);
  expect(isIdentity(identity.replace(/.$/, identity.endsWith('Q') ? 'P' : 'Q'))).toBe(false);
});

test.each(
  [
    [identities.classic, 'is a secret key'],
    [identities.hybrid.toLowerCase(), 'is a secret key'],
    [toBech32('age-plugin-yubikey-', Buffer.alloc(9, 7)).toUpperCase(), 'is the identity of a plugin'],
    [toBech32('age1yubikey', Buffer.alloc(33, 2)), 'needs a plugin'],
    [toBech32('age1tag', Buffer.alloc(33, 9)), 'contains no valid public key'],
    [toBech32('age1tagpq', Buffer.alloc(1249, 4)), 'contains no valid public key'],
    ['ssh-ed25519 AAAAC3NzaC1lZDI1NTE5', 'is an SSH key'],
    ['ecdsa-sha2-nistp256 AAAAE2VjZHNh', 'is an SSH key'],
    ['sk-ssh-ed25519@openssh.com AAAAGnNr', 'is an SSH key'],
    ['', 'is not a recipient'],
    ['none', 'is not a recipient'],
    ['age1', 'is not a recipient'],
  ].map(([text = '', problem = '']) => ({ text, problem })),
)('explains a text that $problem, and never repeats it', ({ text, problem }) => {
  expect(recipientProblem(text)).toContain(problem);
  expect(recipientProblem(text)).not.toContain(text.slice(-8).padEnd(8, '#'));
});
