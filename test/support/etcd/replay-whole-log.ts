import { cp, open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readWal } from '../../../src/etcd/wal/read/read-wal.ts';
import { continueCrc } from '../../../src/etcd/wal/records/checksum.ts';
import { RecordReader, type ChecksumChain } from '../../../src/etcd/wal/records/record-reader.ts';
import { openSegment } from '../../../src/etcd/wal/records/segment-file.ts';
import { bytesField, framed, varintField } from '../../unit/etcd/wal/log-image.ts';
import { temporaryDirectory } from '../temporary-directory.ts';
import { startEtcd, type RunningEtcd } from './etcd-process.ts';

const NEVER = new AbortController().signal;
const STATE = 3;

/**
 * Lets etcd apply all entries in the log of a killed member, committed or not. Works on a copy of its data, with a
 * single member. So etcd itself reports what the data contains.
 */
export async function replayWholeLog(dataDir: string): Promise<RunningEtcd> {
  const scratch = await temporaryDirectory();
  const copy = join(scratch.path, 'etcd');
  await cp(dataDir, copy, { recursive: true });
  await commitAll(join(copy, 'member', 'wal'));
  const etcd = await startEtcd({ dataDir: copy, flags: ['--force-new-cluster'] });
  return {
    ...etcd,
    [Symbol.asyncDispose]: async () => {
      await etcd[Symbol.asyncDispose]();
      await scratch[Symbol.asyncDispose]();
    },
  };
}

/** Appends a state record that commits the newest entry. */
async function commitAll(wal: string): Promise<void> {
  const { lastIndex, lastTerm } = await readWal(wal, NEVER);
  const segments = (await readdir(wal)).filter((name) => name.endsWith('.wal')).sort();
  const chain: ChecksumChain = { sum: undefined };
  let offset = 0;
  for (const name of segments) {
    const file = await openSegment(join(wal, name), NEVER);
    const reader = new RecordReader(file, chain);
    while ((await reader.next()).kind === 'record') offset = reader.offset;
    await file.close();
  }
  const data = Buffer.concat([lastTerm, 0, lastIndex].map((n, at) => varintField(at + 1, BigInt(n))));
  const sum = continueCrc(chain.sum ?? 0, data);
  const record = [varintField(1, BigInt(STATE)), varintField(2, BigInt(sum)), bytesField(3, data)];
  const handle = await open(join(wal, segments.at(-1) ?? ''), 'r+');
  // The zeros replace the beginning of a record that the kill interrupted.
  const zeros = Buffer.alloc(1 << 20);
  await handle.write(Buffer.concat([framed(Buffer.concat(record)).bytes, zeros]), 0, undefined, offset);
  await handle.close();
}
