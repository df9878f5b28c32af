import { decodeBucket, decodeInline } from './bucket.ts';
import { checkTree, MAX_DEPTH } from './check-tree.ts';
import { Findings } from './finding.ts';
import { META_FLAG } from './meta.ts';
import type { PageFile } from './page-file.ts';
import { PageSet } from './page-set.ts';
import { TreePage } from './tree-page.ts';

export interface DatabaseVisitor {
  /**
   * Called for each valid leaf, in key order, one bucket after the other. The leaf is valid only
   * during the call.
   *
   * @param bucket - The path of bucket names. Empty for the root bucket.
   */
  readonly onLeaf: (bucket: readonly string[], leaf: TreePage) => void;
  /** Called before the leaves of a bucket. An empty bucket may have no leaf. */
  readonly onBucket?: (bucket: readonly string[]) => void;
}

export interface DatabaseCheck {
  readonly findings: Findings;
  /** The number of pages in use, including the meta pages. */
  readonly pagesInUse: number;
  readonly pages: number;
}

/** A nested bucket. It is checked after the tree that contains it. */
interface NestedBucket {
  readonly name: string;
  readonly page: number;
  readonly value: Buffer;
}

/**
 * Reads every used page of a database once, and reports all damage.
 *
 * @param visit - Creates the visitor. The visitor may add its own findings.
 * @throws {AgentError} `FILE_UNREADABLE` after a disk error, and the errors of the visitor.
 */
export function checkDatabase(
  file: PageFile,
  visit: (findings: Findings) => DatabaseVisitor = () => ({ onLeaf: () => undefined }),
): DatabaseCheck {
  const check = new Check(file, visit);
  check.metaPages();
  check.tree([], file.meta.rootPage);
  const { findings, reached } = check;
  const pagesInUse = checkFreePages(file, reached, findings);
  return { findings, pagesInUse, pages: file.meta.highWaterPage };
}

class Check {
  readonly findings = new Findings();
  readonly reached: PageSet;
  readonly #file: PageFile;
  readonly #visitor: DatabaseVisitor;

  constructor(file: PageFile, visit: (findings: Findings) => DatabaseVisitor) {
    this.#file = file;
    this.#visitor = visit(this.findings);
    this.reached = new PageSet(file.meta.highWaterPage);
    this.reached.add(0);
    this.reached.add(1);
  }

  /**
   * Checks the page headers of the meta pages. No checksum covers them, but newer bbolt releases
   * require them. One invalid meta page is no finding, because a crash can cause it.
   */
  metaPages(): void {
    const { pageSizeBytes } = this.#file.meta;
    for (const page of [0, 1]) {
      const header = this.#file.metaPages.bytes.subarray(page * pageSizeBytes);
      const [named, flags] = [header.readBigUInt64LE(0), header.readUInt16LE(8)];
      if (named !== BigInt(page))
        this.findings.add('page-id', page, `its header contains the ID of page ${named.toString()}`);
      if (flags !== META_FLAG) {
        this.findings.add(
          'wrong-type',
          page,
          `its flags are 0x${flags.toString(16)}, which is not a meta page`,
        );
      }
    }
  }

