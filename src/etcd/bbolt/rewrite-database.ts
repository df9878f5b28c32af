import { closeSync, fsyncSync, openSync } from 'node:fs';
import { findBucket, rootBucket } from './bucket.ts';
import { entries, type Entry } from './cursor.ts';
import { encodeBucket, encodePage, type Child, type PageContent } from './encode-page.ts';
import { encodeMetaPage } from './meta.ts';
import { openPageFile } from './page-file.ts';
import { writeFully } from './write-changes.ts';

/** A leaf leaves a part of its last page empty, so large leaves waste little. bbolt splits those that it changes. */
const LEAF_BYTES = 64 << 10;
const ELEMENT_BYTES = 16;
const BRANCH_CHILDREN = 100;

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
      writeFully(fd, { position: id * pageSizeBytes, bytes });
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
      writeFully(fd, { position: page * pageSizeBytes, bytes: encodeMetaPage(page, meta) });
    }
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Returns the ID of the new page. */
type AddPage = (content: PageContent) => number;

/** Returns the root of a tree with these entries, and adds the pages below it. Keeps one leaf in memory. */
export function treeOf(sorted: Iterable<Entry>, add: AddPage): PageContent {
  const children: Child[] = [];
  let [leaf, leafBytes] = [[] as Entry[], 0];
  const endLeaf = (): void => {
    children.push({ key: Buffer.from(leaf[0]?.key ?? ''), page: add({ entries: leaf }) });
    [leaf, leafBytes] = [[], 0];
  };
  for (const entry of sorted) {
    if (leafBytes >= LEAF_BYTES) endLeaf();
    leaf.push(entry);
    leafBytes += ELEMENT_BYTES + entry.key.length + entry.value.length;
  }
  if (children.length === 0) return { entries: leaf };
  endLeaf();
  return branchOf(children, add);
}

function branchOf(children: readonly Child[], add: AddPage): PageContent {
  // Rounded down, because bbolt panics on a branch with one child.
  const count = Math.floor(children.length / BRANCH_CHILDREN);
  if (count < 2) return { children };
  const branches = Array.from({ length: count }, (_, at): Child => {
    const own = children.slice(
      at * BRANCH_CHILDREN,
      at === count - 1 ? undefined : (at + 1) * BRANCH_CHILDREN,
    );
    return { key: own[0]?.key ?? Buffer.alloc(0), page: add({ children: own }) };
  });
  return branchOf(branches, add);
}
