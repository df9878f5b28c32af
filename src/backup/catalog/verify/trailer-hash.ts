import { createHash } from 'node:crypto';
import { closeSync, openSync, readSync } from 'node:fs';
import type { OnBytes } from '../../../base/encodings/hash-file.ts';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';

/**
 * A snapshot stream ends with the SHA-256 of all bytes before it (etcd-io/etcd:
 * v3rpc/maintenance.go).
 */
export const TRAILER_BYTES = 32;

/**
 * bbolt's page sizes are multiples of this, so a file with a trailer has a remainder of 32 bytes
 * (etcd: client/v3/snapshot).
 */
const PAGE_DIVISOR = 512;

const WINDOW_BYTES = 1 << 20;

/** Hashes are in lower-case hex. */
export interface TrailerCheck {
  readonly sizeBytes: number;
  /** SHA-256 of the whole file. */
  readonly sha256: string;
  /** The size fits a file with a trailer. */
  readonly hasTrailerSize: boolean;
  /** The last 32 bytes are the SHA-256 of the bytes before them. */
  readonly trailerFits: boolean;
  /** SHA-256 of all but the last 32 bytes. */
  readonly bodySha256: string;
  /** The last 32 bytes. */
  readonly trailer: string;
}

/** Computes the SHA-256 of a file and checks its trailer, in one pass. */
export class TrailerHash {
  readonly #hash = createHash('sha256');
  /** The last 32 bytes so far, not hashed yet: they may be the trailer. */
  #held: Buffer = Buffer.alloc(0);
  #sizeBytes = 0;

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** The caller may reuse `chunk` afterwards. */
  update(chunk: Buffer): void {
    this.#sizeBytes += chunk.length;
    if (chunk.length < TRAILER_BYTES) {
      const joined = Buffer.concat([this.#held, chunk]);
      const cut = Math.max(0, joined.length - TRAILER_BYTES);
      this.#hash.update(joined.subarray(0, cut));
      this.#held = joined.subarray(cut);
      return;
    }
    const cut = chunk.length - TRAILER_BYTES;
    this.#hash.update(this.#held).update(chunk.subarray(0, cut));
    this.#held = Buffer.from(chunk.subarray(cut));
  }

  /** Call this once, after the last `update`. */
  finish(): TrailerCheck {
    const bodySha256 = this.#hash.copy().digest('hex');
    const trailer = this.#held.toString('hex');
    return {
      sizeBytes: this.#sizeBytes,
      sha256: this.#hash.update(this.#held).digest('hex'),
      hasTrailerSize: this.#sizeBytes % PAGE_DIVISOR === TRAILER_BYTES,
      trailerFits: trailer === bodySha256,
      bodySha256,
      trailer,
    };
  }
}

/**
 * Reads a file and hashes it. Blocks, so run it in a worker thread.
 *
 * @throws {AgentError} `FILE_UNREADABLE`
 */
export function hashFileAndTrailer(path: string, onBytes: OnBytes): TrailerCheck {
  const hash = new TrailerHash();
  const window = Buffer.allocUnsafeSlow(WINDOW_BYTES);
  try {
    const fd = openSync(path, 'r');
    try {
      for (;;) {
        const bytesRead = readSync(fd, window, 0, window.length, hash.sizeBytes);
        if (bytesRead === 0) return hash.finish();
        hash.update(window.subarray(0, bytesRead));
        onBytes(hash.sizeBytes);
      }
    } finally {
      closeSync(fd);
    }
  } catch (cause) {
    throw new AgentError(
      'FILE_UNREADABLE',
      `cannot read ${path} at byte ${hash.sizeBytes}: ${messageOf(cause)}`,
      {
        cause,
      },
    );
  }
}
