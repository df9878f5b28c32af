import { closeSync, fsyncSync, ftruncateSync, openSync, writeSync } from 'node:fs';
import type { DatabaseChanges, FileWrite } from './change-buckets.ts';

/**
 * Writes the next state of a database file that no other process uses. Syncs the new pages before it writes the meta page.
 * So the file has the old state or the new one after a crash at any time.
 *
 * Blocks. Use it only in worker threads.
 *
 * @throws The file system's error. Then the file has the old state or the new one.
 */
export function writeChanges(path: string, { pages, sizeBytes, meta }: DatabaseChanges): void {
  const fd = openSync(path, 'r+');
  try {
    for (const page of pages) writeFullySync(fd, page);
    ftruncateSync(fd, sizeBytes);
    fsyncSync(fd);
    writeFullySync(fd, meta);
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

export function writeFullySync(fd: number, { position, bytes }: FileWrite): void {
  for (let written = 0; written < bytes.length;) {
    written += writeSync(fd, bytes, written, bytes.length - written, position + written);
  }
}
