import { expect, test } from 'vitest';
import type { SetAside } from '../../../../../src/etcd/data-directory/list-set-aside.ts';
import { decideClean, type CleanInput } from '../../../../../src/recovery/restore/old-data/decide-clean.ts';

const DAY_MS = 86_400_000;
const NOW = Date.parse('2026-11-23T15:00:00Z');

function aged(operation: string, days: number, name = 'member'): SetAside {
  const path = `/data/${name}.before-${operation}`;
  return { path, operation, kind: 'before', sizeBytes: 1, sinceMs: NOW - days * DAY_MS };
}

const found = [aged('new', 20), aged('new', 20, 'wal'), aged('old', 40), aged('middle', 30)];

function removable(input: Partial<CleanInput>, items: readonly SetAside[] = found): string[] {
  return decideClean(items, { olderThanMs: 14 * DAY_MS, nowMs: NOW, generations: [], ...input }).flatMap(
    ({ item, keepReason }) => (keepReason === undefined ? [item.operation] : []),
  );
}

test('data older than the limit is removable, but the newest data always stays', () => {
  expect(removable({})).toEqual(['old', 'middle']);
  expect(removable({ olderThanMs: 35 * DAY_MS })).toEqual(['old']);
  expect(removable({ olderThanMs: 0 })).toEqual(['old', 'middle']);
  expect(removable({}, [aged('only', 400)])).toEqual([]);
  expect(removable({}, [])).toEqual([]);
});

test('a named operation selects only its own data and WAL, even if they are the newest', () => {
  expect(removable({ operation: 'new' })).toEqual(['new', 'new']);
  expect(removable({ operation: 'middle' })).toEqual(['middle']);
});

test('no data is old enough after the clock was set back', () => {
  expect(removable({ nowMs: NOW - 400 * DAY_MS, olderThanMs: 1 })).toEqual([]);
});

test('data that stays has a reason', () => {
  const choices = decideClean(found, { olderThanMs: 35 * DAY_MS, nowMs: NOW, generations: [] });
  expect(choices.map(({ keepReason }) => keepReason)).toEqual([
    undefined,
    'not old enough',
    'newest set-aside data; to remove it: lifeboat restore clean new',
    'newest set-aside data; to remove it: lifeboat restore clean new',
  ]);
});

test('the way back from the last restore stays, whatever the clocks of the coordinators said', () => {
  const [ahead, last] = ['20271228T150000Z-aaaaaa', '20261001T150000Z-bbbbbb'];
  const made = { restoredRevision: 5, snapshotId: 'x', finishedAt: '2026-10-01T15:00:00.000Z' };
  const generations = [
    { ...made, operation: last, parentClusterId: 'b', clusterId: 'c' },
    { ...made, operation: ahead, parentClusterId: 'a', clusterId: 'b' },
  ];
  const items = [aged(ahead, 1), aged(last, 53)];
  expect(removable({ olderThanMs: 0, generations }, items)).toEqual([ahead]);
  // A later rejoin does not end the possibility of an undo.
  const rejoined = [...items, aged('rejoin-20261120T150000Z', 3)];
  expect(removable({ olderThanMs: 0, generations }, rejoined)).toEqual([ahead]);
});
