import { open, readFile, rename, rm, unlink, type FileHandle } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { AgentError, systemCodeOf } from '../errors/agent-error.ts';
import { atPath } from '../errors/file-system-error.ts';
import { ifPresent } from './if-present.ts';
import { removeTree } from './private-directory.ts';

/** The suffix of incomplete files. Readers ignore them. The next write or the next start of the agent removes them. */
export const PARTIAL_SUFFIX = '.partial';

/** Errors of file systems that lack an operation. SMB shares cannot sync a directory. */
const UNSUPPORTED = ['EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS'];

/**
 * Syncs a directory, so that new and removed names in it survive a power failure. Throws the file
 * system's error.
 *
 * Does nothing if the file system cannot sync directories. `requireDirectorySync` refuses such a
 * directory.
 */
export async function syncDirectory(path: string): Promise<void> {
  await canSyncDirectory(path);
}

/** Syncs a directory. Returns false if its file system does not support this. */
export async function canSyncDirectory(path: string): Promise<boolean> {
  const directory = await open(path, 'r');
  try {
    await atPath(path, directory.sync());
    return true;
  } catch (error) {
    if (UNSUPPORTED.includes(systemCodeOf(error) ?? '')) return false;
    throw error;
  } finally {
    await directory.close();
  }
}

/** @throws {AgentError} `FILE_SYSTEM_UNSUITABLE` if new names in this directory could be lost in a power failure. */
export async function requireDirectorySync(path: string): Promise<void> {
  if (await canSyncDirectory(path)) return;
  const message = `${path} on ${hostname()}: the file system cannot sync directories, so a power failure could remove new files`;
  throw new AgentError('FILE_SYSTEM_UNSUITABLE', message, { details: { path } });
}

/**
 * Sets the mode 0600. Some file systems, such as SMB shares, have the modes of their mount options and
 * refuse any other: the mode then stays.
 */
export async function makePrivate(file: FileHandle): Promise<void> {
  try {
    await file.chmod(0o600);
  } catch (error) {
    if (!['EPERM', ...UNSUPPORTED].includes(systemCodeOf(error) ?? '')) throw error;
  }
}

/** Renames a file and syncs both parent directories, so that the rename survives a power failure. */
export async function renameDurably(from: string, to: string): Promise<void> {
  await rename(from, to);
  await syncDirectory(dirname(to));
  if (dirname(from) !== dirname(to)) await syncDirectory(dirname(from));
}

/** Removes a file or a directory tree, and syncs its parent. Does nothing if the path does not exist. */
export async function removeDurably(path: string): Promise<void> {
  await removeTree(path);
  await ifPresent(syncDirectory(dirname(path)));
}

/**
 * Returns the temporary name for a new version of `path`. Removes a leftover with that name: it can belong to another user,
 * have another mode or be a link.
 */
export async function freePartialOf(path: string): Promise<string> {
  const partial = path + PARTIAL_SUFFIX;
  await ifPresent(unlink(partial));
  return partial;
}

/**
 * Creates or replaces a file atomically, with mode 0600. Writes and syncs `path.partial`, renames it to `path` and syncs
 * the directory. On failure, removes the partial file and leaves `path` unchanged.
 *
 * @param fill - Writes the content.
 */
export async function writeDurably(path: string, fill: (file: FileHandle) => Promise<void>): Promise<void> {
  const partial = await freePartialOf(path);
  const file = await open(partial, 'w', 0o600);
  try {
    try {
      await atPath(partial, fill(file));
      await atPath(partial, file.sync());
    } finally {
      await file.close();
    }
    await renameDurably(partial, path);
  } catch (error) {
    await rm(partial, { force: true });
    throw error;
  }
}

/** Creates or replaces a text file atomically, with mode 0600. Syncs the file and its directory. */
export async function writeTextDurably(path: string, text: string): Promise<void> {
  await writeDurably(path, (file) => file.writeFile(text, 'utf8'));
}

/** Returns the text of a file, or `undefined` if the file does not exist. */
export async function readTextIfPresent(path: string): Promise<string | undefined> {
  return await ifPresent(readFile(path, 'utf8'));
}
