/**
 * The content of a meta page, which describes one state of the database (bbolt:
 * internal/common/meta.go).
 */
export interface Meta {
  readonly pageSizeBytes: number;
  readonly rootPage: number;
  /** The number of pages in the database. Their IDs are smaller. */
  readonly highWaterPage: number;
  /** The page of the freelist. `undefined` for etcd, which does not write one. */
  readonly freelistPage: number | undefined;
  /**
   * The transaction that wrote this page. The valid meta page with the larger ID is the current
   * one.
   */
  readonly transactionId: bigint;
}

/** bbolt uses the memory page size of the machine that created the file. */
export const PAGE_SIZES = [4096, 8192, 16384, 32768, 65536] as const;
/** The page header and the meta content. */
export const META_PAGE_BYTES = 16 + 64;

/** The type of a meta page in its page header. */
export const META_FLAG = 0x04;

const MAGIC = 0xed0cdaed;
const VERSION = 2;
const META_OFFSET = 16;
/** The meta content without the checksum at its end. */
const CHECKED_BYTES = 56;
const NO_FREELIST = 0xffff_ffff_ffff_ffffn;

/** Reports whether the page at `offset` has the magic number of a meta page. */
export function looksLikeMeta(head: Buffer, offset: number): boolean {
  const at = offset + META_OFFSET;
  return head.length >= at + 4 && head.readUInt32LE(at) === MAGIC;
}

/**
 * Parses the meta page at `offset`. Returns a text that describes the problem for an invalid one.
 */
export function readMeta(head: Buffer, offset: number): Meta | string {
  if (head.length < offset + META_PAGE_BYTES) return `the file ends at byte ${head.length}`;
  const bytes = head.subarray(offset + META_OFFSET, offset + META_PAGE_BYTES);
  const magic = bytes.readUInt32LE(0);
  if (magic !== MAGIC) return `the magic number is 0x${magic.toString(16)}`;
  const version = bytes.readUInt32LE(4);
  if (version !== VERSION) return `the format version is ${version}`;
  const [computed, stored] = [
    fnv1a64(bytes.subarray(0, CHECKED_BYTES)),
    bytes.readBigUInt64LE(CHECKED_BYTES),
  ];
  if (computed !== stored)
    return `the checksum is 0x${computed.toString(16)}, but the page contains 0x${stored.toString(16)}`;
  return checkValues(bytes);
}

function checkValues(bytes: Buffer): Meta | string {
  const pageSizeBytes = bytes.readUInt32LE(8);
  if (!PAGE_SIZES.some((size) => size === pageSizeBytes)) return `the page size is ${pageSizeBytes}`;
  const [root, freelist, highWater] = [16, 32, 40].map((at) => bytes.readBigUInt64LE(at)) as [
    bigint,
    bigint,
    bigint,
  ];
  // Above this limit, byte offsets are not exact numbers. No file is that large.
  const limit = BigInt(Number.MAX_SAFE_INTEGER) / BigInt(pageSizeBytes);
  if (highWater > limit) return `the number of pages is ${highWater.toString()}`;
  if (root < 2n || root >= highWater)
    return `the root is page ${root.toString()}, but the file has ${highWater.toString()} pages`;
  return {
    pageSizeBytes,
    rootPage: Number(root),
    highWaterPage: Number(highWater),
    freelistPage: freelist === NO_FREELIST ? undefined : Number(freelist),
    transactionId: bytes.readBigUInt64LE(48),
  };
}

/** The parts of a meta page that a transaction changes. */
export type NextMeta = Pick<Meta, 'pageSizeBytes' | 'rootPage' | 'highWaterPage' | 'transactionId'>;

/**
 * Returns the meta page 0 or 1, without a freelist. etcd does not write one either, and looks for the free pages at each
 * start.
 */
export function encodeMetaPage(id: 0 | 1, meta: NextMeta): Buffer {
  const page = Buffer.alloc(META_PAGE_BYTES);
  page.writeBigUInt64LE(BigInt(id), 0);
  page.writeUInt16LE(META_FLAG, 8);
  const bytes = page.subarray(META_OFFSET);
  bytes.writeUInt32LE(MAGIC, 0);
  bytes.writeUInt32LE(VERSION, 4);
  bytes.writeUInt32LE(meta.pageSizeBytes, 8);
  bytes.writeBigUInt64LE(BigInt(meta.rootPage), 16);
  bytes.writeBigUInt64LE(NO_FREELIST, 32);
  bytes.writeBigUInt64LE(BigInt(meta.highWaterPage), 40);
  bytes.writeBigUInt64LE(meta.transactionId, 48);
  bytes.writeBigUInt64LE(fnv1a64(bytes.subarray(0, CHECKED_BYTES)), CHECKED_BYTES);
  return page;
}

const OFFSET_BASIS = 0xcbf29ce484222325n;
const PRIME = 0x100000001b3n;

/**
 * Computes the 64-bit FNV-1a hash, like hash/fnv of Go. Only for short input, because it is slow.
 */
export function fnv1a64(bytes: Uint8Array): bigint {
  let hash = OFFSET_BASIS;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * PRIME);
  return hash;
}
