import { createHash } from 'node:crypto';
import { closeSync, fdatasyncSync, fsyncSync, openSync, writeSync } from 'node:fs';
import { atPathSync } from '../../base/errors/file-system-error.ts';

/** One sync of gigabytes at the end would block etcd on the same disk. */
const SYNC_INTERVAL_BYTES = 32 << 20;

export interface HashedBytes {
  readonly sizeBytes: number;
  /** In lower-case hex. */
  readonly sha256: string;
}

/**
 * A new file with mode 0600, and the SHA-256 of its content. All methods block, and throw the error of the file
 * system.
 */
export class HashedFile implements Disposable {
  readonly #path: string;
  readonly #isSynced: boolean;
  readonly #descriptor: number;
  readonly #hash = createHash('sha256');
  #sizeBytes = 0;
  #syncedBytes = 0;

  /**
   * @param path - Must not exist.
   * @param isSynced - Whether the file survives a power failure.
   */
  constructor(path: string, { isSynced }: { readonly isSynced: boolean }) {
    this.#path = path;
    this.#isSynced = isSynced;
    this.#descriptor = openSync(path, 'wx', 0o600);
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  append(bytes: Uint8Array): void {
    this.#hash.update(bytes);
    atPathSync(this.#path, () => {
      for (let written = 0; written < bytes.length;) {
        written += writeSync(this.#descriptor, bytes, written, bytes.length - written);
      }
    });
    this.#sizeBytes += bytes.length;
    if (this.#isSynced) this.syncAfter(SYNC_INTERVAL_BYTES);
  }

  /** Syncs the file if it has grown by at least this much since the last sync. */
  syncAfter(intervalBytes: number): void {
    if (this.#sizeBytes - this.#syncedBytes < intervalBytes) return;
    atPathSync(this.#path, () => {
      fdatasyncSync(this.#descriptor);
    });
    this.#syncedBytes = this.#sizeBytes;
  }

  /** Call this once, at the end. */
  finish(): HashedBytes {
    atPathSync(this.#path, () => {
      if (this.#isSynced) fsyncSync(this.#descriptor);
    });
    return { sizeBytes: this.#sizeBytes, sha256: this.#hash.digest('hex') };
  }

  [Symbol.dispose](): void {
    closeSync(this.#descriptor);
  }
}
