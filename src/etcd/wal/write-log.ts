import { writeSync } from 'node:fs';
import { join } from 'node:path';
import { writeDurably } from '../../base/files/durable-file.ts';
import { RecordEncoder, type NewRecord } from './encode-record.ts';
import { firstRecords, lastRecords, requestRecord, type NewLog, type NewRequest } from './new-log.ts';

/** Records are collected up to this size, because most of them are small. */
const WRITE_BYTES = 1 << 20;

/** Passes requests to `add`, which writes them. */
export type AddRequests = (add: (request: NewRequest) => void) => Promise<void>;

/**
 * Writes a new log with one segment. etcd appends to it. Replaces the file of an earlier call.
 *
 * Blocks while it writes requests. With many of them, use it only in worker threads.
 *
 * @param directory - An existing directory without other segments.
 * @throws The errors of `addRequests` and of the file system. Then the segment is missing or as before.
 */
export async function writeLog(directory: string, log: NewLog, addRequests?: AddRequests): Promise<void> {
  await writeDurably(join(directory, FIRST_SEGMENT), async (file) => {
    const writer = new RecordWriter(file.fd);
    for (const record of firstRecords(log)) writer.write(record);
    let requests = 0;
    await addRequests?.((request) => {
      writer.write(requestRecord(log, request));
      requests = request.position;
    });
    for (const record of lastRecords(log, requests)) writer.write(record);
    writer.flush();
  });
}

class RecordWriter {
  readonly #descriptor: number;
  readonly #encoder = new RecordEncoder();
  #pending: Buffer[] = [];
  #pendingBytes = 0;

  constructor(descriptor: number) {
    this.#descriptor = descriptor;
  }

  write(record: NewRecord): void {
    const frame = this.#encoder.encode(record);
    this.#pending.push(frame);
    this.#pendingBytes += frame.length;
    if (this.#pendingBytes >= WRITE_BYTES) this.flush();
  }

  flush(): void {
    const bytes = Buffer.concat(this.#pending);
    for (let written = 0; written < bytes.length;) written += writeSync(this.#descriptor, bytes, written);
    [this.#pending, this.#pendingBytes] = [[], 0];
  }
}

const FIRST_SEGMENT = `${'0'.repeat(16)}-${'0'.repeat(16)}.wal`;