  tree(path: readonly string[], rootPage: number): void {
    const inside: NestedBucket[] = [];
    const { findings, reached } = this;
    const onLeaf = (leaf: TreePage): void => {
      collectBuckets(leaf, inside);
      this.#visitor.onLeaf(path, leaf);
    };
    checkTree({ file: this.#file, findings, reached, onLeaf }, rootPage);
    this.#buckets(path, inside);
  }

  #buckets(path: readonly string[], buckets: readonly NestedBucket[]): void {
    for (const { name, page, value } of buckets) {
      const inner = [...path, name];
      this.#visitor.onBucket?.(inner);
      const decoded = decodeBucket(value, this.#file.meta);
      if (typeof decoded === 'string')
        this.findings.add('bucket', page, `${decoded} (${JSON.stringify(name)})`);
      else if (inner.length === MAX_DEPTH)
        this.findings.add('too-deep', page, `its buckets are nested ${inner.length} levels deep`);
      else if ('page' in decoded) this.tree(inner, decoded.page);
      else this.#inline(inner, page, decoded.inline);
    }
  }

  #inline(path: readonly string[], id: number, bytes: Buffer): void {
    const leaf = decodeInline(id, bytes);
    const inside: NestedBucket[] = [];
    if (!(leaf instanceof TreePage)) this.findings.add(leaf.kind, id, leaf.message);
    else if (leaf.firstOutOfOrder() >= 0)
      this.findings.add('key-order', id, 'the keys of an inline bucket in it are not in order');
    else {
      collectBuckets(leaf, inside);
      this.#visitor.onLeaf(path, leaf);
      this.#buckets(path, inside);
    }
  }
}

function collectBuckets(leaf: TreePage, into: NestedBucket[]): void {
  for (let index = 0; index < leaf.count; index += 1) {
    if (!leaf.isBucket(index)) continue;
    into.push({ name: leaf.key(index).toString(), page: leaf.id, value: Buffer.from(leaf.value(index)) });
  }
}

const PAGE_HEADER_BYTES = 16;
const ID_BYTES = 8;
const FREELIST_FLAG = 0x10;
/**
 * With this count, the real count is in the first entry (bbolt: internal/common/page.go,
 * FreelistPageCount).
 */
const COUNT_IN_FIRST_ENTRY = 0xffff;

/**
 * Compares the freelist with the pages that belong to a tree. Files of etcd have no freelist: all
 * other pages are free then.
 *
 * @returns The number of pages in use.
 * @throws {AgentError} `FILE_UNREADABLE`
 */
function checkFreePages(file: PageFile, reached: PageSet, findings: Findings): number {
  const list = file.meta.freelistPage;
  if (list === undefined) return reached.size;
  const freed = readFreelist(file, list, reached, findings);
  if (freed === undefined) return reached.size;
  const { pages } = freed;
  for (let page = 2; page < file.meta.highWaterPage; page += 1) {
    if (reached.has(page) && pages.has(page))
      findings.add('reachable-freed', page, 'it is in use, but also in the freelist');
    if (!reached.has(page) && !pages.has(page))
      findings.add('unreachable-unfreed', page, 'it is neither in use nor in the freelist');
  }
  return reached.size;
}

function readFreelist(
  file: PageFile,
  id: number,
  reached: PageSet,
  findings: Findings,
): { pages: PageSet } | undefined {
  const { pageSizeBytes, highWaterPage } = file.meta;
  if (id < 2 || id >= highWaterPage) {
    findings.add(
      'out-of-bounds',
      id,
      `the freelist page is out of range; the last page is ${highWaterPage - 1}`,
    );
    return undefined;
  }
  const header = Buffer.alloc(PAGE_HEADER_BYTES + ID_BYTES);
  file.readInto(header, 0, id * pageSizeBytes);
  const flags = header.readUInt16LE(8);
  const overflow = header.readUInt32LE(12);
  if (header.readBigUInt64LE(0) !== BigInt(id))
    findings.add('page-id', id, `its header contains the ID of page ${header.readBigUInt64LE(0).toString()}`);
  if (flags !== FREELIST_FLAG || id + overflow >= highWaterPage) {
    findings.add(
      'wrong-type',
      id,
      `it is not a valid freelist: its flags are 0x${flags.toString(16)}, and it has ${overflow} overflow pages`,
    );
    return undefined;
  }
  for (let page = id; page <= id + overflow; page += 1) {
    if (!reached.add(page))
      findings.add('multiple-references', page, 'it contains the freelist, but a tree refers to it');
  }
  return { pages: readIds(file, { id, header, sizeBytes: (overflow + 1) * pageSizeBytes }, findings) };
}

function readIds(
  file: PageFile,
  { id, header, sizeBytes }: { id: number; header: Buffer; sizeBytes: number },
  findings: Findings,
): PageSet {
  const pages = new PageSet(file.meta.highWaterPage);
  const small = header.readUInt16LE(10);
  const first = PAGE_HEADER_BYTES + (small === COUNT_IN_FIRST_ENTRY ? ID_BYTES : 0);
  const count = small === COUNT_IN_FIRST_ENTRY ? Number(header.readBigUInt64LE(PAGE_HEADER_BYTES)) : small;
  const capacity = (sizeBytes - first) / ID_BYTES;
  if (count > capacity)
    findings.add('element', id, `its freelist has ${count} entries, but the page has space for ${capacity}`);
  const bytes = Buffer.alloc(Math.min(count, capacity) * ID_BYTES);
  file.readInto(bytes, 0, id * file.meta.pageSizeBytes + first);
  for (let at = 0; at < bytes.length; at += ID_BYTES) {
    const page = bytes.readUInt32LE(at + 4) * 2 ** 32 + bytes.readUInt32LE(at);
    if (page < 2 || page >= file.meta.highWaterPage)
      findings.add('out-of-bounds', page, 'it is in the freelist, but out of range');
    else if (!pages.add(page)) findings.add('already-freed', page, 'it is in the freelist more than once');
  }
  return pages;
}
