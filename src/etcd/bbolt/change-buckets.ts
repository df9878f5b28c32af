import { findBucket, readRoot, rootBucket, type Bucket } from './bucket.ts';
import { MAX_DEPTH } from './check-tree.ts';
import { entries, type Entry } from './cursor.ts';
import { damagedPage } from './damage.ts';
import { encodeBucket, encodePage, type Child, type PageContent } from './encode-page.ts';
import { encodeMetaPage, readMeta } from './meta.ts';
import type { PageFile } from './page-file.ts';
import { treeOf } from './tree-of.ts';
import type { TreePage } from './tree-page.ts';

/** How to change a bucket. The bucket is created if it is missing. */
export type BucketChange =
  /** The bucket then has only these entries. */
  | { readonly action: 'replace'; readonly entries: readonly Pair[] }
  /** Adds or replaces entries. Only for a small bucket, because it is written as one page. */
  | { readonly action: 'put'; readonly entries: readonly Pair[] }
  /** Adds an entry after the last one. Copies only one page of each level. */
  | { readonly action: 'append'; readonly entry: Pair }
  /** Removes the entries from a key on. Copies at most two pages of each level. */
  | { readonly action: 'cut'; readonly from: Buffer };

export type Pair = Pick<Entry, 'key' | 'value'>;

/** Bytes to write at a position of a file. */
export interface FileWrite {
  readonly position: number;
  readonly bytes: Buffer;
}

/** The next state of a database file. `writeChanges` writes it. */
export interface DatabaseChanges {
  /** New pages after the last page of the current state. */
  readonly pages: readonly FileWrite[];
  /** The size of the file with these pages. */
  readonly sizeBytes: number;
  /** Makes the new pages current. Replaces the older meta page, so that a torn write leaves the current state. */
  readonly meta: FileWrite;
}

/** The limits for a bucket that is written as one page. Those of etcd have a few entries. */
const MAX_ENTRIES = 10_000;
const MAX_BYTES = 16 << 20;

/**
 * Computes the new pages for changed buckets. Writes nothing.
 *
 * @param changes - By bucket name, only for buckets on the top level.
 * @throws {AgentError} `SNAPSHOT_DAMAGED`, `FILE_UNREADABLE`.
 */
export function changeBuckets(
  file: PageFile,
  changes: Readonly<Record<string, BucketChange>>,
): DatabaseChanges {
  const added = new AddedPages(file);
  const root = rootBucket(file);
  const buckets = smallBucket(root);
  for (const [name, change] of Object.entries(changes)) {
    const page = added.add(contentOf(change, findBucket(root, name), added));
    const key = Buffer.from(name);
    const sequence = buckets.get(keyText(key))?.value.readBigUInt64LE(8) ?? 0n;
    buckets.set(keyText(key), { key, value: encodeBucket(page, sequence), isBucket: true });
  }
  return added.changesWith(added.add({ entries: sorted(buckets) }));
}

class AddedPages {
  readonly #file: PageFile;
  readonly #writes: FileWrite[] = [];
  #nextPage: number;

  constructor(file: PageFile) {
    this.#file = file;
    this.#nextPage = file.meta.highWaterPage;
  }

  /** Returns the ID of the new page. */
  add(content: PageContent): number {
    const { pageSizeBytes } = this.#file.meta;
    const id = this.#nextPage;
    const bytes = encodePage(id, content, pageSizeBytes);
    this.#writes.push({ position: id * pageSizeBytes, bytes });
    this.#nextPage += bytes.length / pageSizeBytes;
    return id;
  }

  changesWith(rootPage: number): DatabaseChanges {
    const { meta, metaPages } = this.#file;
    const { pageSizeBytes, transactionId } = meta;
    const first = readMeta(metaPages.bytes, 0);
    const older = typeof first !== 'string' && first.transactionId === transactionId ? 1 : 0;
    // bbolt writes the page whose ID has the parity of the transaction. With the wrong parity, its next transaction would
    // replace the current page.
    const step = (transactionId + 1n) % 2n === BigInt(older) ? 1n : 2n;
    const next = {
      pageSizeBytes,
      rootPage,
      highWaterPage: this.#nextPage,
      transactionId: transactionId + step,
    };
    return {
      pages: this.#writes,
      sizeBytes: this.#nextPage * pageSizeBytes,
      meta: { position: older * pageSizeBytes, bytes: encodeMetaPage(older, next) },
    };
  }
}

