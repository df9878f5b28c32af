import { expect, test } from 'vitest';
import { keyOfLease, WriteRecord, type Key, type State } from '../log/write-record.ts';

function keyAt(revision: number, lease = 0): Key {
  return { value: 'v', createRevision: revision, modRevision: revision, version: 1, lease };
}

function stateOf(revision: number, keys: Record<string, Key>, ...names: string[]): State {
  return { revision, keys: new Map(Object.entries(keys)), names: new Set(names) };
}

const SHORT = keyOfLease(3);

/** Revision 2 puts `a`, 3 puts the key of a short lease, 4 ends that lease, and 5 deletes `a`. */
function sample(): WriteRecord {
  const record = new WriteRecord(stateOf(1, {}));
  record.addEvent(2, 'a', keyAt(2));
  record.added.set('lease 3', { from: 2, to: 2 });
  record.addEvent(3, SHORT, keyAt(3, 3));
  record.addEvent(4, SHORT, undefined);
  record.addEvent(5, 'a', undefined);
  return record;
}

test('a key that is missing, too many or different is a difference', () => {
  const counts = [{ a: keyAt(2) }, {}, { a: keyAt(2), b: keyAt(2) }, { a: { ...keyAt(2), version: 2 } }].map(
    (keys) => sample().differences(stateOf(2, keys)).length,
  );
  expect(counts).toEqual([0, 1, 1, 1]);
  expect(sample().differences(stateOf(6, {}))).toEqual(['revision 6 is not between 1 and 5']);
});

test('a lease exists exactly as long as its key, unless the restored cluster had the time to end it', () => {
  const a = keyAt(2);
  expect(sample().differences(stateOf(3, { a, [SHORT]: keyAt(3, 3) }))).toEqual(['lease 3 is missing']);
  expect(sample().differences(stateOf(4, { a }, 'lease 3'))).toEqual(['lease 3 must not exist']);
  expect(sample().differences(stateOf(3, { a }))).toHaveLength(2);
  expect(sample().differences(stateOf(3, { a }), true)).toEqual([]);
});

test.each([
  { added: { from: 1, to: 1 }, removed: undefined, right: [true] },
  { added: { from: 2, to: 2 }, removed: undefined, right: [true, false] },
  { added: { from: 3, to: 3 }, removed: undefined, right: [false] },
  { added: { from: 1, to: Infinity }, removed: undefined, right: [true, false] },
  { added: { from: 1, to: 1 }, removed: { from: 1, to: 1 }, right: [false] },
  { added: { from: 1, to: 1 }, removed: { from: 1, to: Infinity }, right: [true, false] },
  { added: { from: 1, to: 1 }, removed: { from: 3, to: 3 }, right: [true] },
])(
  'at revision 2, a user added at $added and removed at $removed exists: $right',
  ({ added, removed, right }) => {
    const record = sample();
    record.added.set('user u', added);
    if (removed !== undefined) record.removed.set('user u', removed);
    const isRight = (exists: boolean): boolean =>
      record.differences(stateOf(2, { a: keyAt(2) }, ...(exists ? ['user u'] : []))).length === 0;
    expect([true, false].filter(isRight)).toEqual(right);
  },
);

test('the loss begins with the first acknowledged write that is missing', () => {
  const record = sample();
  record.acknowledged.push(
    { revision: 2, sentMs: 900, answeredMs: 1000 },
    { revision: 3, sentMs: 2400, answeredMs: 2500 },
  );
  expect([1, 2, 3].map((revision) => record.lossSeconds(revision, 3000))).toEqual([2, 0.5, 0]);
  expect([2, 3].map((revision) => record.writeAfter(revision, 2000)?.revision)).toEqual([undefined, 3]);
});
