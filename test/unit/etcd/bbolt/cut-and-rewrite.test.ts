import { copyFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { findBucket, readRoot, rootBucket } from '../../../../src/etcd/bbolt/bucket.ts';
import { changeBuckets, type BucketChange } from '../../../../src/etcd/bbolt/change-buckets.ts';
import { checkDatabase } from '../../../../src/etcd/bbolt/check-database.ts';
import { entries } from '../../../../src/etcd/bbolt/cursor.ts';
import { openPageFile } from '../../../../src/etcd/bbolt/page-file.ts';
import { rewriteDatabase } from '../../../../src/etcd/bbolt/rewrite-database.ts';
import type { TreePage } from '../../../../src/etcd/bbolt/tree-page.ts';
import { writeChanges } from '../../../../src/etcd/bbolt/write-changes.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bucketAt, DatabaseImage } from './database-image.ts';

/** A full binary tree with eight leaves of two keys. Page N has the children 2N - 2 and 2N - 1. */
function binaryTree(): DatabaseImage {
  const image = new DatabaseImage(18).leaf(2, [['key', bucketAt(3), 'bucket']]);
  const firstKey = (page: number): string => (page >= 10 ? `${page}a` : firstKey(2 * page - 2));
  for (let page = 3; page < 10; page += 1)
    image.branch(
      page,
      [2 * page - 2, 2 * page - 1].map((child) => [firstKey(child), child] as const),
    );
  for (let page = 10; page < 18; page += 1)
    image.leaf(page, [
      [`${page}a`, '1'],
      [`${page}b`, '2'],
    ]);
  return image;
}

function change(path: string, key: BucketChange): void {
  using file = openPageFile(path);
  writeChanges(path, changeBuckets(file, { key }));
}

/** Returns the keys. Fails for a tree that bbolt cannot change. */
function keysOf(path: string): string[] {
  using file = openPageFile(path);
  expect(checkDatabase(file).findings.first).toEqual([]);
  const bucket = findBucket(rootBucket(file), 'key');
  if (bucket === undefined) throw new Error('the bucket is missing');
  const depthsOf = (page: TreePage): number[] => {
    if (page.isLeaf) return [0];
    expect(page.count).toBeGreaterThan(1);
    const children = Array.from({ length: page.count }, (_, at) => file.readPage(page.child(at)));
    return children.flatMap(depthsOf).map((depth) => depth + 1);
  };
  expect(new Set(depthsOf(readRoot(bucket))).size).toBe(1);
  return [...entries(bucket)].map(({ key }) => key.toString());
}

test('a cut at any key leaves a balanced tree with the keys before it', async () => {
  await using scratch = await temporaryDirectory();
  const [whole, path] = [await binaryTree().writeTo(`${scratch.path}/whole`), `${scratch.path}/cut`];
  const all = keysOf(whole);
  for (const [at, from] of [...all, 'z'].entries()) {
    await copyFile(whole, path);
    change(path, { action: 'cut', from: Buffer.from(from) });
    expect(keysOf(path)).toEqual(all.slice(0, at));
  }
});

test.each([
  { count: 0, valueBytes: 0 },
  { count: 70_000, valueBytes: 1 },
  { count: 201, valueBytes: 66_000 },
])(
  '$count entries of $valueBytes bytes are written as a tree, and written again',
  async ({ count, valueBytes }) => {
    await using scratch = await temporaryDirectory();
    const [from, to] = [await binaryTree().writeTo(`${scratch.path}/from`), `${scratch.path}/to`];
    const keys = Array.from({ length: count }, (_, n) => String(n).padStart(5, '0'));
    const value = Buffer.alloc(valueBytes);
    change(from, { action: 'replace', entries: keys.map((key) => ({ key: Buffer.from(key), value })) });
    rewriteDatabase({ from, to });
    expect(keysOf(to).join()).toBe(keys.join());
  },
);
