import { continueCrc } from './checksum.ts';
import type { RecordData } from './record-data.ts';
import {
  decodeWalFrame,
  FRAME_LENGTH_BYTES,
  parseRecord,
  type RecordHead,
  type RecordType,
} from './record.ts';
import { WINDOW_BYTES, type SegmentFile } from './segment-file.ts';

/** A record with a correct checksum. `data` is valid until the next read. */
export interface WalRecord {
  readonly type: RecordType;
  readonly data: RecordData;
}

/** Invalid bytes at the position of a record. */
export interface BrokenRecord {
  readonly problem: string;
  /** The offset at which the record would end. May be beyond the end of the file. */
  readonly end: number;
  /**
   * Whether the first bytes are a valid start of a record of this size. Also true for too few bytes
   * to decide.
   */
  readonly hasValidStart: boolean;
}

export type Reading =
  | { readonly kind: 'record'; readonly record: WalRecord }
  | { readonly kind: 'end' }
  | { readonly kind: 'broken'; readonly broken: BrokenRecord };

/** The checksum over all records so far; `undefined` before the first one. */
export interface ChecksumChain {
  sum: number | undefined;
}

/** Entries, snapshots and metadata have all fields that the agent reads in their first bytes. */
const DATA_HEAD_BYTES = 16 << 10;
/**
 * Enough for the type, the checksum and the data size of a record. Fewer bytes cannot be checked.
 */
export const RECORD_HEAD_BYTES = 24;

/** Reads the records of one segment in order, and verifies their checksums. */
export class RecordReader {
  readonly #file: SegmentFile;
  readonly #chain: ChecksumChain;
  readonly #isComplete: boolean;
  #offset: number;

  /**
   * @param chain - Shared by all segments of a log.
   * @param isComplete - Whether records contain all their data. Otherwise a record that is larger than the buffer has only
   *   its beginning.
   * @param offset - Where the first record begins.
   */
  constructor(file: SegmentFile, chain: ChecksumChain, isComplete = false, offset = 0) {
    this.#offset = offset;
    this.#file = file;
    this.#chain = chain;
    this.#isComplete = isComplete;
  }

  /** The offset of the next record in the segment. */
  get offset(): number {
    return this.#offset;
  }

