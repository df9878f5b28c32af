import { createReadStream, ftruncateSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { limitGarbage } from '../../base/limit-garbage.ts';
import { copyRequests, type UnappliedEntries } from './copy-requests.ts';
import type { LogPosition } from './record-data.ts';

// A scratch file that carries requests between threads, so that none keeps them all in memory. Each
// request follows its size. `undefined` stands for an entry that etcd skips.

const SIZE_BYTES = 4;
const READ_BYTES = 1 << 20;

export function encodeRequests(requests: readonly (Buffer | undefined)[]): Buffer {
  const bytes = Buffer.allocUnsafe(requests.reduce((sum, one) => sum + SIZE_BYTES + (one?.length ?? 0), 0));
  let at = 0;
  for (const request of requests) {
    at = bytes.writeUInt32BE(request?.length ?? 0, at);
    at += request?.copy(bytes, at) ?? 0;
  }
  return bytes;
}

/** Reads the requests of a file, about 1 MiB at a time. */
export async function* readRequests(path: string): AsyncGenerator<(Buffer | undefined)[]> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of createReadStream(path, { highWaterMark: READ_BYTES }) as AsyncIterable<Buffer>) {
    const bytes = Buffer.concat([rest, chunk]);
    const requests: (Buffer | undefined)[] = [];
    let at = 0;
    while (at + SIZE_BYTES <= bytes.length) {
      const [start, end] = [at + SIZE_BYTES, at + SIZE_BYTES + bytes.readUInt32BE(at)];
      if (end > bytes.length) break;
      requests.push(start === end ? undefined : bytes.subarray(start, end));
      at = end;
    }
    rest = bytes.subarray(at);
    if (requests.length > 0) yield requests;
    limitGarbage();
  }
  if (rest.length > 0) throw new Error(`${path} ends inside a request`);
}

/**
 * Writes the requests at the end of a member's log to a new file, without those that it has replaced.
 *
 * Blocks. Use it only in worker threads.
 *
 * @returns The last entry of the log.
 * @throws The errors of `copyRequests` and of the file system.
 */
export async function saveRequests({
  path,
  ...log
}: UnappliedEntries & { readonly path: string }): Promise<LogPosition> {
  await using file = await open(path, 'ax', 0o600);
  /** Where the request of each position ends. */
  const ends = [0];
  const add: Parameters<typeof copyRequests>[1] = ({ position, payload }) => {
    const start = ends[position - 1] ?? 0;
    if (position < ends.length) ftruncateSync(file.fd, start);
    const bytes = encodeRequests([payload]);
    writeFileSync(file.fd, bytes);
    ends.length = position;
    ends.push(start + bytes.length);
  };
  // An abort ends the thread.
  return await copyRequests(log, add, new AbortController().signal);
}
