import type { Stats } from 'node:fs';
import { readdir, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { lookAt } from '../../base/disks/directory-access.ts';
import { systemCodeOf } from '../../base/errors/agent-error.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import { fileLocationOf, mountsOf, type FileLocation } from './mount-table.ts';

/** The files in some directories and their subdirectories. */
export interface FilesBelow {
  /** The real paths of the directories, and of directories that are linked inside them. */
  readonly roots: readonly string[];
  /** Where the roots, and the mounts inside them, are on their file systems. */
  readonly locations: readonly FileLocation[];
  readonly names: ReadonlySet<string>;
  /** `device:inode` of each file (see `fileIdentity`). */
  readonly identities: ReadonlySet<string>;
}

/**
 * Returns `device:inode`, which is the same for every name of a file and in every mount namespace.
 */
export function fileIdentity(stats: Stats): string {
  return `${stats.dev}:${stats.ino}`;
}

/**
 * Lists all current files. A missing directory counts as empty. Follows links to directories,
 * because `member/wal` can be such a link.
 *
 * @throws {AgentError} `DIRECTORY_UNRESPONSIVE`
 */
export async function listFilesBelow(directories: readonly string[]): Promise<FilesBelow> {
  const roots = new Set<string>();
  const names = new Set<string>();
  const identities = new Set<string>();
  const waiting = await Promise.all(
    directories.map((directory) => lookAt(directory, () => readableRoot(directory))),
  );
  for (const root of waiting) roots.add(root);
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    for (const entry of await entriesOf(path, roots.has(path))) {
      const inner = join(path, entry.name);
      if (entry.isDirectory()) {
        waiting.push(inner);
        continue;
      }
      const stats = await ifPresent(stat(inner));
      if (stats?.isDirectory() === true) {
        const target = await realPathOf(inner);
        if (!isBelowAny(target, [...roots])) waiting.push(target);
        roots.add(target);
      } else if (stats !== undefined) {
        names.add(entry.isFile() ? entry.name : basename(await realPathOf(inner)));
        identities.add(fileIdentity(stats));
      }
    }
  }
  return { roots: [...roots], locations: await locationsOf([...roots]), names, identities };
}

async function locationsOf(roots: readonly string[]): Promise<FileLocation[]> {
  const mounts = await mountsOf('self');
  const inner = mounts.map(({ mountPoint }) => mountPoint).filter((path) => isBelowAny(path, roots));
  return [...roots, ...inner].flatMap((path) => fileLocationOf(mounts, path) ?? []);
}

/** Also reads the directory, because the kernel remembers paths on a file server that hangs. */
async function readableRoot(directory: string): Promise<string> {
  const root = await realPathOf(directory);
  await entriesOf(root, true);
  return root;
}

/** Returns the owner of a file or directory, or of the directory in which it would be created. */
export async function ownerOf(path: string): Promise<number> {
  try {
    return (await stat(path)).uid;
  } catch (error) {
    if (systemCodeOf(error) !== 'ENOENT' || dirname(path) === path) throw error;
    return await ownerOf(dirname(path));
  }
}

/**
 * Reports whether `path` is one of the directories or inside one. Works also for ` (deleted)` names
 * from /proc.
 */
export function isBelowAny(path: string, directories: readonly string[]): boolean {
  return directories.some((directory) => path === directory || path.startsWith(`${directory}/`));
}

/** Resolves symbolic links. The last parts of the path may be missing. */
export async function realPathOf(path: string): Promise<string> {
  try {
    return await realpath(path);
  } catch (error) {
    const code = systemCodeOf(error);
    // EACCES: the directory belongs to another user. Resolving its parents is enough to distinguish
    // it.
    if ((code !== 'ENOENT' && code !== 'EACCES') || dirname(path) === path) throw error;
    return join(await realPathOf(dirname(path)), basename(path));
  }
}

/**
 * Skips an unreadable subdirectory such as `lost+found`: etcd runs as the same user, so it has no
 * files there.
 */
async function entriesOf(directory: string, isRoot: boolean) {
  try {
    return await readdir(directory, { withFileTypes: true });
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === 'ENOENT' || code === 'ENOTDIR' || (code === 'EACCES' && !isRoot)) return [];
    throw error;
  }
}