  /**
   * Returns the next record if it is valid and completely in memory, which is the usual case.
   * Synchronous, because a million `await` calls take longer than the reading itself. Returns
   * `undefined` in all other cases: call `next` then.
   */
  nextInMemory(): Reading | undefined {
    const bytes = this.#file.inMemory(this.#offset);
    const frame = bytes.length < FRAME_LENGTH_BYTES ? undefined : decodeWalFrame(bytes);
    if (frame?.isAligned !== true) return undefined;
    const recordEnd = FRAME_LENGTH_BYTES + frame.recordBytes;
    if (recordEnd + frame.paddingBytes > bytes.length) return undefined;
    const record = bytes.subarray(FRAME_LENGTH_BYTES, recordEnd);
    const head = parseRecord(record, frame.recordBytes);
    if (head === undefined) return undefined;
    const { start, end } = head.data;
    const before = this.#chain.sum;
    const sum =
      head.type === 'crc' ? (before ?? head.crc) : continueCrc(before ?? 0, record.subarray(start, end));
    if (sum !== head.crc) return undefined;
    return this.#take(head, sum, {
      data: { bytes: record.subarray(start, end), sizeBytes: end - start },
      end: this.#offset + recordEnd + frame.paddingBytes,
    });
  }

  /**
   * Reads the next record. Returns `end` at the end of the file and before zeros. The offset moves
   * only after a valid record, so a repeated call reads the same position again.
   */
  async next(): Promise<Reading> {
    const start = this.#offset + FRAME_LENGTH_BYTES;
    const length = (await this.#file.view(this.#offset, FRAME_LENGTH_BYTES)).subarray(0, FRAME_LENGTH_BYTES);
    if (length.length < FRAME_LENGTH_BYTES) return atFileEnd(length, start);
    const frame = decodeWalFrame(length);
    if (frame === undefined) return { kind: 'end' };
    const { recordBytes, paddingBytes, isAligned } = frame;
    const end = start + recordBytes + paddingBytes;
    const bytes = await this.#beginningOf(start, recordBytes);
    const head = isAligned ? parseRecord(bytes, recordBytes) : undefined;
    if (!(await this.#file.reaches(end))) {
      const hasValidStart = head !== undefined || bytes.length < RECORD_HEAD_BYTES;
      return broken(`the file ends inside a record of ${recordBytes} bytes`, end, hasValidStart);
    }
    if (head === undefined) return broken(`the next ${recordBytes} bytes are not a WAL record`, end, false);
    return await this.#verify({ head, bytes, start, end });
  }

  async #beginningOf(start: number, recordBytes: number): Promise<Buffer> {
    const wantedBytes = Math.min(recordBytes, WINDOW_BYTES);
    return (await this.#file.view(start, wantedBytes)).subarray(0, wantedBytes);
  }

  async #verify(found: FoundRecord): Promise<Reading> {
    const { head, end } = found;
    const before = this.#chain.sum;
    const data = dataOf(found);
    // A segment begins with the checksum of all earlier ones. For the oldest segment, it cannot be
    // verified.
    const sum = head.type === 'crc' ? (before ?? head.crc) : await this.#sumWith(found, before ?? 0);
    if (sum === undefined) return broken('the file was truncated during the read', end);
    if (sum !== head.crc) {
      return broken(
        `the checksum is ${hex(sum)}, but the ${head.type} record contains ${hex(head.crc)}`,
        end,
      );
    }
    const complete = this.#isComplete && data.bytes.length < data.sizeBytes;
    return this.#take(head, sum, { data: complete ? await this.#allDataOf(found) : data, end });
  }

  async #allDataOf({ head, start }: FoundRecord): Promise<RecordData> {
    const parts: Buffer[] = [];
    for (let at = start + head.data.start; at < start + head.data.end;) {
      const part = (await this.#file.view(at, 1)).subarray(0, start + head.data.end - at);
      if (part.length === 0) break;
      // The buffer is filled again for the next part.
      parts.push(Buffer.from(part));
      at += part.length;
    }
    const bytes = Buffer.concat(parts);
    return { bytes, sizeBytes: bytes.length };
  }

  #take({ type }: RecordHead, sum: number, found: { data: RecordData; end: number }): Reading {
    this.#chain.sum = sum;
    this.#offset = found.end;
    return { kind: 'record', record: { type, data: found.data } };
  }

  /** Returns the checksum including this record's data, or `undefined` when the file ends early. */
  async #sumWith({ head, bytes, start }: FoundRecord, before: number): Promise<number | undefined> {
    let sum = continueCrc(before, bytes.subarray(head.data.start, head.data.end));
    for (let at = start + bytes.length; at < start + head.data.end;) {
      const part = (await this.#file.view(at, 1)).subarray(0, start + head.data.end - at);
      if (part.length === 0) return undefined;
      sum = continueCrc(sum, part);
      at += part.length;
    }
    return sum;
  }
}

interface FoundRecord {
  readonly head: RecordHead;
  /** The record, or its first bytes if it is larger than a window. */
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

function dataOf({ head, bytes }: FoundRecord): RecordData {
  const { start, end } = head.data;
  const beginning = bytes.subarray(start, Math.min(end, start + DATA_HEAD_BYTES));
  // A record that is larger than the window overwrites it. So these bytes must be copied.
  return {
    bytes: end > bytes.length ? Buffer.from(beginning) : beginning,
    sizeBytes: end - start,
  };
}

/** Handles an end of the file with less than the 8 bytes of a record length. */
function atFileEnd(rest: Buffer, end: number): Reading {
  if (rest.every((byte) => byte === 0)) return { kind: 'end' };
  return broken(`the file ends ${rest.length} bytes into the next record`, end);
}

function broken(problem: string, end: number, hasValidStart = true): Reading {
  return { kind: 'broken', broken: { problem, end, hasValidStart } };
}

function hex(sum: number): string {
  return sum.toString(16).padStart(8, '0');
}
