import { randomBytes } from 'node:crypto';
import { constants } from 'node:fs';
import { link, lstat, mkdir, open, readdir, readlink, rm, symlink, type FileHandle } from 'node:fs/promises';
import { basename, dirname, resolve } from 'node:path';
import { AgentError, systemCodeOf } from '../../base/errors/agent-error.ts';
import { PARTIAL_SUFFIX, syncDirectory } from '../../base/files/durable-file.ts';
import { ifPresent } from '../../base/files/if-present.ts';

export type FileState = 'absent' | 'equal' | 'different';

const DIRECTORY_WITHOUT_LINK = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;
/** As in Linux. */
const MAX_LINKS = 40;
const PARTIAL_PREFIX = '.lifeboat-';

/**
 * Compares a file of this host. Anything but a regular file is different.
 *
 * @throws {AgentError} As `openDirectory`. Also throws the file system's error.
 */
export async function compareContent(path: string, content: Buffer): Promise<FileState> {
  await using directory = await openDirectory(dirname(path));
  return directory === undefined ? 'absent' : await compareIn(directory, path, content);
}

/**
 * Creates a file and its directories, unless the name is taken, also by another process at the same time. The file
 * is complete and synced, or absent. New directories have the mode 0755.
 *
 * @throws {AgentError} As `openDirectory`. Also throws the file system's error.
 */
export async function createFile(
  path: string,
  content: Buffer,
  mode: number,
): Promise<'written' | Exclude<FileState, 'absent'>> {
  await using directory = await openDirectory(dirname(path), 0o755);
  if (directory === undefined) throw removedMeanwhile(dirname(path));
  const target = within(directory, basename(path));
  const prefix = `${PARTIAL_PREFIX}${basename(path).slice(0, 50)}-`;
  const partial = within(directory, `${prefix}${randomBytes(8).toString('hex')}${PARTIAL_SUFFIX}`);
  try {
    await using file = await open(partial, 'wx', 0o600);
    await file.writeFile(content);
    await file.chmod(mode);
    await file.sync();
    // Unlike a rename, this fails if the name exists, even as a symbolic link.
    await link(partial, target);
    // Killed commands left these, and they can have a key.
    for (const name of await readdir(within(directory, '.'))) {
      const isPartial = name.startsWith(prefix) && name.length === basename(partial).length;
      if (isPartial && name.endsWith(PARTIAL_SUFFIX)) await rm(within(directory, name), { force: true });
    }
    return 'written';
  } catch (error) {
    if (!['EEXIST', 'ENOENT'].includes(systemCodeOf(error) ?? '')) throw error;
    const state = await compareIn(directory, path, content);
    if (state === 'absent') throw error;
    return state;
  } finally {
    await rm(partial, { force: true });
    await syncDirectory(within(directory, '.'));
  }
}

/** Creates a link to a directory beside it, and that directory, unless the name is taken. Throws as `createFile`. */
export async function createLink(path: string, name: string): Promise<boolean> {
  await (await openDirectory(resolve(dirname(path), name), 0o755))?.close();
  await using directory = await openDirectory(dirname(path));
  if (directory === undefined) throw removedMeanwhile(dirname(path));
  if ((await ifPresent(lstat(within(directory, basename(path))))) !== undefined) return false;
  await symlink(name, within(directory, basename(path)));
  await syncDirectory(within(directory, '.'));
  return true;
}

/** Creates a directory that only this user can read, unless it exists. Throws as `createFile`. */
export async function createPrivateDirectory(path: string): Promise<void> {
  await (await openDirectory(path, 0o700))?.close();
}

