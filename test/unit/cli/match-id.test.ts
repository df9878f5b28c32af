import { expect, test } from 'vitest';
import { completionsOf, matchingIds, shortIdOf } from '../../../src/cli/ids/match-id.ts';

const MORNING = '20261223T080000Z-etcd-1.example.com-r100-a92abb';
const NOON = '20261223T120000Z-etcd-2.example.com-r200-a9ffff';
const RESTORE = '20261223T130000Z-c01fee';
const REJOIN = 'rejoin-20261223T140000Z';
const IDS = [MORNING, NOON, RESTORE, REJOIN];

test.each([
  [MORNING, [MORNING]],
  ['20261223T08', [MORNING]],
  ['20261223', [MORNING, NOON, RESTORE]],
  ['a92abb', [MORNING]],
  ['a92a', [MORNING]],
  ['c01f', [RESTORE]],
  ['rejo', [REJOIN]],
  ['A92ABB', []],
  ['etcd-1', []],
  ['0000', []],
])('%s can mean %j', (typed, ids) => {
  expect(matchingIds(typed, IDS)).toEqual(ids);
});

test('fewer than four characters mean nothing, because they would soon mean several IDs', () => {
  expect(matchingIds('a92', IDS)).toEqual([]);
  expect(matchingIds('', IDS)).toEqual([]);
});

test('an ID that is listed twice is not ambiguous', () => {
  expect(matchingIds('a92a', [MORNING, MORNING])).toEqual([MORNING]);
});

test('the short form of an ID means only this ID', () => {
  expect(shortIdOf(MORNING, IDS)).toBe('a92abb');
  expect(shortIdOf(REJOIN, IDS)).toBe(REJOIN);
  const twin = MORNING.replace('T08', 'T09');
  expect(shortIdOf(twin, [MORNING, twin])).toBe('20261223T090000Z');
  const sibling = MORNING.replace('r100', 'r101');
  expect(shortIdOf(sibling, [MORNING, sibling])).toBe(sibling);
  // The random characters look like the date of the others.
  const dated = MORNING.replace('a92abb', '202612');
  expect(shortIdOf(dated, [NOON, dated])).toBe('20261223T080000Z');
});

test('a shell completes the beginning of an ID, or of its random characters', () => {
  expect(completionsOf('', IDS)).toEqual(IDS);
  expect(completionsOf('20261223T1', IDS)).toEqual([NOON, RESTORE]);
  expect(completionsOf('a9', IDS)).toEqual(['a92abb', 'a9ffff']);
  expect(completionsOf('x', IDS)).toEqual([]);
});
