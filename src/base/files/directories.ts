import { constants } from 'node:fs';
import { lstat, mkdir, open, readdir, rename, rmdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { systemCodeOf } from '../errors/agent-error.ts';
import { syncDirectory } from './durable-file.ts';
import { ifPresent } from './if-present.ts';

const DIRECTORY_WITHOUT_LINK = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;

/** Reports whether the path exists, as a file of any type. Throws all errors except ENOENT. */
export async function pathExists(path: string): Promise<boolean> {
  return (await ifPresent(lstat(path))) !== undefined;
}

/** Returns the sorted names in a directory, or an empty list if the directory does not exist. Throws other errors. */
export async function namesIn(directory: string): Promise<string[]> {
  return (await ifPresent(readdir(directory)))?.sort() ?? [];
}

/**
 * Moves selected entries to another directory on the same file system. Creates `to` with the mode of `from`. After a crash,
 * the same call moves the remaining entries.
 *
 * If one of the directories is in the other one, it must not be a symbolic link: another user could have put it there.
 */
export async function moveEntries(
  from: string,
  to: string,
  chosen: (name: string) => boolean,
): Promise<void> {
  await mkdir(to, { recursive: true, mode: (await stat(from)).mode & 0o7777 });
  const inner = [from, to].find((path) => [from, to].includes(dirname(path)));
  await using opened = inner === undefined ? undefined : await open(inner, DIRECTORY_WITHOUT_LINK);
  const through = (path: string): string =>
    opened === undefined || path !== inner ? path : `/proc/self/fd/${opened.fd}`;
  for (const name of await readdir(through(from))) {
    if (chosen(name)) await rename(join(through(from), name), join(through(to), name));
  }
  await syncDirectory(to);
  await syncDirectory(from);
  await syncDirectory(dirname(to));
}

/** Removes a directory if it is empty. Does nothing if it is not empty, no directory or missing. */
export async function removeIfEmpty(path: string): Promise<void> {
  try {
    await rmdir(path);
  } catch (error) {
    const code = systemCodeOf(error);
    if (!['ENOTEMPTY', 'EEXIST', 'ENOENT', 'ENOTDIR'].includes(code ?? '')) throw error;
  }
}
