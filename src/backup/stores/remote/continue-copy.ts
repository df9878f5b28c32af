import { constants, fdatasyncSync, readSync, writeSync } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { atPath, atPathSync } from '../../../base/errors/file-system-error.ts';
import { transferSteps } from '../../../base/threads/throttle.ts';
import type { UploadOptions } from './remote-store.ts';

const CHUNK_BYTES = 1 << 20;
/** One sync of gigabytes at the end would block the other users of the file server. */
const SYNC_INTERVAL_BYTES = 32 << 20;

/**
 * Copies a file to `to` and syncs it, but not the directory. Writes only the parts that differ, so
 * that it continues after a crash. After a power failure, a part can have any bytes.
 *
 * Blocks, so that the work has the priority of the worker thread: see `takeLowestPriority`.
 *
 * @param to - An unfinished copy of the same file, or a new name. Remains after an error.
 * @throws {AgentError} `COPY_TORN` if the file shrinks during the copy. Errors of the file system. Rejects with the reason
 *   of an aborted signal.
 */
export async function continueCopy(from: string, to: string, options: UploadOptions): Promise<void> {
  await using source = await open(from, 'r');
  await using target = await open(to, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
  const { size: sizeBytes } = await source.stat();
  const { size: presentBytes } = await target.stat();
  const [chunk, found] = [Buffer.allocUnsafe(CHUNK_BYTES), Buffer.allocUnsafe(CHUNK_BYTES)];
  let unsyncedBytes = 0;
  for (let position = 0; position < sizeBytes; position += CHUNK_BYTES) {
    options.signal.throwIfAborted();
    const bytes = chunk.subarray(0, Math.min(CHUNK_BYTES, sizeBytes - position));
    if (atPathSync(from, () => readAt(source, bytes, position)) < bytes.length) {
      throw new AgentError('COPY_TORN', `${from} shrank during the copy`);
    }
    if (position >= presentBytes || !hasBytes(target, found, { position, bytes })) {
      await atPath(to, writeInSteps(target, { position, bytes }, options));
      unsyncedBytes += bytes.length;
    }
    if (unsyncedBytes >= SYNC_INTERVAL_BYTES) {
      atPathSync(to, () => {
        fdatasyncSync(target.fd);
      });
      unsyncedBytes = 0;
    }
    options.onBytes?.(position + bytes.length);
  }
  await atPath(to, target.truncate(sizeBytes));
  await atPath(to, target.sync());
}

function hasBytes(
  file: FileHandle,
  buffer: Buffer,
  { position, bytes }: { readonly position: number; readonly bytes: Buffer },
): boolean {
  const found = buffer.subarray(0, bytes.length);
  return readAt(file, found, position) === bytes.length && found.equals(bytes);
}

/** Returns fewer bytes than the buffer has only at the end of the file. */
function readAt(file: FileHandle, buffer: Buffer, position: number): number {
  let filled = 0;
  while (filled < buffer.length) {
    const bytesRead = readSync(file.fd, buffer, filled, buffer.length - filled, position + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return filled;
}

async function writeInSteps(
  file: FileHandle,
  { position, bytes }: { readonly position: number; readonly bytes: Buffer },
  { throttle }: UploadOptions,
): Promise<void> {
  let writtenBytes = 0;
  for await (const step of transferSteps(bytes, throttle)) {
    for (const end = writtenBytes + step.length; writtenBytes < end;) {
      writtenBytes += writeSync(file.fd, bytes, writtenBytes, end - writtenBytes, position + writtenBytes);
    }
  }
}
