import { closeSync, constants, fdatasyncSync, openSync, writeSync } from 'node:fs';
import { systemCodeOf } from '../errors/agent-error.ts';
import { SYNC_STEP_BYTES } from './write-fully.ts';

/**
 * Writes large files without the page cache of the kernel (`O_DIRECT`). So a copy does not replace
 * the data of other programs in the cache, and costs less CPU time: the kernel needs no new memory.
 *
 * This needs whole blocks and a file system that supports it. Otherwise the writer uses the page
 * cache, and syncs each `SYNC_STEP_BYTES`.
 *
 * Blocks. Use it only in worker threads. The caller syncs the file at the end.
 */
export class DirectWriter implements Disposable {
  readonly #path: string;
  #fd: number;
  #isDirect: boolean;
  #unsyncedBytes = 0;

  /** @param path - An existing file. */
  constructor(path: string, { usesCache }: { readonly usesCache: boolean }) {
    this.#path = path;
    const fd = usesCache ? undefined : openDirect(path);
    this.#isDirect = fd !== undefined;
    this.#fd = fd ?? openSync(path, constants.O_WRONLY);
  }

  /** @param bytes - From `allocateAligned`. */
  write(bytes: Uint8Array, position: number): void {
    for (let written = 0; written < bytes.length;)
      written += this.#writeOnce(bytes.subarray(written), position + written);
    if (this.#isDirect) return;
    this.#unsyncedBytes += bytes.length;
    if (this.#unsyncedBytes < SYNC_STEP_BYTES) return;
    fdatasyncSync(this.#fd);
    this.#unsyncedBytes = 0;
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }

  #writeOnce(bytes: Uint8Array, position: number): number {
    try {
      return writeSync(this.#fd, bytes, 0, bytes.length, position);
    } catch (error) {
      if (!this.#isDirect || systemCodeOf(error) !== 'EINVAL') throw error;
      closeSync(this.#fd);
      this.#isDirect = false;
      this.#fd = openSync(this.#path, constants.O_WRONLY);
      return this.#writeOnce(bytes, position);
    }
  }
}

function openDirect(path: string): number | undefined {
  try {
    return openSync(path, constants.O_WRONLY | constants.O_DIRECT);
  } catch (error) {
    if (systemCodeOf(error) === 'EINVAL') return undefined;
    throw error;
  }
}

/**
 * Allocates memory that begins at a page of the processor, as `O_DIRECT` requires. V8 does this for
 * buffers that can grow. With other memory, `DirectWriter` uses the page cache.
 */
export function allocateAligned(sizeBytes: number): Buffer {
  return Buffer.from(new ArrayBuffer(sizeBytes, { maxByteLength: sizeBytes }));
}
