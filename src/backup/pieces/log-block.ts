import { createHash } from 'node:crypto';
import { constants, deflateRawSync, inflateRawSync } from 'node:zlib';
import { AgentError } from '../../base/errors/agent-error.ts';
import { blockNote, type BlockNote } from '../../formats/log/log-piece.ts';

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
  readonly note?: BlockNote | undefined;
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
const NOTE_SIZE_BYTES = 2;
const NOTE_END = Buffer.from('\xffnote-1\xff', 'latin1');
const DIGEST_BYTES = 8;
const NO_DIGEST = '00'.repeat(DIGEST_BYTES);
/** The size of the fields before each request: the term, and the size of the request. */
const ENTRY_HEAD_BYTES = 12;

/** Returns a hash of an entry. It differs between histories, as request IDs contain a time. */
export function digestOf({ index, term, request }: LogEntry): string {
  const hash = createHash('sha256').update(`${index} ${term} `);
  return (request === undefined ? hash : hash.update(request)).digest('hex').slice(0, 2 * DIGEST_BYTES);
}

/** The link of the entries before the first request of a log. */
export const NO_REQUEST = 'none';

/**
 * Returns the link after some entries: see `requestLink`. An entry without a request proves
 * nothing, because each history has such entries after an election.
 *
 * @param before - The link of the entry before them.
 */
export function linkAfter(before: string | undefined, entries: readonly LogEntry[]): string | undefined {
  const last = entries.findLast(({ request }) => request !== undefined);
  // The hash is short, because it is stored in clear and must not confirm a guess of the request.
  return last === undefined ? before : `${last.index}-${digestOf(last).slice(0, 8)}`;
}

/** Returns the index of the request that a link names. */
export function indexOfLink(link = NO_REQUEST): number | undefined {
  return link === NO_REQUEST ? undefined : Number.parseInt(link, 10);
}

/** Returns the link of an entry in a block, by default of its last one. */
export function linkIn(block: LogBlock, index = block.lastIndex): string | undefined {
  return linkAfter(block.note?.link, entriesOf(block).slice(0, index + 1 - block.firstIndex));
}

/** Whether two links or digests of one index are both known, and show two histories. */
export function areInConflict(one: string | undefined, other: string | undefined): boolean {
  return one !== undefined && other !== undefined && one !== other;
}

/**
 * Makes a block. Blocks the thread for about 10 ms for each MiB.
 *
 * @param entries - At least one, without a gap, and with at most `MAX_CONTENT_BYTES`.
 */
export function encodeBlock(
  entries: readonly LogEntry[],
  mark: BlockMark & Pick<LogBlock, 'previousDigest' | 'note'>,
): LogBlock {
  const [first, last] = [entries[0], entries.at(-1)];
  if (first === undefined || last?.index !== first.index + entries.length - 1)
    throw new Error('a block needs entries without a gap');
  const content = encodeEntries(entries);
  const data = Buffer.concat([deflateRawSync(content, { level: 1 }), ...encodeNote(mark.note)]);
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
    // With room for all of it, zlib does not join small chunks in a second buffer.
    const sizes = { maxOutputLength: contentBytes, chunkSize: contentBytes + constants.Z_MIN_CHUNK };
    const content = inflateRawSync(bytes.subarray(BLOCK_HEAD_BYTES), sizes);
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
    note: noteIn(bytes),
    bytes,
  };
}

/** The note follows the compressed entries. Release 0.2.0 reads no further than their end. */
function encodeNote(note: BlockNote | undefined): Buffer[] {
  if (note === undefined) return [];
  const text = Buffer.from(JSON.stringify(note));
  const size = Buffer.alloc(NOTE_SIZE_BYTES);
  size.writeUInt16BE(text.length);
  return [text, size, NOTE_END];
}

function noteIn(bytes: Buffer): BlockNote | undefined {
  if (!bytes.subarray(-NOTE_END.length).equals(NOTE_END)) return undefined;
  const end = bytes.length - NOTE_END.length - NOTE_SIZE_BYTES;
  try {
    return blockNote.parse(JSON.parse(bytes.toString('utf8', end - bytes.readUInt16BE(end), end)));
  } catch (cause) {
    throw damagedLog('the note of a block cannot be decoded', cause);
  }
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
