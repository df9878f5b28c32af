import { expect, test } from 'vitest';
import { signers, type Signers } from '../../../../src/formats/agents/signers.ts';
import { endOfTrust, mergeSigners, NO_SIGNERS, withDistrust } from '../../../../src/host/identity/signers.ts';

const [EARLY, MIDDLE, LATE] = ['2026-01-01T00:00:00Z', '2026-02-01T00:00:00Z', '2026-03-01T00:00:00Z'];
const H3 = { name: 'h3' };
const OLD_KEY = { name: 'h3', certificateSha256: 'a'.repeat(64) };
const NEW_KEY = { name: 'h3', certificateSha256: 'b'.repeat(64) };

function endAfterMerge(one: Signers, other: Signers): string | undefined {
  expect(mergeSigners(one, other)).toEqual(mergeSigners(other, one));
  return endOfTrust(mergeSigners(one, other), H3);
}

test('a correction replaces the earlier decision on every host', () => {
  const first = withDistrust(NO_SIGNERS, [H3], EARLY);
  expect(endAfterMerge(NO_SIGNERS, first)).toBe(EARLY);
  expect(endAfterMerge(first, withDistrust(first, [H3], LATE))).toBe(LATE);
  expect(endAfterMerge(first, withDistrust(first, [H3], undefined))).toBeUndefined();
});

test('of two decisions that do not know each other, the earlier time stays', () => {
  const decide = (after: string | undefined): Signers => withDistrust(NO_SIGNERS, [H3], after);
  expect(endAfterMerge(decide(LATE), decide(EARLY))).toBe(EARLY);
  expect(endAfterMerge(decide(undefined), decide(LATE))).toBe(LATE);
});

test('the distrust of a key does not apply to a new key with the name, and no other name avoids it', () => {
  const list = withDistrust(NO_SIGNERS, [OLD_KEY], EARLY);
  expect(endOfTrust(list, NEW_KEY)).toBeUndefined();
  expect(endOfTrust(list, { ...OLD_KEY, name: 'H3' })).toBe(EARLY);
  expect(endOfTrust(list, H3)).toBe(EARLY);
});

test('a later distrust of a new key gives no trust back to the old one', () => {
  const list = withDistrust(withDistrust(NO_SIGNERS, [OLD_KEY], EARLY), [NEW_KEY, OLD_KEY], LATE);
  expect([endOfTrust(list, OLD_KEY), endOfTrust(list, NEW_KEY)]).toEqual([EARLY, LATE]);
});

test('a correction applies to all keys that were distrusted together', () => {
  const list = withDistrust(withDistrust(NO_SIGNERS, [NEW_KEY, OLD_KEY], EARLY), [NEW_KEY, OLD_KEY], MIDDLE);
  expect([endOfTrust(list, OLD_KEY), endOfTrust(list, NEW_KEY)]).toEqual([MIDDLE, MIDDLE]);
});

test('a peer cannot use up the places or the serial numbers that an operator needs', () => {
  const names = Array.from({ length: 999 }, (_, index) => `n${index}`);
  const distrusted = [
    { ...H3, serial: Number.MAX_SAFE_INTEGER },
    ...names.map((name) => ({ name, serial: 1 })),
  ];
  const list = withDistrust(mergeSigners(NO_SIGNERS, { names, distrusted }), [H3], EARLY);
  expect(signers.parse(list).distrusted).toHaveLength(501);
  expect(list.distrusted).toContainEqual({ ...H3, after: EARLY, serial: 1 });
});
