import { join } from 'node:path';
import { writeDurably } from '../../../base/files/durable-file.ts';
import { RecordEncoder } from './encode-record.ts';
import { recordsOf, type NewLog } from './new-log.ts';

const FIRST_SEGMENT = `${'0'.repeat(16)}-${'0'.repeat(16)}.wal`;

/**
 * Writes a new log with one segment. etcd appends to it. Replaces the file of an earlier call.
 *
 * @param directory - An existing directory without other segments.
 * @throws The error of the file system. Then the segment is missing or as before.
 */
export async function writeLog(directory: string, log: NewLog): Promise<void> {
  const encoder = new RecordEncoder();
  const bytes = Buffer.concat(recordsOf(log).map((record) => encoder.encode(record)));
  await writeDurably(join(directory, FIRST_SEGMENT), (file) => file.writeFile(bytes));
}
