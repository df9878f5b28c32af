import { createHash } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { AgentError } from '../../base/agent-error.ts';

// A block has committed entries from one look at the log. It can be checked and copied alone, so a
// piece is a header and any consecutive blocks. docs/formats.md has the layout.

/** A committed entry of the raft log. */
export interface LogEntry {
  readonly index: number;
  readonly term: number;
  /** The encoded request of the entry. `undefined` for an entry that a replay skips. */
  readonly request: Buffer | undefined;
}

/** When the entries of a block were committed. Times are milliseconds since 1970. */
export interface BlockMark {
  /** The time of the last look that found nothing after the previous block, if there was one. */
  readonly afterMs?: number | undefined;
  /** At this time, the committed log ended with this block. Missing if the look has further blocks. */
  readonly atMs?: number | undefined;
  /** An upper bound of etcd's revision after the last entry of the block. */
  readonly revisionAtMost?: number | undefined;
}

/** A checked block. Its entries are still compressed. */
export interface LogBlock extends BlockMark {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The hash of the entry before this block. Missing if the agent never read that entry. */
  readonly previousDigest: string | undefined;
  readonly lastDigest: string;
  /** The size of the entries without compression. */
  readonly contentBytes: number;
  /** The whole block, as it is stored. */
  readonly bytes: Buffer;
}

/** A writer ends a block when its entries have this size. */
export const BLOCK_CONTENT_BYTES = 1 << 20;
/** The size limit of a block's entries. One entry can be as large as `--max-request-bytes`. */
const MAX_CONTENT_BYTES = 64 << 20;

const AT = {
  dataBytes: 0,
  contentBytes: 4,
  entryCount: 8,
  firstIndex: 12,
  lastTerm: 20,
  afterMs: 28,
  atMs: 36,
  revisionAtMost: 44,
  previousDigest: 52,
  lastDigest: 60,
  sha256: 68,
} as const;
export const BLOCK_HEAD_BYTES = 100;
const DIGEST_BYTES = 8;
const NO_DIGEST = '00'.repeat(DIGEST_BYTES);
/** The size of the fields before each request: the term, and the size of the request. */
const ENTRY_HEAD_BYTES = 12;

/** Returns a hash of an entry. It differs between histories, as request IDs contain a time. */
export function digestOf({ index, term, request }: LogEntry): string {
  const hash = createHash('sha256').update(`${index} ${term} `);
  return (request === undefined ? hash : hash.update(request)).digest('hex').slice(0, 2 * DIGEST_BYTES);
}

/**
 * Makes a block. Blocks the thread for about 10 ms for each MiB.
 *
 * @param entries - At least one, without a gap, and with at most `MAX_CONTENT_BYTES`.
 */
export function encodeBlock(
  entries: readonly LogEntry[],
  mark: BlockMark & Pick<LogBlock, 'previousDigest'>,
): LogBlock {
  const [first, last] = [entries[0], entries.at(-1)];
  if (first === undefined || last?.index !== first.index + entries.length - 1)
    throw new Error('a block needs entries without a gap');
  const content = encodeEntries(entries);
  const data = deflateRawSync(content, { level: 1 });
  const bytes = Buffer.allocUnsafe(BLOCK_HEAD_BYTES + data.length);
  bytes.writeUInt32BE(data.length, AT.dataBytes);
  bytes.writeUInt32BE(content.length, AT.contentBytes);
  bytes.writeUInt32BE(entries.length, AT.entryCount);
  writeNumber(bytes, first.index, AT.firstIndex);
  writeNumber(bytes, last.term, AT.lastTerm);
  for (const name of ['afterMs', 'atMs', 'revisionAtMost'] as const)
    writeNumber(bytes, mark[name] ?? 0, AT[name]);
  bytes.write(mark.previousDigest ?? NO_DIGEST, AT.previousDigest, 'hex');
  bytes.write(digestOf(last), AT.lastDigest, 'hex');
  data.copy(bytes, BLOCK_HEAD_BYTES);
  checksumOf(bytes).copy(bytes, AT.sha256);
  return describeBlock(bytes);
}

/**
 * Returns the size of the block that begins with these `BLOCK_HEAD_BYTES`.
 *
 * @throws {AgentError} `LOG_DAMAGED`
 */
