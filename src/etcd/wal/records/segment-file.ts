import { constants } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { asAgentError } from '../../../base/errors/agent-error.ts';
import { unreadableWal } from './wal-errors.ts';

/** The size of one read, and of the buffer. */
export const WINDOW_BYTES = 1 << 20;

const ZEROS = Buffer.alloc(WINDOW_BYTES);

/**
 * A segment that is open for reading, with a buffer of 1 MiB. Created by `openSegment`.
 *
 * The methods throw `WAL_UNREADABLE` after a disk error, and `CANCELLED` after an abort.
 */
export class SegmentFile {
  readonly path: string;
  readonly #handle: FileHandle;
  readonly #signal: AbortSignal;
  readonly #buffer: Buffer;
  #sizeBytes = 0;
  #start = 0;
  #filledBytes = 0;

  constructor(path: string, handle: FileHandle, signal: AbortSignal, window: Buffer) {
    this.path = path;
    this.#buffer = window;
    this.#handle = handle;
    this.#signal = signal;
  }

  /**
   * Reports whether the file is at least `end` bytes long. etcd extends a segment for a large
   * entry.
   */
  async reaches(end: number): Promise<boolean> {
    if (end > this.#sizeBytes) this.#sizeBytes = await this.#size();
    return end <= this.#sizeBytes;
  }

  /**
   * Returns at least `wantedBytes` bytes from `offset`, or fewer at the end of the file. The limit
   * is one window. The bytes are valid until the next call.
   */
  async view(offset: number, wantedBytes: number): Promise<Buffer> {
    const end = this.#start + this.#filledBytes;
    if (offset < this.#start || offset + wantedBytes > end) await this.#fill(offset);
    return this.#buffer.subarray(offset - this.#start, this.#filledBytes);
  }

  /** Returns the buffered bytes from `offset`. May be empty. */
  inMemory(offset: number): Buffer {
    const from = offset - this.#start;
    return this.#buffer.subarray(from < 0 ? this.#filledBytes : from, this.#filledBytes);
  }

  /** Clears the buffer, so that the next call reads the file again. */
  forget(): void {
    this.#filledBytes = 0;
  }

  /** Reports whether all bytes from `offset` to `end`, or to the end of the file, are zero. */
  async isZero(offset: number, end: number): Promise<boolean> {
    for (let at = offset; at < end;) {
      const seen = await this.view(at, 1);
      const part = seen.subarray(0, Math.min(seen.length, end - at));
      if (part.length === 0) return true;
      if (!part.equals(ZEROS.subarray(0, part.length))) return false;
      at += part.length;
    }
    return true;
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }

  async #size(): Promise<number> {
    try {
      return (await this.#handle.stat()).size;
    } catch (cause) {
      throw unreadableWal(this.path, cause);
    }
  }

  async #fill(offset: number): Promise<void> {
    this.#start = offset;
    this.#filledBytes = 0;
    while (this.#filledBytes < WINDOW_BYTES) {
      const bytesRead = await this.#read(this.#filledBytes, offset + this.#filledBytes);
      if (bytesRead === 0) return;
      this.#filledBytes += bytesRead;
    }
  }

  async #read(at: number, position: number): Promise<number> {
    if (this.#signal.aborted) throw asAgentError(this.#signal.reason, 'CANCELLED');
    try {
      return (await this.#handle.read(this.#buffer, at, WINDOW_BYTES - at, position)).bytesRead;
    } catch (cause) {
      throw unreadableWal(this.path, cause);
    }
  }
}

/**
 * Opens a segment. Refuses symbolic links and everything else that is not a regular file. A pipe
 * could block forever.
 *
 * @param window - A buffer of `WINDOW_BYTES`, for a caller that opens segments often.
 * @throws {AgentError} `WAL_UNREADABLE`
 */
export async function openSegment(
  path: string,
  signal: AbortSignal,
  window: Buffer = Buffer.allocUnsafeSlow(WINDOW_BYTES),
): Promise<SegmentFile> {
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
  let handle: FileHandle | undefined;
  try {
    handle = await open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    if (!(await handle.stat()).isFile()) throw new Error('not a regular file');
    return new SegmentFile(path, handle, signal, window);
  } catch (cause) {
    await handle?.close();
    throw unreadableWal(path, cause);
  }
}

let spareWindow: Buffer | undefined;

/** Reads a segment with a shared buffer, because the agent of a static pod does so every second. */
export async function withSegment<T>(
  path: string,
  signal: AbortSignal,
  read: (file: SegmentFile) => Promise<T>,
): Promise<T> {
  const window = spareWindow ?? Buffer.allocUnsafeSlow(WINDOW_BYTES);
  spareWindow = undefined;
  const file = await openSegment(path, signal, window);
  try {
    return await read(file);
  } finally {
    spareWindow = window;
    await file.close();
  }
}
