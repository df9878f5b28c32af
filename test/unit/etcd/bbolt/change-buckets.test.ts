import { writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { findBucket, rootBucket } from '../../../../src/etcd/bbolt/bucket.ts';
import {
  changeBuckets,
  type BucketChange,
  type DatabaseChanges,
} from '../../../../src/etcd/bbolt/change-buckets.ts';
import { checkDatabase } from '../../../../src/etcd/bbolt/check-database.ts';
import { entries } from '../../../../src/etcd/bbolt/cursor.ts';
import { openPageFile } from '../../../../src/etcd/bbolt/page-file.ts';
import { writeChanges } from '../../../../src/etcd/bbolt/write-changes.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bucketAt, DatabaseImage, inlineBucket } from './database-image.ts';

let scratch: Awaited<ReturnType<typeof temporaryDirectory>>;
let files = 0;

beforeAll(async () => {
  scratch = await temporaryDirectory();
});

afterAll(async () => {
  await scratch[Symbol.asyncDispose]();
});

/** A bucket with three levels, an inline one, and a small one on its own page. */
function image(pageSizeBytes: number): DatabaseImage {
  return new DatabaseImage(9, pageSizeBytes)
    .leaf(2, [
      ['inline', inlineBucket([['a', '1']]), 'bucket'],
      ['large', bucketAt(3), 'bucket'],
      ['small', bucketAt(8), 'bucket'],
    ])
    .branch(3, [
      ['a', 4],
      ['m', 5],
    ])
    .branch(4, [['a', 6]])
    .branch(5, [['m', 7]])
    .leaf(6, [['a', 'first']])
    .leaf(7, [['m', 'last']])
    .leaf(8, [
      ['x', '1'],
      ['y', '2'],
    ]);
}

const CHANGES: Record<string, BucketChange> = {
  large: { action: 'append', entry: pair('z', 'appended') },
  small: { action: 'replace', entries: [pair('q', '3')] },
  inline: { action: 'put', entries: [pair('a', '2'), pair('0', 'x'.repeat(200_000))] },
  created: { action: 'replace', entries: [] },
};
const OLD = { inline: ['a=1'], large: ['a=first', 'm=last'], small: ['x=1', 'y=2'] };
const NEW = {
  created: [],
  inline: [`0=${'x'.repeat(200_000)}`, 'a=2'],
  large: ['a=first', 'm=last', 'z=appended'],
  small: ['q=3'],
};

function pair(key: string, value: string) {
  return { key: Buffer.from(key), value: Buffer.from(value) };
}

/** Returns all entries by bucket. Fails for a damaged file. */
function contentOf(path: string): Record<string, string[]> {
  using file = openPageFile(path);
  expect(checkDatabase(file).findings.first).toEqual([]);
  const root = rootBucket(file);
  const names = [...entries(root)].map(({ key }) => key.toString());
  return Object.fromEntries(
    names.map((name) => {
      const bucket = findBucket(root, name);
      const found = bucket === undefined ? [] : [...entries(bucket)];
      return [name, found.map(({ key, value }) => `${key.toString()}=${value.toString()}`)];
    }),
  );
}

function changesOf(path: string): DatabaseChanges {
  using file = openPageFile(path);
  return changeBuckets(file, CHANGES);
}

async function written(bytes: Buffer): Promise<string> {
  files += 1;
  const path = `${scratch.path}/${files}.db`;
  await writeFile(path, bytes);
  return path;
}

describe.each([4096, 16_384, 65_536])('with pages of %i bytes', (pageSizeBytes) => {
  test('changes buckets of every kind, and removes what follows the last page', async () => {
    const trailer = Buffer.alloc(32, 7);
    const path = await written(Buffer.concat([image(pageSizeBytes).bytes, trailer]));
    writeChanges(path, changesOf(path));
    expect(contentOf(path)).toEqual(NEW);
    using file = openPageFile(path);
    expect(file.sizeBytes).toBe(file.meta.highWaterPage * pageSizeBytes);
  });

  test.each([
    { newest: 'page 1', transactions: [8n, 9n] },
    { newest: 'page 0', transactions: [10n, 9n] },
    // `Maintenance.Snapshot` writes the newest transaction to page 0, whatever its number.
    { newest: 'page 0 of a streamed snapshot', transactions: [9n, 8n] },
  ])(
    'a crash at any write leaves the old state, with the newest meta page in $newest',
    async ({ transactions }) => {
      const [first = 0n, second = 0n] = transactions;
      const { bytes } = image(pageSizeBytes).meta(0, first).meta(1, second);
      const changes = changesOf(await written(bytes));

      for (const lost of changes.pages) {
        const path = await written(
          applied(bytes, { ...changes, pages: changes.pages.filter((page) => page !== lost) }),
        );
        expect(contentOf(path)).toEqual(OLD);
      }
      for (const metaBytes of [1, 17, 40, 79]) {
        const torn = applied(bytes, changes);
        changes.meta.bytes.copy(torn, changes.meta.position, 0, metaBytes);
        const path = await written(torn);
        using file = openPageFile(path);
        expect(file.meta.transactionId).toBe(first > second ? first : second);
      }
    },
  );
});

/** Returns the file with all new pages, but without the new meta page. */
function applied(bytes: Buffer, { pages, sizeBytes }: DatabaseChanges): Buffer {
  const file = Buffer.alloc(sizeBytes);
  bytes.copy(file);
  for (const { position, bytes: page } of pages) page.copy(file, position);
  return file;
}

test('the next transaction of etcd replaces the older meta page', async () => {
  for (const [first, second] of [
    [8n, 9n],
    [10n, 9n],
    [9n, 8n],
  ] as const) {
    const path = await written(image(4096).meta(0, first).meta(1, second).bytes);
    const { meta } = changesOf(path);
    // bbolt writes a transaction to the page with its parity.
    expect(meta.bytes.readBigUInt64LE(16 + 48) % 2n).toBe(BigInt(meta.position / 4096));
  }
});

test('a change of the same file again has the same result', async () => {
  const path = await written(image(4096).bytes);
  const repeatable = { small: CHANGES['small'], inline: CHANGES['inline'] } as Record<string, BucketChange>;
  const results = [1, 2].map(() => {
    using file = openPageFile(path);
    writeChanges(path, changeBuckets(file, repeatable));
    return contentOf(path);
  });
  const expected = { ...OLD, small: NEW.small, inline: NEW.inline };
  expect(results).toEqual([expected, expected]);
});

test('an entry is not appended before the last one', async () => {
  const path = await written(image(4096).bytes);
  using file = openPageFile(path);
  const change = { action: 'append', entry: pair('b', '') } as const;
  expect(() => changeBuckets(file, { large: change })).toThrow('its last key is not smaller');
});

test('the content of a bucket that must be small is limited', async () => {
  const path = await written(image(4096).bytes);
  const large: Record<string, BucketChange> = {
    small: { action: 'replace', entries: [pair('x', 'y'.repeat(17 << 20))] },
  };
  using before = openPageFile(path);
  writeChanges(path, changeBuckets(before, large));
  using file = openPageFile(path);
  expect(() => changeBuckets(file, { small: { action: 'put', entries: [] } })).toThrow('too much content');
});
