import { mkdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { namesIn, pathExists, removeIfEmpty } from '../../../base/files/directories.ts';
import { removeDurably, renameDurably } from '../../../base/files/durable-file.ts';
import {
  closePrivateDirectory,
  openPrivateDirectory,
  pathThrough,
} from '../../../base/files/private-directory.ts';
import {
  diskBytesOf,
  listSetAside,
  timeOf,
  type SetAside,
} from '../../../etcd/data-directory/list-set-aside.ts';
import { PROBE_NAME } from '../../../etcd/data-directory/rename-probe.ts';
import { protectedPath, STAGING_ROOT } from '../operation/layout.ts';

/**
 * Returns all set-aside data in these directories with its size on disk. Reads the size of every
 * file. Ignores missing directories and throws all other errors of the file system.
 *
 * @param released - Operations from which the operator released this host. Their staging directories
 *   are included, because no operation removes them any more.
 */
export async function findSetAside(
  directories: readonly string[],
  signal: AbortSignal,
  released: readonly string[] = [],
): Promise<SetAside[]> {
  const found: SetAside[] = [];
  for (const directory of directories) {
    found.push(
      ...(await findStaging(directory, released, signal)),
      ...(await listSetAside([directory], signal)),
    );
  }
  return found;
}

async function findStaging(
  directory: string,
  operations: readonly string[],
  signal: AbortSignal,
): Promise<SetAside[]> {
  const found: SetAside[] = [];
  for (const operation of operations) {
    const path = join(directory, STAGING_ROOT, operation);
    if (!(await pathExists(path))) continue;
    const sizeBytes = await diskBytesOf(path, signal);
    found.push({ path, operation, kind: 'restored', sizeBytes, sinceMs: timeOf(operation.slice(0, 15)) });
  }
  return found;
}

/**
 * Removes set-aside data. Renames it first, so that an undo cannot use incomplete data after a
 * crash. The agent removes such leftovers at its next start.
 */
export async function removeSetAside(path: string): Promise<void> {
  const isStaged = basename(dirname(path)) === STAGING_ROOT;
  const root = isStaged ? dirname(path) : join(dirname(path), STAGING_ROOT);
  await mkdir(root, { recursive: true, mode: 0o700 });
  await openPrivateDirectory(root);
  const removed = protectedPath(isStaged ? path : join(root, `removed-${basename(path)}`));
  if (!isStaged) {
    await removeDurably(removed);
    await renameDurably(path, removed);
  }
  await removeDurably(removed);
  await closePrivateDirectory(root);
  await removeIfEmpty(root);
}

/**
 * Removes staging directories, except those of the operations in `kept`. Also removes the leftovers
 * of rename probes. They can be as large as the
 * database and are on the same disk as the etcd data. Never removes set-aside data.
 *
 * @returns The removed paths.
 */
export async function sweepStaging(
  directories: readonly string[],
  kept: readonly string[],
): Promise<string[]> {
  const swept: string[] = [];
  for (const directory of directories) {
    const root = join(directory, STAGING_ROOT);
    await openPrivateDirectory(root);
    const paths = [
      ...(await namesIn(pathThrough(root, root)))
        .filter((name) => !kept.includes(name))
        .map((name) => join(root, name)),
      ...(await namesIn(directory))
        .filter((name) => PROBE_NAME.test(name))
        .map((name) => join(directory, name)),
    ];
    for (const path of paths) await removeDurably(protectedPath(path));
    swept.push(...paths);
    await closePrivateDirectory(root);
    await removeIfEmpty(root);
  }
  return swept;
}
