import { createHash } from 'node:crypto';
import { closeSync, constants, fdatasync, openSync, readSync, writeSync } from 'node:fs';
import { promisify } from 'node:util';
import type { OnBytes } from '../encodings/hash-file.ts';
import { AgentError } from '../errors/agent-error.ts';
import { atPath, atPathSync } from '../errors/file-system-error.ts';
import type { RunJob } from '../threads/serve-thread-job.ts';
import { LARGE_SYNC_STEP_BYTES } from './write-fully.ts';

/**
 * For larger writes, Linux allocates the page cache in blocks of up to 2 MiB. A virtual machine must often get such
 * blocks back from its host, which took three times as long as the copy itself.
 */
const PIECE_BYTES = 64 * 1024;

interface OpenFile extends Disposable {
  readonly path: string;
  readonly fd: number;
}

export interface ThreadCopy {
  readonly from: string;
  /** An empty file. */
  readonly to: string;
  readonly sizeBytes: number;
  readonly hash: boolean;
}

/**
 * Copies and syncs a file as fast as the disk allows. Blocks. Use it only in worker threads.
 *
 * @returns The SHA-256 in lower-case hex, if `hash` requests it.
 * @throws {AgentError} `COPY_TORN`. Also the errors of the file system, with their path.
 */
async function copyInPieces(copy: ThreadCopy, onBytes: OnBytes): Promise<string | undefined> {
  const { sizeBytes } = copy;
  // Own descriptors: the caller closes its files even if this thread hangs, and their numbers are then reused.
  using target = openFile(copy.to, constants.O_WRONLY | constants.O_NOFOLLOW);
  using source = openFile(copy.from, constants.O_RDONLY | constants.O_NONBLOCK);
  const hash = copy.hash ? createHash('sha256') : undefined;
  const buffer = Buffer.allocUnsafeSlow(PIECE_BYTES);
  let syncing = Promise.resolve();
  for (let position = 0; position < sizeBytes;) {
    for (const end = Math.min(position + LARGE_SYNC_STEP_BYTES, sizeBytes); position < end;) {
      const wanted = Math.min(PIECE_BYTES, end - position);
      const count = atPathSync(source.path, () => readSync(source.fd, buffer, 0, wanted, position));
      if (count === 0) throw shrunkSource(position, sizeBytes);
      // After a short write, the next piece begins with the rest.
      const written = atPathSync(target.path, () => writeSync(target.fd, buffer, 0, count, position));
      hash?.update(buffer.subarray(0, written));
      position += written;
      onBytes(position);
    }
    await syncing;
    syncing = atPath(target.path, promisify(fdatasync)(target.fd));
    // The next `await` throws the error.
    syncing.catch(() => undefined);
  }
  await syncing;
  return hash?.digest('hex');
}

function openFile(path: string, flags: number): OpenFile {
  const fd = openSync(path, flags);
  return {
    path,
    fd,
    [Symbol.dispose]: () => {
      closeSync(fd);
    },
  };
}

/** The error for a source that ends at `position`, before the size that it had at the start of the copy. */
export function shrunkSource(position: number, sizeBytes: number): AgentError {
  return new AgentError(
    'COPY_TORN',
    `the source shrank during the copy: it ends at byte ${position}, and had ${sizeBytes} bytes at the start`,
    { details: { sizeBytes, position } },
  );
}

/** The jobs that run in worker threads. */
export const FILE_JOBS = { 'copy-file': copyInPieces } as const satisfies Record<string, RunJob>;