function contentOf(change: BucketChange, bucket: Bucket | undefined, added: AddedPages): PageContent {
  switch (change.action) {
    case 'replace':
      return treeOf(sorted(withPairs(new Map(), change.entries)), (content) => added.add(content));
    case 'cut':
      return bucket === undefined ? { entries: [] } : cutRoot({ bucket, added, from: change.from });
    case 'put':
      return {
        entries: sorted(
          withPairs(bucket === undefined ? new Map<string, Entry>() : smallBucket(bucket), change.entries),
        ),
      };
    case 'append':
      return bucket === undefined
        ? { entries: [{ ...change.entry, isBucket: false }] }
        : appendTo({ bucket, added, entry: change.entry }, readRoot(bucket), 0);
  }
}

function keyText(key: Buffer): string {
  return key.toString('latin1');
}

function withPairs(found: Map<string, Entry>, pairs: readonly Pair[]): Map<string, Entry> {
  for (const pair of pairs) found.set(keyText(pair.key), { ...pair, isBucket: false });
  return found;
}

function sorted(found: ReadonlyMap<string, Entry>): Entry[] {
  return [...found.values()].sort((a, b) => a.key.compare(b.key));
}

/** Returns all entries of a small bucket, by key. */
function smallBucket(bucket: Bucket): Map<string, Entry> {
  const found = new Map<string, Entry>();
  let sizeBytes = 0;
  for (const entry of entries(bucket)) {
    sizeBytes += entry.key.length + entry.value.length;
    if (found.size === MAX_ENTRIES || sizeBytes > MAX_BYTES)
      throw damagedPage(readRoot(bucket).id, 'a bucket that is always small has too much content');
    found.set(keyText(entry.key), entry);
  }
  return found;
}

interface Appending {
  readonly bucket: Bucket;
  readonly added: AddedPages;
  readonly entry: Pair;
}

/** Returns the new content of a page on the path to the last leaf. Adds the new pages below it. */
function appendTo(appending: Appending, page: TreePage, level: number): PageContent {
  const { bucket, added, entry } = appending;
  const last = page.count - 1;
  if (page.isLeaf) {
    if (last >= 0 && page.key(last).compare(entry.key) >= 0)
      throw damagedPage(page.id, 'its last key is not smaller than the new one');
    return { entries: [...entriesIn(page), { ...entry, isBucket: false }] };
  }
  if (level === MAX_DEPTH) throw damagedPage(page.id, `it is a branch ${MAX_DEPTH} levels below the root`);
  const below = appendTo(appending, bucket.file.readPage(page.child(last)), level + 1);
  const key = page.key(last);
  return { children: [...childrenIn(page).slice(0, last), { key, page: added.add(below) }] };
}

interface Cutting {
  readonly bucket: Bucket;
  readonly added: AddedPages;
  readonly from: Buffer;
}

function cutRoot(cutting: Cutting): PageContent {
  return cutPages(cutting, [readRoot(cutting.bucket)], 0);
}

/**
 * Returns one page with what neighbouring pages have before the key. bbolt panics on a branch with one
 * child, so each level joins its last two pages, and a root with one child gives way to it.
 */
function cutPages(cutting: Cutting, pages: readonly TreePage[], level: number): PageContent {
  const { bucket, added, from } = cutting;
  const isKept = ({ key }: { readonly key: Buffer }): boolean => key.compare(from) < 0;
  if (pages.every((page) => page.isLeaf)) return { entries: pages.flatMap(entriesIn).filter(isKept) };
  if (level === MAX_DEPTH)
    throw damagedPage(pages[0]?.id ?? 0, `it is a branch ${MAX_DEPTH} levels below the root`);
  const children = pages.flatMap(childrenIn).filter(isKept);
  const joined = children.splice(-2);
  const below = cutPages(
    cutting,
    joined.map(({ page }) => bucket.file.readPage(page)),
    level + 1,
  );
  const key = joined[0]?.key;
  if (key === undefined || children.length === 0) return below;
  return { children: [...children, { key, page: added.add(below) }] };
}

function entriesIn(page: TreePage): Entry[] {
  return Array.from({ length: page.count }, (_, index) => ({
    key: page.key(index),
    value: page.value(index),
    isBucket: page.isBucket(index),
  }));
}

function childrenIn(page: TreePage): Child[] {
  return Array.from({ length: page.count }, (_, index) => ({
    key: page.key(index),
    page: page.child(index),
  }));
}
