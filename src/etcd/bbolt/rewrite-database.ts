import { closeSync, fsyncSync, openSync } from 'node:fs';
import { findBucket, rootBucket } from './bucket.ts';
import { entries, type Entry } from './cursor.ts';
import { encodeBucket, encodePage } from './encode-page.ts';
import { encodeMetaPage } from './meta.ts';
import { openPageFile } from './page-file.ts';
import { treeOf, type AddPage } from './tree-of.ts';
import { writeFullySync } from './write-changes.ts';

/**
 * Writes the buckets of a verified database to a new file without free pages, as a defragmentation does.
 *
 * Blocks. Use it only in worker threads.
 *
 * @throws The file system's error. Then the new file is incomplete.
 */
export function rewriteDatabase({ from, to }: { readonly from: string; readonly to: string }): void {
  using file = openPageFile(from);
  const { pageSizeBytes } = file.meta;
  const fd = openSync(to, 'wx', 0o600);
  try {
    let highWaterPage = 2;
    const add: AddPage = (content) => {
      const id = highWaterPage;
      const bytes = encodePage(id, content, pageSizeBytes);
      writeFullySync(fd, { position: id * pageSizeBytes, bytes });
      highWaterPage += bytes.length / pageSizeBytes;
      return id;
    };
    const root = rootBucket(file);
    const buckets = [...entries(root)].map(({ key, value }): Entry => {
      const bucket = findBucket(root, key.toString());
      const page = add(treeOf(bucket === undefined ? [] : entries(bucket), add));
      return { key, value: encodeBucket(page, value.readBigUInt64LE(8)), isBucket: true };
    });
    const rootPage = add({ entries: buckets });
    for (const page of [0, 1] as const) {
      const meta = { pageSizeBytes, rootPage, highWaterPage, transactionId: BigInt(2 + page) };
      writeFullySync(fd, { position: page * pageSizeBytes, bytes: encodeMetaPage(page, meta) });
    }
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}
