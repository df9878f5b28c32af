import { createHash, type Hash } from 'node:crypto';
import { constants } from 'node:fs';
import { open, rm, type FileHandle } from 'node:fs/promises';
import { asAgentError } from '../../base/errors/agent-error.ts';
import { atPath } from '../../base/errors/file-system-error.ts';
import { makePrivate, PARTIAL_SUFFIX, renameDurably } from '../../base/files/durable-file.ts';
import { OverlappedWriter } from '../../base/files/overlapped-writer.ts';

const READ_BYTES = 1 << 20;

/**
 * A partially downloaded file and its running SHA-256. Memory use is constant. `open` hashes existing
 * content. `finish` returns the hash that shows whether it was correct.
 */
export class PartialFile {
  readonly path: string;
  readonly #target: string;
  readonly #file: FileHandle;
  #hash: Hash = createHash('sha256');
  readonly #syncStepBytes: number | undefined;
  #writer: OverlappedWriter;

  private constructor(target: string, file: FileHandle, syncStepBytes: number | undefined) {
    this.#target = target;
    this.path = target + PARTIAL_SUFFIX;
    this.#file = file;
    this.#syncStepBytes = syncStepBytes;
    this.#writer = this.#writerFrom(0);
  }

  /**
   * Opens or creates `target.partial` with mode 0600, and hashes its content. Discards the content
   * if it is longer than `maxBytes`.
   */
  static async open(
    target: string,
    { maxBytes, syncStepBytes }: { readonly maxBytes: number; readonly syncStepBytes?: number | undefined },
    signal: AbortSignal,
  ): Promise<PartialFile> {
    const flags = constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW;
    const file = await open(target + PARTIAL_SUFFIX, flags, 0o600);
    try {
      const partial = new PartialFile(target, file, syncStepBytes);
      await makePrivate(file);
      const { size } = await file.stat();
      if (size > maxBytes) await partial.restart();
      else await partial.#hashExisting(size, signal);
      return partial;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Number of bytes so far, including bytes in memory. */
  get sizeBytes(): number {
    return this.#writer.sizeBytes;
  }

  /** See `OverlappedWriter.space`. */
  get space(): Buffer {
    return this.#writer.space;
  }

  /**
   * Appends bytes. The caller can reuse its buffer when this returns. If it returns a promise, wait
   * for the promise before the next call.
   *
   * @throws {AgentError} `NO_SPACE`, or another code of an error of the file system.
   */
  append(bytes: Buffer): Promise<void> | undefined {
    const appended = this.#writer.append(bytes);
    return appended && withDiskErrors(this.path, appended);
  }

  /** Writes the bytes in memory, so that a later download can resume after them. */
  async flush(): Promise<void> {
    await withDiskErrors(this.path, this.#writer.end());
  }

  /** Flushes and syncs. @returns The SHA-256 of the complete file, in lower-case hex. */
  async finish(): Promise<string> {
    await this.flush();
    return this.#hash.copy().digest('hex');
  }

  /** Deletes the content. */
  async restart(): Promise<void> {
    await this.#writer.settle();
    await this.#file.truncate(0);
    this.#hash = createHash('sha256');
    this.#writer = this.#writerFrom(0);
  }

  /** Renames the file to its target name and syncs the directory. Call `finish` first. */
  async publish(): Promise<void> {
    await renameDurably(this.path, this.#target);
  }

  async discard(): Promise<void> {
    await rm(this.path, { force: true });
  }

  async close(): Promise<void> {
    await this.#writer.settle();
    await this.#file.close();
  }

  #writerFrom(position: number): OverlappedWriter {
    return new OverlappedWriter(this.#file, (block) => this.#hash.update(block), {
      position,
      syncStepBytes: this.#syncStepBytes,
    });
  }

  async #hashExisting(sizeBytes: number, signal: AbortSignal): Promise<void> {
    const buffer = Buffer.allocUnsafeSlow(READ_BYTES);
    let position = 0;
    while (position < sizeBytes) {
      signal.throwIfAborted();
      const { bytesRead } = await this.#file.read(buffer, 0, READ_BYTES, position);
      if (bytesRead === 0) break;
      this.#hash.update(buffer.subarray(0, bytesRead));
      position += bytesRead;
    }
    this.#writer = this.#writerFrom(position);
  }
}

/** @throws {AgentError} Errors of the file system, with their path. */
async function withDiskErrors<T>(path: string, work: Promise<T>): Promise<T> {
  try {
    return await atPath(path, work);
  } catch (error) {
    throw asAgentError(error, 'FILE_UNREADABLE');
  }
}
