import type { Entry } from './cursor.ts';

const HEADER_BYTES = 16;
const ELEMENT_BYTES = 16;
const BRANCH_FLAG = 0x01;
const LEAF_FLAG = 0x02;
const BUCKET_LEAF_FLAG = 0x01;

/** The first key below a child, and the page of the child. */
export interface Child {
  readonly key: Buffer;
  readonly page: number;
}

/** The elements of a leaf or of a branch, in key order. */
export type PageContent = { readonly entries: readonly Entry[] } | { readonly children: readonly Child[] };

/**
 * Encodes a page (bbolt: internal/common/page.go). A page can be larger than the page size: it then continues in overflow
 * pages.
 */
export function encodePage(id: number, content: PageContent, pageSizeBytes: number): Buffer {
  const elements =
    'entries' in content ? content.entries.map(leafElement) : content.children.map(branchElement);
  const data = elements.flatMap((element) => element.data);
  const usedBytes =
    HEADER_BYTES + elements.length * ELEMENT_BYTES + data.reduce((sum, part) => sum + part.length, 0);
  const pages = Math.ceil(usedBytes / pageSizeBytes);
  const page = Buffer.alloc(pages * pageSizeBytes);
  page.writeBigUInt64LE(BigInt(id), 0);
  page.writeUInt16LE('entries' in content ? LEAF_FLAG : BRANCH_FLAG, 8);
  page.writeUInt16LE(elements.length, 10);
  page.writeUInt32LE(pages - 1, 12);
  let dataAt = HEADER_BYTES + elements.length * ELEMENT_BYTES;
  for (const [index, element] of elements.entries()) {
    const at = HEADER_BYTES + index * ELEMENT_BYTES;
    element.writeHead(page.subarray(at, at + ELEMENT_BYTES), dataAt - at);
    for (const part of element.data) dataAt += part.copy(page, dataAt);
  }
  return page;
}

/** Returns the value of a bucket's entry in its parent (bbolt: internal/common/bucket.go). */
export function encodeBucket(rootPage: number, sequence: bigint): Buffer {
  const value = Buffer.alloc(16);
  value.writeBigUInt64LE(BigInt(rootPage), 0);
  value.writeBigUInt64LE(sequence, 8);
  return value;
}

interface Element {
  /** @param dataOffset - From the start of the element to its data. */
  readonly writeHead: (into: Buffer, dataOffset: number) => void;
  readonly data: readonly Buffer[];
}

function leafElement({ key, value, isBucket }: Entry): Element {
  return {
    writeHead: (into, dataOffset) => {
      into.writeUInt32LE(isBucket ? BUCKET_LEAF_FLAG : 0, 0);
      into.writeUInt32LE(dataOffset, 4);
      into.writeUInt32LE(key.length, 8);
      into.writeUInt32LE(value.length, 12);
    },
    data: [key, value],
  };
}

function branchElement({ key, page }: Child): Element {
  return {
    writeHead: (into, dataOffset) => {
      into.writeUInt32LE(dataOffset, 0);
      into.writeUInt32LE(key.length, 4);
      into.writeBigUInt64LE(BigInt(page), 8);
    },
    data: [key],
  };
}
