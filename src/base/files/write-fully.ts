import type { FileHandle } from 'node:fs/promises';

/**
 * Writers of large files sync after this many bytes, because etcd waits for each sync on the same
 * disk: with steps of 32 MiB, its slowest puts took 89 ms, with 1 MiB 6 ms.
 */
export const SYNC_STEP_BYTES = 1 << 20;

/** For restores: a third faster. The restored cluster does not serve yet. */
export const LARGE_SYNC_STEP_BYTES = 32 << 20;

/** Writes all bytes at `position`. */
export async function writeFully(file: FileHandle, bytes: Uint8Array, position: number): Promise<void> {
  for (let written = 0; written < bytes.length;) {
    written += (await file.write(bytes, written, bytes.length - written, position + written)).bytesWritten;
  }
}
