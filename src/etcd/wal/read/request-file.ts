import { ftruncateSync, writeFileSync } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { limitGarbage } from '../../../base/tasks/limit-garbage.ts';
import type { LogPosition } from '../records/record-data.ts';
import { copyRequests, type UnappliedEntries } from './copy-requests.ts';

// A file that carries requests between threads, so that none keeps them all in memory. Each
// request follows its size. `undefined` stands for an entry that etcd skips.

const SIZE_BYTES = 4;
const READ_BYTES = 1 << 20;

export type Requests = (Buffer | undefined)[];

/** Writes requests to a file. Uses its memory again, because garbage would cost more than the copy. */
export class RequestWriter {
  readonly #file: FileHandle;
  #memory = Buffer.alloc(0);

  constructor(file: FileHandle) {
    this.#file = file;
  }

  /** Wait for one call before the next. */
  async append(requests: Readonly<Requests>): Promise<void> {
    const sizeBytes = sizeOf(requests);
    if (sizeBytes > this.#memory.length) this.#memory = Buffer.allocUnsafeSlow(sizeBytes + READ_BYTES / 4);
    await this.#file.appendFile(encodeRequests(requests, this.#memory.subarray(0, sizeBytes)));
  }
}

function sizeOf(requests: Readonly<Requests>): number {
  return requests.reduce((sum, one) => sum + SIZE_BYTES + (one?.length ?? 0), 0);
}

function encodeRequests(requests: Readonly<Requests>, bytes = Buffer.allocUnsafe(sizeOf(requests))): Buffer {
  let at = 0;
  for (const request of requests) {
    at = bytes.writeUInt32BE(request?.length ?? 0, at);
    at += request?.copy(bytes, at) ?? 0;
  }
  return bytes;
}

/**
 * Reads the requests of a file, about 1 MiB at a time.
 *
 * @param options - With `reusesMemory`, the requests are valid only until the next ones are read.
 */
export async function* readRequests(path: string, { reusesMemory = false } = {}): AsyncGenerator<Requests> {
  await using file = await open(path, 'r');
  let memory = Buffer.allocUnsafeSlow(READ_BYTES);
  for (let position = 0; ;) {
    const { bytesRead } = await file.read({ buffer: memory, position });
    if (bytesRead === 0) return;
    const { requests, usedBytes } = wholeRequestsIn(memory.subarray(0, bytesRead));
    position += usedBytes;
    if (usedBytes > 0) yield requests;
    else if (bytesRead < memory.length) throw new Error(`${path} ends inside a request`);
    if (usedBytes === 0) memory = Buffer.allocUnsafeSlow(SIZE_BYTES + memory.readUInt32BE(0));
    else if (!reusesMemory) memory = Buffer.allocUnsafeSlow(READ_BYTES);
    limitGarbage();
  }
}

function wholeRequestsIn(bytes: Buffer): { readonly requests: Requests; readonly usedBytes: number } {
  const requests: Requests = [];
  let at = 0;
  while (at + SIZE_BYTES <= bytes.length) {
    const [start, end] = [at + SIZE_BYTES, at + SIZE_BYTES + bytes.readUInt32BE(at)];
    if (end > bytes.length) break;
    requests.push(start === end ? undefined : bytes.subarray(start, end));
    at = end;
  }
  return { requests, usedBytes: at };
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