export function blockSizeOf(head: Buffer): number {
  const dataBytes = head.readUInt32BE(AT.dataBytes);
  // The limit has 1 MiB to spare, because compression can make content slightly larger.
  if (dataBytes === 0 || dataBytes > MAX_CONTENT_BYTES + (1 << 20))
    throw damagedLog(`a block claims ${dataBytes} bytes`);
  return BLOCK_HEAD_BYTES + dataBytes;
}

/** Checks the SHA-256 of a block, and reads its head. @throws {AgentError} `LOG_DAMAGED` */
export function parseBlock(bytes: Buffer): LogBlock {
  if (!checksumOf(bytes).equals(bytes.subarray(AT.sha256, BLOCK_HEAD_BYTES)))
    throw damagedLog('a block does not have its SHA-256');
  const block = describeBlock(bytes);
  const { firstIndex, lastIndex, contentBytes } = block;
  if (firstIndex < 1 || lastIndex < firstIndex || !Number.isSafeInteger(lastIndex))
    throw damagedLog(`a block claims the entries ${firstIndex} to ${lastIndex}`);
  if (contentBytes > MAX_CONTENT_BYTES) throw damagedLog(`a block claims ${contentBytes} bytes`);
  return block;
}

/** Returns the entries of a block. @throws {AgentError} `LOG_DAMAGED` */
export function entriesOf({ bytes, firstIndex, lastIndex, contentBytes }: LogBlock): LogEntry[] {
  const entries: LogEntry[] = [];
  try {
    const content = inflateRawSync(bytes.subarray(BLOCK_HEAD_BYTES), { maxOutputLength: contentBytes });
    for (let at = 0; at < content.length;) {
      const start = at + ENTRY_HEAD_BYTES;
      const end = start + content.readUInt32BE(start - 4);
      if (end > content.length) throw new Error('an entry ends after its block');
      const request = end === start ? undefined : content.subarray(start, end);
      entries.push({ index: firstIndex + entries.length, term: readNumber(content, at), request });
      at = end;
    }
  } catch (cause) {
    throw damagedLog(`the entries ${firstIndex} to ${lastIndex} cannot be decoded`, cause);
  }
  if (entries.at(-1)?.index === lastIndex) return entries;
  throw damagedLog(`the block of the entries ${firstIndex} to ${lastIndex} has ${entries.length}`);
}

export function damagedLog(found: string, cause?: unknown): AgentError {
  return new AgentError('LOG_DAMAGED', found, cause === undefined ? {} : { cause });
}

function encodeEntries(entries: readonly LogEntry[]): Buffer {
  const sizeBytes = entries.reduce((sum, { request }) => sum + ENTRY_HEAD_BYTES + (request?.length ?? 0), 0);
  if (sizeBytes > MAX_CONTENT_BYTES) throw new Error(`entries of ${sizeBytes} bytes do not fit in a block`);
  const content = Buffer.allocUnsafe(sizeBytes);
  let at = 0;
  for (const { term, request } of entries) {
    writeNumber(content, term, at);
    at = content.writeUInt32BE(request?.length ?? 0, at + 8);
    at += request?.copy(content, at) ?? 0;
  }
  return content;
}

function describeBlock(bytes: Buffer): LogBlock {
  const known = (at: number): number | undefined => readNumber(bytes, at) || undefined;
  const digestAt = (at: number): string => bytes.toString('hex', at, at + DIGEST_BYTES);
  const firstIndex = readNumber(bytes, AT.firstIndex);
  const previousDigest = digestAt(AT.previousDigest);
  return {
    firstIndex,
    lastIndex: firstIndex + bytes.readUInt32BE(AT.entryCount) - 1,
    lastTerm: readNumber(bytes, AT.lastTerm),
    afterMs: known(AT.afterMs),
    atMs: known(AT.atMs),
    revisionAtMost: known(AT.revisionAtMost),
    previousDigest: previousDigest === NO_DIGEST ? undefined : previousDigest,
    lastDigest: digestAt(AT.lastDigest),
    contentBytes: bytes.readUInt32BE(AT.contentBytes),
    bytes,
  };
}

function checksumOf(bytes: Buffer): Buffer {
  return createHash('sha256')
    .update(bytes.subarray(0, AT.sha256))
    .update(bytes.subarray(BLOCK_HEAD_BYTES))
    .digest();
}

function writeNumber(bytes: Buffer, value: number, at: number): void {
  bytes.writeUInt32BE(Math.floor(value / 2 ** 32), at);
  bytes.writeUInt32BE(Math.floor(value % 2 ** 32), at + 4);
}

function readNumber(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at) * 2 ** 32 + bytes.readUInt32BE(at + 4);
}
