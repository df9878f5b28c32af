import { expect, test } from 'vitest';
import { isWalEntry } from '../../../../../src/etcd/wal/records/wal-entries.ts';

test.each([
  '0000000000000000-0000000000000000.wal',
  '000000000000002a-00000000000186a0.wal',
  '0.tmp',
  '1.tmp',
  '0000000000000000-0000000000000000.wal.broken',
  // etcd takes a directory with this file for an existing log, so it must not stay.
  'copied-by-hand.wal',
])('%s belongs to etcd', (name) => {
  expect(isWalEntry(name)).toBe(true);
});

test.each([
  'lost+found',
  '.lifeboat',
  'wal.before-20261123T150000Z-a1b2c3',
  'wal.restored-20261123T150000Z-a1b2c3',
  'README.txt',
  'notes.tmp',
  'disk.broken',
  '.nfs000000000000a1b2',
])('%s does not belong to etcd', (name) => {
  expect(isWalEntry(name)).toBe(false);
});
