import { mkdir, opendir, realpath, stat, statfs } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { AgentError, systemCodeOf } from '../../../base/errors/agent-error.ts';
import { syncDirectory } from '../../../base/files/durable-file.ts';
import { ifPresent } from '../../../base/files/if-present.ts';

/** The disks of this host. */
const LOCAL_DIRECTORIES = ['/', '/var', '/var/lib'];
/** The type of the mount of an automounter that has not mounted the file system (Linux: magic.h). */
const AUTOFS_TYPE = 0x0187;

/**
 * Checks that a directory is on a mounted file system. Without its file server, a mount point is an
 * ordinary directory, and copies in it would fill the disk of this host and be lost with it.
 *
 * Compares the devices, because systemd makes each directory in `ReadWritePaths=` a mount point for
 * the agent.
 *
 * @param path - Need not exist yet, if it is below the mount point.
 * @throws {AgentError} `REMOTE_NOT_MOUNTED`. Throws the errors of the file system.
 */
export async function requireMounted(path: string): Promise<void> {
  const existing = await nearestExisting(path);
  const { dev } = await stat(existing);
  const localDevices = await Promise.all(LOCAL_DIRECTORIES.map(deviceOf));
  if (!localDevices.includes(dev) && (await statfs(existing)).type !== AUTOFS_TYPE) return;
  throw new AgentError('REMOTE_NOT_MOUNTED', `${path} on ${hostname()}: no file system is mounted there`, {
    details: { path },
  });
}

/** Opens the directory, which lets an automounter mount it. */
async function nearestExisting(path: string): Promise<string> {
  try {
    await (await opendir(path)).close();
    return path;
  } catch (error) {
    if (systemCodeOf(error) !== 'ENOENT' || path === '/') throw error;
    return await nearestExisting(dirname(path));
  }
}

async function deviceOf(path: string): Promise<number | undefined> {
  return (await ifPresent(stat(path)))?.dev;
}

/**
 * Creates a directory with its parents, and syncs the new names. Refuses a symbolic link below `root`: whoever can
 * write there could otherwise lead the agent to other files of this host.
 *
 * @throws {AgentError} `PATH_FORBIDDEN`
 */
export async function makeDirectoryBelow(root: string, path: string): Promise<void> {
  const created = await makeMissing(path);
  await requireNoLink(root, path);
  if (created === undefined) return;
  for (let parent = path; parent.length >= created.length; parent = dirname(parent)) {
    await syncDirectory(dirname(parent));
  }
}

/**
 * Creates a directory and its missing parents. Not only with the option `recursive`: on a read-only file system, Node
 * then reports a missing path (Node 20 and 24).
 *
 * @returns The highest new directory, or `undefined` if the path exists.
 */
async function makeMissing(path: string): Promise<string | undefined> {
  try {
    await mkdir(path, { mode: 0o700 });
    return path;
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === 'EEXIST') return undefined;
    if (code !== 'ENOENT' || path === '/') throw error;
  }
  const highest = await makeMissing(dirname(path));
  // Another host can create it at the same time.
  await mkdir(path, { recursive: true, mode: 0o700 });
  return highest ?? path;
}

/** @throws {AgentError} `PATH_FORBIDDEN` if a part of `directory` below `root` is a symbolic link. */
export async function requireNoLink(root: string, directory: string): Promise<void> {
  if ((await realpath(directory)) === (await realpath(root)) + directory.slice(root.length)) return;
  throw new AgentError('PATH_FORBIDDEN', `${directory} on ${hostname()} leads to another directory`, {
    details: { path: directory },
  });
}
