import { expect, test } from 'vitest';
import type { Served } from '../../../../src/host/temporary-etcd/ask-etcd.ts';
import { compareServed, type Expected } from '../../../../src/recovery/test-restore/compare-served.ts';

const expected: Expected = {
  revision: 42,
  keyCount: 7,
  hashKv: { hash: 1234, revision: 42, compactRevision: 10 },
};
const served: Served = { revision: 42, keyCount: 7, hash: 1234, compactRevision: 10 };

test('a member that serves what the snapshot holds is right, and all that differs is told at once', () => {
  expect(compareServed(expected, served)).toBeUndefined();
  const wrong = compareServed(expected, { revision: 41, keyCount: 6, hash: 99, compactRevision: 10 });
  expect(wrong).toMatchObject({
    code: 'SNAPSHOT_DAMAGED',
    message:
      'etcd serves other data than the snapshot contains: revision is 41, expected 42; key count is 6, expected 7; HashKV at revision 42 is 99, expected 1234',
  });
});

test('the revision may have gone on only where leases can run out', () => {
  const later = { ...served, revision: 43 };
  expect(compareServed(expected, later)?.message).toContain('revision is 43');
  expect(compareServed({ ...expected, leaseCount: 1 }, later)).toBeUndefined();
  expect(compareServed({ ...expected, leaseCount: 1 }, { ...served, revision: 41 })).toBeDefined();
});

test('hashes of different compactions say nothing about the snapshot', () => {
  const compacted = { ...served, compactRevision: 20, hash: 5 };
  expect(() => compareServed(expected, compacted)).toThrow(
    expect.objectContaining({ code: 'TEST_RESTORE_UNAVAILABLE' }) as Error,
  );
});

test('where no key lives, the hash is of what a compaction leaves, and is not compared', () => {
  const empty = { ...expected, keyCount: 0 };
  expect(compareServed(empty, { ...served, keyCount: 0, hash: 5 })).toBeUndefined();
  expect(compareServed(empty, { ...served, keyCount: 1, hash: 5 })?.message).toContain('key count is 1');
});
