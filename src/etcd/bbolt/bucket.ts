import { MAX_DEPTH } from './check-tree.ts';
import { damagedPage } from './damage.ts';
import type { Finding } from './finding.ts';
import type { Meta } from './meta.ts';
import type { PageFile } from './page-file.ts';
import { allocatePageBytes, TreePage } from './tree-page.ts';

/**
 * A tree of keys. A small bucket without nested buckets is stored *inline*, in the value of its
 * parent's entry.
 */
export interface Bucket {
  readonly file: PageFile;
  readonly root: { readonly page: number } | { readonly inline: TreePage };
}

/** The root page and the sequence number (bbolt: internal/common/inode.go, bucket.go). */
const BUCKET_HEADER_BYTES = 16;

/** Returns the root bucket, which contains all named buckets. */
export function rootBucket(file: PageFile): Bucket {
  return { file, root: { page: file.meta.rootPage } };
}

/**
 * Returns the bucket `name` in `parent`, or `undefined`.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`; `FILE_UNREADABLE`.
 */
export function findBucket(parent: Bucket, name: string): Bucket | undefined {
  const found = seek(parent, Buffer.from(name));
  if (found?.page.isBucket(found.index) !== true) return undefined;
  const { page } = found;
  const decoded = decodeBucket(page.value(found.index), parent.file.meta);
  if (typeof decoded === 'string') throw damagedPage(page.id, decoded);
  if ('page' in decoded) return { file: parent.file, root: { page: decoded.page } };
  const inline = decodeInline(page.id, decoded.inline);
  if (inline instanceof TreePage) return { file: parent.file, root: { inline } };
  throw damagedPage(page.id, inline.message);
}

/**
 * Returns the value of a key, or `undefined` for a missing key and for a bucket.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`; `FILE_UNREADABLE`.
 */
export function readValue(bucket: Bucket, key: string | Buffer): Buffer | undefined {
  const found = seek(bucket, Buffer.from(key));
  return found === undefined || found.page.isBucket(found.index) ? undefined : found.page.value(found.index);
}

/** Returns the root page of a bucket. */
export function readRoot({ file, root }: Bucket): TreePage {
  return 'inline' in root ? root.inline : file.readPage(root.page);
}

/**
 * Decodes the value of a bucket's entry: its root page, or its inline content. Returns a text for
 * an invalid value.
 */
export function decodeBucket(
  value: Buffer,
  { highWaterPage }: Meta,
): { readonly page: number } | { readonly inline: Buffer } | string {
  if (value.length < BUCKET_HEADER_BYTES)
    return `the header of a bucket in it has only ${value.length} bytes`;
  const page = value.readUInt32LE(4) * 2 ** 32 + value.readUInt32LE(0);
  if (page >= highWaterPage) return `the root of a bucket in it is page ${page}, which is out of range`;
  return page === 0 ? { inline: value.subarray(BUCKET_HEADER_BYTES) } : { page };
}

/**
 * Returns the index of the last element with a key up to `key`, or -1. Unsorted keys give a wrong
 * result, but no endless loop.
 */
export function lastNotAfter(page: TreePage, key: Buffer): number {
  let [low, high] = [0, page.count];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (page.key(middle).compare(key) <= 0) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** Decodes an inline bucket from page `id`. Returns the problem for invalid content. */
export function decodeInline(id: number, value: Buffer): TreePage | Omit<Finding, 'page'> {
  const page = new TreePage();
  // Copied, because `TreePage` reads numbers at multiples of 4.
  const memory = allocatePageBytes(Math.ceil(value.length / 4) * 4);
  value.copy(memory.bytes);
  const invalid = page.load(id, memory, 0, value.length);
  if (invalid !== undefined)
    return { kind: invalid.kind, message: `an inline bucket in it is damaged: ${invalid.found}` };
  return page.isLeaf ? page : { kind: 'bucket', message: 'an inline bucket in it is a branch' };
}

function seek(bucket: Bucket, key: Buffer): { page: TreePage; index: number } | undefined {
  let page = readRoot(bucket);
  for (let level = 0; level < MAX_DEPTH; level += 1) {
    const index = lastNotAfter(page, key);
    if (page.isLeaf) return index >= 0 && page.key(index).equals(key) ? { page, index } : undefined;
    // Like bbolt, continues in the first child for a key before the first one.
    page = bucket.file.readPage(page.child(Math.max(0, index)));
  }
  throw damagedPage(page.id, `it is ${MAX_DEPTH} levels below the root`);
}
