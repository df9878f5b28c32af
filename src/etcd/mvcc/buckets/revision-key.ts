/**
 * The key of an entry in the bucket `key`: main revision, `_`, sub revision, and `t` for a
 * tombstone (etcd: server/storage/mvcc/revision.go). Uses numbers instead of big integers, because
 * a database has millions of entries.
 */
export interface RevisionKey {
  readonly main: number;
  readonly isTombstone: boolean;
}

/** The size without the tombstone mark. */
const REVISION_BYTES = 17;
const SEPARATOR_AT = 8;
const SUB_AT = 9;
const UNDERSCORE = 0x5f;
const TOMBSTONE_MARK = 0x74;

/** Returns `undefined` for invalid bytes, and for a revision above 2^53 - 1. */
export function parseRevisionKey(bytes: Buffer, start = 0, length = bytes.length): RevisionKey | undefined {
  const isTombstone = length === REVISION_BYTES + 1 && bytes[start + REVISION_BYTES] === TOMBSTONE_MARK;
  if ((length !== REVISION_BYTES && !isTombstone) || bytes[start + SEPARATOR_AT] !== UNDERSCORE)
    return undefined;
  const main = readNumber(bytes, start);
  return main <= Number.MAX_SAFE_INTEGER ? { main, isTombstone } : undefined;
}

/** Returns the sub revision, which is the position in the transaction. Not exact above 2^53. */
export function subRevisionAt(bytes: Buffer, start: number): number {
  return readNumber(bytes, start + SUB_AT);
}

/** Returns the key of a change that is not a tombstone. */
export function revisionKeyOf(main: number, sub: number): Buffer {
  const key = Buffer.alloc(REVISION_BYTES, UNDERSCORE);
  key.writeBigInt64BE(BigInt(main), 0);
  key.writeBigInt64BE(BigInt(sub), SUB_AT);
  return key;
}

function readNumber(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at) * 2 ** 32 + bytes.readUInt32BE(at + 4);
}
