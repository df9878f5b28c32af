import { stat, statfs } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { AgentError, systemCodeOf } from '../errors/agent-error.ts';
import { formatBytes } from '../text/units.ts';
import { lookAt } from './directory-access.ts';

export interface FileSystemSpace {
  /** Space that this process can use. */
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

/**
 * Returns the space on the file system of `path`, or of its nearest existing parent directory.
 *
 * @throws {AgentError} `DIRECTORY_UNRESPONSIVE`
 */
export async function fileSystemSpace(path: string): Promise<FileSystemSpace> {
  return await lookAt(path, () => spaceAt(path));
}

async function spaceAt(path: string): Promise<FileSystemSpace> {
  try {
    const { bavail, blocks, bsize } = await statfs(path);
    return { freeBytes: bavail * bsize, sizeBytes: blocks * bsize };
  } catch (error) {
    if (systemCodeOf(error) !== 'ENOENT' || dirname(path) === path) throw error;
    return await spaceAt(dirname(path));
  }
}

/** Returns the free space on the file system of `path`, or of its nearest existing parent directory. */
export async function freeSpaceBytes(path: string): Promise<number> {
  return (await fileSystemSpace(path)).freeBytes;
}

/**
 * Whether two paths are on the same file system. For a missing path, its nearest existing parent
 * directory counts.
 */
export async function isSameFileSystem(one: string, other: string): Promise<boolean> {
  return (await lookAt(one, () => deviceOf(one))) === (await lookAt(other, () => deviceOf(other)));
}

async function deviceOf(path: string): Promise<number> {
  try {
    return (await stat(path)).dev;
  } catch (error) {
    if (systemCodeOf(error) !== 'ENOENT' || dirname(path) === path) throw error;
    return await deviceOf(dirname(path));
  }
}

/**
 * Checks the free space before a write.
 *
 * @param reservedBytes - Space that must stay free for etcd.
 * @throws {AgentError} `NO_SPACE` with the path, the needed space and the free space.
 */
export async function requireFreeSpace(path: string, neededBytes: number, reservedBytes = 0): Promise<void> {
  const freeBytes = await freeSpaceBytes(path);
  if (freeBytes >= neededBytes + reservedBytes) return;
  const forEtcd =
    reservedBytes === 0 ? '' : `, and ${formatBytes(reservedBytes)} must stay free for etcd on the same disk`;
  throw new AgentError(
    'NO_SPACE',
    `not enough space in ${path} on ${hostname()}: ${formatBytes(neededBytes)} needed${forEtcd}, ${formatBytes(freeBytes)} free`,
    { details: { path, neededBytes, reservedBytes, freeBytes } },
  );
}
