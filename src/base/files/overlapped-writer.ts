import type { FileHandle } from 'node:fs/promises';
import { SYNC_STEP_BYTES, writeFully } from './write-fully.ts';

/** With buffers of 1 MiB, a restore took a tenth longer. */
const MAX_BUFFER_BYTES = 4 << 20;

export interface WriterOptions {
  /** The size of the file. Default: 0. */
  readonly position?: number;
  /** Default: `SYNC_STEP_BYTES`. */
  readonly syncStepBytes?: number | undefined;
}

/**
 * Appends to a file through three buffers: one is written while the others fill. At most one sync
 * runs at a time, in parallel with the next writes.
 *
 * Copies the data and keeps no reference to it. When message buffers were kept, they were freed
 * late, and memory grew with the size of the file.
 */
export class OverlappedWriter {
  readonly #file: FileHandle;
  readonly #onBlock: (block: Buffer) => unknown;
  #filling: Buffer;
  /** Takes what no longer fits into `#filling`. */
  #next: Buffer;
  #written: Buffer;
  readonly #syncStepBytes: number;
  #filledBytes = 0;
  #position: number;
  #unsyncedBytes = 0;
  #writing: Promise<void> = Promise.resolve();
  #syncing: Promise<void> = Promise.resolve();

  /**
   * @param onBlock - Called with all bytes in order, up to 4 MiB at a time. The buffer is reused
   *   afterwards.
   */
  constructor(
    file: FileHandle,
    onBlock: (block: Buffer) => unknown,
    { position = 0, syncStepBytes = SYNC_STEP_BYTES }: WriterOptions = {},
  ) {
    this.#file = file;
    this.#onBlock = onBlock;
    this.#position = position;
    this.#syncStepBytes = syncStepBytes;
    const allocate = (): Buffer => Buffer.allocUnsafeSlow(Math.min(syncStepBytes, MAX_BUFFER_BYTES));
    [this.#filling, this.#next, this.#written] = [allocate(), allocate(), allocate()];
  }

  /** Size of the file with all appended bytes, whether written or not. */
  get sizeBytes(): number {
    return this.#position + this.#filledBytes;
  }

  /**
   * The memory for the next bytes. Read into it, and pass the filled part to `append`: the bytes then
   * need no copy. Valid until the next `append` or `flush`. Do not use it while one of them is pending.
   */
  get space(): Buffer {
    return this.#filling.subarray(this.#filledBytes);
  }

  /**
   * Appends bytes. The caller can reuse its buffer when this returns. If it returns a promise, wait
   * for it before the next call: the disk is slower than the caller. It rejects with the error of an
   * earlier write or sync.
   */
  append(bytes: Buffer): Promise<void> | undefined {
    const isInPlace = bytes.buffer === this.#filling.buffer && bytes.byteOffset === this.#filledBytes;
    const copied = isInPlace ? bytes.length : bytes.copy(this.#filling, this.#filledBytes);
    this.#filledBytes += copied;
    if (this.#filledBytes < this.#filling.length) return undefined;
    const nextBytes = bytes.copy(this.#next, 0, copied);
    const rest = bytes.subarray(copied + nextBytes);
    return this.#flushAndAppend(nextBytes, rest.length === 0 ? undefined : Buffer.from(rest));
  }

  /** Starts writing the current buffer. Afterwards `onBlock` has received all appended bytes. */
  async flush(): Promise<void> {
    await this.#flush(0);
  }

  /** Writes the remaining bytes and syncs the file. */
  async end(): Promise<void> {
    await this.flush();
    await this.#writing;
    await this.#syncing;
    await this.#file.sync();
  }

  /**
   * Waits until all writes and syncs have ended, also failed ones. Call this before closing the
   * file.
   */
  async settle(): Promise<void> {
    await Promise.allSettled([this.#writing]);
    await Promise.allSettled([this.#syncing]);
  }

  /** @param nextBytes - The number of bytes in `#next`. */
  async #flush(nextBytes: number): Promise<void> {
    // Throws the error of the previous write.
    await this.#writing;
    if (this.#filledBytes === 0) return;
    const block = this.#filling.subarray(0, this.#filledBytes);
    this.#writing = this.#write(block, this.#position);
    // The next flush throws the error. This handler prevents an unhandled rejection.
    this.#writing.catch(() => undefined);
    this.#onBlock(block);
    this.#position += block.length;
    this.#filledBytes = nextBytes;
    [this.#filling, this.#next, this.#written] = [this.#next, this.#written, this.#filling];
  }

  async #flushAndAppend(nextBytes: number, rest: Buffer | undefined): Promise<void> {
    await this.#flush(nextBytes);
    if (rest !== undefined) await this.append(rest);
  }

  async #write(block: Buffer, position: number): Promise<void> {
    await writeFully(this.#file, block, position);
    this.#unsyncedBytes += block.length;
    if (this.#unsyncedBytes < this.#syncStepBytes) return;
    this.#unsyncedBytes = 0;
    await this.#syncing;
    this.#syncing = this.#file.datasync();
    this.#syncing.catch(() => undefined);
  }
}
