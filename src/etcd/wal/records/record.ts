import { bytesIn, numberIn, parseProtobuf, type Span } from '../../../base/encodings/protobuf.ts';

/** etcd: server/storage/wal/wal.go, MetadataType and the following types. The first one is 1. */
const RECORD_TYPES = ['metadata', 'entry', 'state', 'crc', 'snapshot'] as const;
export type RecordType = (typeof RECORD_TYPES)[number];

/** Returns the number of a record type in the log. */
export function recordTypeNumber(type: RecordType): number {
  return RECORD_TYPES.indexOf(type) + 1;
}

export const FRAME_LENGTH_BYTES = 8;

/** The length field before a record: the record size, and the padding to a multiple of 8. */
export interface Frame {
  readonly recordBytes: number;
  readonly paddingBytes: number;
  /** Whether the padding is correct for this record size (etcd: server/storage/wal/encoder.go). */
  readonly isAligned: boolean;
}

/** The fields of a record, which is the protobuf message walpb.Record. */
export interface RecordHead {
  readonly type: RecordType;
  /** The checksum over the data of all records up to this one. */
  readonly crc: number;
  /** The position of its data, relative to the start of the record. */
  readonly data: Span;
}

const TYPE_FIELD = 1;
const CRC_FIELD = 2;
const DATA_FIELD = 3;
const LARGEST_CRC = 0xffff_ffff;

/**
 * Decodes the 8 bytes before a record (little-endian). The lower 56 bits are the record size. If
 * the highest bit is set, the lowest three bits of the last byte are the padding size (etcd:
 * server/storage/wal/decoder.go, decodeFrameSize).
 *
 * @returns `undefined` for 8 zeros, which are preallocated space.
 */
export function decodeWalFrame(bytes: Buffer): Frame | undefined {
  const low = bytes.readUInt32LE(0);
  const high = bytes.readUInt32LE(4);
  if (low === 0 && high === 0) return undefined;
  const recordBytes = (high & 0xff_ffff) * 2 ** 32 + low;
  const neededBytes = -low & 7;
  const lastByte = high >>> 24;
  return {
    recordBytes,
    paddingBytes: lastByte >= 0x80 ? lastByte & 7 : 0,
    isAligned: lastByte === (neededBytes === 0 ? 0 : 0x80 | neededBytes),
  };
}

/**
 * @param bytes - The record, or its first bytes.
 * @returns `undefined` for an invalid record.
 */
export function parseRecord(bytes: Buffer, recordBytes: number): RecordHead | undefined {
  const message = parseProtobuf(bytes, recordBytes);
  if (message === undefined) return undefined;
  const type = RECORD_TYPES[(numberIn(message, TYPE_FIELD) ?? 0) - 1];
  const crc = numberIn(message, CRC_FIELD);
  const data = bytesIn(message, DATA_FIELD);
  if (type === undefined || crc === undefined || crc > LARGEST_CRC || data === undefined) return undefined;
  return { type, crc, data };
}
