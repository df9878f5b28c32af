import { continueCrc } from '../records/checksum.ts';
import { FRAME_LENGTH_BYTES, recordTypeNumber, type RecordType } from '../records/record.ts';
import { numbersThenBytes } from '../requests/encode-protobuf.ts';

/** A record to write. Only `crc` records have no data. */
export interface NewRecord {
  readonly type: RecordType;
  readonly data?: Buffer;
}

/** Encodes the records of a new log, each with the checksum over all data so far. */
export class RecordEncoder {
  #sum = 0;

  /** Returns the frame of a record: its length, the record, and the padding (etcd: server/storage/wal/encoder.go). */
  encode({ type, data }: NewRecord): Buffer {
    if (data !== undefined) this.#sum = continueCrc(this.#sum, data);
    const record = numbersThenBytes([recordTypeNumber(type), this.#sum], data);
    const paddingBytes = -record.length & 7;
    const frame = Buffer.allocUnsafe(FRAME_LENGTH_BYTES + record.length + paddingBytes).fill(0);
    frame.writeUInt32LE(record.length, 0);
    if (paddingBytes > 0) frame.writeUInt8(0x80 | paddingBytes, FRAME_LENGTH_BYTES - 1);
    frame.set(record, FRAME_LENGTH_BYTES);
    return frame;
  }
}
