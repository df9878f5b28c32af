import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { namesIn } from '../../base/files/directories.ts';

/**
 * The names of set-aside data, for example `member.before-20261123T150000Z-a1b2c3` or
 * `wal.before-rejoin-20261123T150000Z`.
 */
const NAME = /^(?:member|wal)[.](before|restored)-((?:rejoin-|replace-)?(\d{8}T\d{6})Z(?:-[0-9a-f]{6})?)$/;

const BLOCK_BYTES = 512;

/** Returns the set-aside data in these directories with its size on disk. Ignores missing ones. */
export async function listSetAside(directories: readonly string[], signal: AbortSignal): Promise<SetAside[]> {
  const found: SetAside[] = [];
  for (const directory of directories) {
    for (const name of await namesIn(directory)) {
      const [, kind, operation = '', time = ''] = NAME.exec(name) ?? [];
      if (kind !== 'before' && kind !== 'restored') continue;
      const path = join(directory, name);
      const sizeBytes = await diskBytesOf(path, signal);
      found.push({ path, operation, kind, sizeBytes, sinceMs: timeOf(time) });
    }
  }
  return found;
}

export async function diskBytesOf(path: string, signal: AbortSignal): Promise<number> {
  signal.throwIfAborted();
  const entry = await lstat(path);
  let sizeBytes = entry.blocks * BLOCK_BYTES;
  if (!entry.isDirectory()) return sizeBytes;
  for (const name of await readdir(path)) sizeBytes += await diskBytesOf(join(path, name), signal);
  return sizeBytes;
}

/** Converts a time such as `20261123T143000` to milliseconds since the epoch. */
export function timeOf(compact: string): number {
  return Date.parse(compact.replace(/^(....)(..)(..)T(..)(..)(..)$/, '$1-$2-$3T$4:$5:$6Z'));
}

/** Data that an operation set aside on this host. */
export interface SetAside {
  readonly path: string;
  /** ID of the restore or rejoin that set the data aside. */
  readonly operation: string;
  /** `before`: data from before the operation; `restored`: restored data that was rolled back. */
  readonly kind: 'before' | 'restored';
  /** Disk usage. */
  readonly sizeBytes: number;
  /** Unix time at which the operation was planned. */
  readonly sinceMs: number;
}
