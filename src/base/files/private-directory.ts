import { constants } from 'node:fs';
import { lstat, open, rm, stat, type FileHandle } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { AgentError, systemCodeOf } from '../errors/agent-error.ts';
import { ifPresent } from './if-present.ts';

const REMOVE_TIMEOUT_MS = 10 * 60_000;

/** By path. They stay open, so that `pathThrough` can lead through them. */
const opened = new Map<string, FileHandle>();

/**
 * Protects the agent's own subdirectory of etcd's data or WAL directory from etcd's user. From now
 * on, `pathThrough` leads to this subdirectory, even if etcd's user renames it or puts a symbolic
 * link in its place. Does nothing if it does not exist.
 *
 * Only an agent that runs as root needs this, in a directory of another user. For others, does
 * nothing.
 *
 * @throws {AgentError} `PATH_FORBIDDEN` if the subdirectory is a link or belongs to another user, who
 *   could then change its content.
 */
export async function openPrivateDirectory(path: string): Promise<void> {
  const known = opened.get(path);
  if (known !== undefined) {
    if ((await known.stat()).nlink > 0) return;
    await closePrivateDirectory(path);
  }
  if (!isRoot() || (await ownerOf(dirname(path), stat)) === 0) return;
  const directory = await openWithoutLink(path);
  if (directory === undefined) return;
  const { uid } = await directory.stat();
  if (uid === 0) {
    opened.set(path, directory);
    return;
  }
  await directory.close();
  throw notPrivate(path, `belongs to the user ${uid}`);
}

export async function closePrivateDirectory(path: string): Promise<void> {
  const directory = opened.get(path);
  opened.delete(path);
  await directory?.close();
}

/**
 * Returns a path that leads through an open private directory.
 *
 * @param path - The private directory, or a path below it. Returned unchanged if the directory is not
 *   open.
 */
export function pathThrough(privateDirectory: string, path: string): string {
  const directory = opened.get(privateDirectory);
  if (directory === undefined) return path;
  // With the process ID, because programs that the agent starts get such paths, too.
  return `/proc/${process.pid}/fd/${directory.fd}${path.slice(privateDirectory.length)}`;
}

/**
 * Removes a file or a directory tree. Does nothing if the path does not exist.
 *
 * While root removes a tree of another user, this user can replace a directory in it by a symbolic
 * link. Node would follow the link; `rm` does not.
 */
export async function removeTree(path: string): Promise<void> {
  if (!isRoot() || (await ownerOf(path, lstat)) === 0) {
    await rm(path, { recursive: true, force: true });
    return;
  }
  const options = { signal: new AbortController().signal, timeoutMs: REMOVE_TIMEOUT_MS };
  // Most commands of the user never start a program.
  const { runCheckedCommand } = await import('../processes/run-command.ts');
  await runCheckedCommand('rm', ['-rf', '--', path], options);
}

function isRoot(): boolean {
  return process.getuid?.() === 0;
}

/** Returns root for a missing path. */
async function ownerOf(path: string, read: typeof stat | typeof lstat): Promise<number> {
  return (await ifPresent(read(path)))?.uid ?? 0;
}

async function openWithoutLink(path: string): Promise<FileHandle | undefined> {
  try {
    return await open(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === 'ENOENT') return undefined;
    if (code === 'ELOOP' || code === 'ENOTDIR') throw notPrivate(path, 'is not a directory');
    throw error;
  }
}

function notPrivate(path: string, found: string): AgentError {
  return new AgentError(
    'PATH_FORBIDDEN',
    `${path} on ${hostname()} ${found}. The agent runs as root, and uses only its own directory there: remove or rename this one`,
    { details: { path } },
  );
}
