import { closeSync, openSync, readSync } from 'node:fs';
import { AgentError } from '../../base/agent-error.ts';
import { atPathSync } from '../../base/file-system-error.ts';

export interface BytesToRead {
  readonly path: string;
  readonly startByte?: number;
  /** Bytes after it are ignored. */
  readonly endByte: number;
  readonly blockBytes: number;
}

/**
 * Reads a part of a file in blocks of equal size. Only the last one can be smaller. Each is valid until
 * the next one. Blocks the thread.
 *
 * @throws {AgentError} `FILE_UNREADABLE` if the file is shorter. Throws the errors of the file system.
 */
export function* readBlocks({ path, startByte = 0, endByte, blockBytes }: BytesToRead): Generator<Buffer> {
  const descriptor = openSync(path, 'r');
  const memory = Buffer.allocUnsafeSlow(Math.min(blockBytes, endByte - startByte));
  try {
    for (let position = startByte; position < endByte;) {
      const block = memory.subarray(0, endByte - position);
      for (let filledBytes = 0; filledBytes < block.length;) {
        const bytesRead = atPathSync(path, () =>
          readSync(descriptor, block, filledBytes, block.length - filledBytes, position),
        );
        if (bytesRead === 0) {
          throw new AgentError('FILE_UNREADABLE', `${path} has ${position} bytes, expected ${endByte}`);
        }
        filledBytes += bytesRead;
        position += bytesRead;
      }
      yield block;
    }
  } finally {
    closeSync(descriptor);
  }
}
