import { execa } from 'execa';
import { constants } from 'node:fs';
import { open, rm } from 'node:fs/promises';

/**
 * Creates a FIFO. Reading it blocks a thread of the reader in the kernel, like a file on a dead file
 * server. Disposing removes the file and ends all blocked calls.
 */
export async function hangingFile(path: string): Promise<AsyncDisposable> {
  await execa('mkfifo', [path]);
  return {
    [Symbol.asyncDispose]: async () => {
      // Opened for both ends, so that this call does not block.
      const file = await open(path, constants.O_RDWR | constants.O_NONBLOCK);
      await rm(path);
      await file.close();
    },
  };
}