async function compareIn(directory: FileHandle, path: string, content: Buffer): Promise<FileState> {
  const target = within(directory, basename(path));
  const found = await ifPresent(lstat(target));
  if (found === undefined) return 'absent';
  if (found.isSymbolicLink()) await requireOwnLink(directory, path, found.uid);
  else if (!found.isFile()) return 'different';
  // Opening a pipe would wait for a writer.
  await using file = await ifPresent(open(target, constants.O_RDONLY | constants.O_NONBLOCK));
  const stats = await file?.stat();
  if (file === undefined || stats?.isFile() !== true || stats.size !== content.length) return 'different';
  return content.equals(await file.readFile()) ? 'equal' : 'different';
}

/**
 * Opens each part of the path within the open one before it, so that nobody can put a symbolic link in between.
 *
 * @param newMode - Creates missing directories with it. Without it, returns `undefined` for them.
 * @throws {AgentError} `PATH_FORBIDDEN` for a symbolic link that another user controls, and for a file in the path.
 */
async function openDirectory(path: string, newMode?: number): Promise<FileHandle | undefined> {
  let [directory, shown] = [await open('/', DIRECTORY_WITHOUT_LINK), '/'];
  const parts = partsOf(path);
  try {
    for (let links = 0, part = parts.shift(); part !== undefined; part = parts.shift()) {
      const partPath = resolve(shown, part);
      const next = await openPart(directory, { part, partPath }, newMode);
      if (typeof next === 'string') {
        if ((links += 1) > MAX_LINKS) throw forbidden(partPath, 'has too many symbolic links');
        parts.unshift(...partsOf(next));
        continue;
      }
      await directory.close();
      if (next === undefined) return undefined;
      [directory, shown] = [next, partPath];
    }
    return directory;
  } catch (error) {
    await directory.close();
    throw error;
  }
}

/** The first part of an absolute path is `/`. */
function partsOf(path: string): string[] {
  return [...(path.startsWith('/') ? ['/'] : []), ...path.split('/').filter((part) => part !== '')];
}

/** Returns the open directory, the text of a symbolic link, or `undefined` if the part is missing. */
async function openPart(
  parent: FileHandle,
  { part, partPath }: { readonly part: string; readonly partPath: string },
  newMode: number | undefined,
): Promise<FileHandle | string | undefined> {
  const name = part === '/' ? part : within(parent, part);
  if (newMode !== undefined && (await makeDirectory(name))) {
    await using made = await open(name, DIRECTORY_WITHOUT_LINK);
    // The umask must not decide who reaches a certificate.
    await made.chmod(newMode);
    await syncDirectory(within(parent, '.'));
  }
  const found = await ifPresent(lstat(name));
  if (found === undefined) return undefined;
  if (found.isDirectory()) return await open(name, DIRECTORY_WITHOUT_LINK);
  if (!found.isSymbolicLink()) throw forbidden(partPath, 'is not a directory');
  await requireOwnLink(parent, partPath, found.uid);
  return await readlink(name);
}

/** Returns false if the name exists. */
async function makeDirectory(path: string): Promise<boolean> {
  if ((await ifPresent(lstat(path))) !== undefined) return false;
  try {
    await mkdir(path, 0o700);
    return true;
  } catch (error) {
    if (systemCodeOf(error) === 'EEXIST') return false;
    throw error;
  }
}

/** Whoever may write to the directory can replace a link in it, unless the directory is sticky. */
async function requireOwnLink(directory: FileHandle, path: string, linkUid: number): Promise<void> {
  const { uid, mode } = await directory.stat();
  const isOwn = (owner: number): boolean => owner === 0 || owner === process.geteuid?.();
  const isShared = (mode & 0o022) !== 0 && (mode & 0o1000) === 0;
  if (isOwn(linkUid) && isOwn(uid) && !isShared) return;
  throw forbidden(path, 'is a symbolic link that another user can change');
}

function within(directory: FileHandle, name: string): string {
  return `/proc/self/fd/${directory.fd}/${name}`;
}

function forbidden(path: string, found: string): AgentError {
  return new AgentError('PATH_FORBIDDEN', `${path} ${found}`, { details: { path } });
}

function removedMeanwhile(path: string): AgentError {
  return forbidden(path, 'was removed by another process');
}
