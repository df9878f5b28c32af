import { createHash } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { allBytesIn, fieldAt } from '../../../../src/base/encodings/protobuf.ts';
import { findBucket, rootBucket } from '../../../../src/etcd/bbolt/bucket.ts';
import { checkDatabase } from '../../../../src/etcd/bbolt/check-database.ts';
import { entries } from '../../../../src/etcd/bbolt/cursor.ts';
import { openPageFile } from '../../../../src/etcd/bbolt/page-file.ts';
import { RecordReader } from '../../../../src/etcd/wal/records/record-reader.ts';
import { openSegment } from '../../../../src/etcd/wal/records/segment-file.ts';

const NEVER = new AbortController().signal;

/** Everything in the data directory of a member, in a form that can be compared. */
export interface WholeMember {
  /** The entries of each bucket. For `key`, their number and their hash. */
  readonly buckets: Record<string, Record<string, string>>;
  readonly records: readonly string[];
  readonly snapshotFiles: readonly string[];
  /** The damage in the database. */
  readonly findings: readonly unknown[];
}

export async function wholeMember(
  dataDir: string,
  walDir = join(dataDir, 'member', 'wal'),
): Promise<WholeMember> {
  const snapDir = join(dataDir, 'member', 'snap');
  const names = await readdir(snapDir);
  return {
    ...readDatabase(join(snapDir, 'db')),
    records: await readRecords(walDir),
    snapshotFiles: names.filter((name) => name.endsWith('.snap')),
  };
}

function readDatabase(path: string): Pick<WholeMember, 'buckets' | 'findings'> {
  using file = openPageFile(path);
  const root = rootBucket(file);
  const buckets: WholeMember['buckets'] = {};
  for (const { key: name } of entries(root)) {
    const bucket = findBucket(root, name.toString());
    const found = bucket === undefined ? [] : [...entries(bucket)];
    buckets[name.toString()] =
      name.toString() === 'key'
        ? { count: String(found.length), hash: hashOf(found) }
        : Object.fromEntries(
            found.map(({ key, value }) => [key.toString('latin1'), value.toString('latin1')]),
          );
  }
  return { buckets, findings: checkDatabase(file).findings.first };
}

function hashOf(pairs: readonly { readonly key: Buffer; readonly value: Buffer }[]): string {
  const hash = createHash('sha256');
  for (const { key, value } of pairs) hash.update(`${key.length} ${value.length} `).update(key).update(value);
  return hash.digest('hex');
}

async function readRecords(walDir: string): Promise<string[]> {
  const records: string[] = [];
  const chain = { sum: undefined };
  for (const name of (await readdir(walDir)).filter((each) => each.endsWith('.wal')).sort()) {
    const segment = await openSegment(join(walDir, name), NEVER);
    const reader = new RecordReader(segment, chain);
    for (let reading = await reader.next(); reading.kind !== 'end'; reading = await reader.next()) {
      if (reading.kind === 'broken') throw new Error(reading.broken.problem);
      const { type, data } = reading.record;
      records.push(`${name} ${type} ${fieldsOf(data.bytes)}`);
    }
    await segment.close();
  }
  return records;
}

/** Returns the fields of a message without those that are 0, because etcd 3.7 does not write them. */
function fieldsOf(message: Buffer): string {
  const fields: string[] = [];
  for (let at = 0; at < message.length;) {
    const field = fieldAt(message, at);
    if (field === undefined) return message.toString('latin1');
    const { number, value } = field;
    at = value.end;
    if ('start' in value) {
      const bytes = message.subarray(value.start, value.end);
      const isMessage = allBytesIn(bytes, 1) !== undefined;
      fields.push(`${number}: ${isMessage ? `{ ${fieldsOf(bytes)} }` : bytes.toString('latin1')}`);
    } else if (value.low !== 0 || value.high !== 0) {
      fields.push(`${number}: ${value.high.toString(16)}_${value.low.toString(16)}`);
    }
  }
  return fields.join(', ');
}
