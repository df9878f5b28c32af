import type { BigIntStats } from 'node:fs';

/**
 * Device, inode, size and mtime of a file, as text. Two fingerprints of a path are equal as long as
 * the file is neither written to nor replaced. The ctime is left out: it also changes when a backup
 * tool makes a hard link.
 *
 * @param stats - From `stat(path, { bigint: true })`, which has the mtime in nanoseconds.
 */
export function fileFingerprint({ dev, ino, size, mtimeNs }: BigIntStats): string {
  return `device ${dev}, inode ${ino}, ${size} bytes, mtime ${mtimeNs} ns`;
}
