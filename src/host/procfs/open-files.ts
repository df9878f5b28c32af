import { readlinkSync } from 'node:fs';
import { lstat, readFile, readlink, stat } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { lookAt } from '../../base/disks/directory-access.ts';
import { systemCodeOf, AgentError, messageOf } from '../../base/errors/agent-error.ts';
import {
  fileIdentity,
  isBelowAny,
  listFilesBelow,
  ownerOf,
  realPathOf,
  type FilesBelow,
} from './files-below.ts';
import { isLocatedIn, leadsElsewhere, fileLocationOf, mountsOf, type MountEntry } from './mount-table.ts';
import { OpenFileScan, type OpenLink, type OpenLinks } from './open-file-scan.ts';
import { effectiveUserOf, identifyProcess } from './process-identity.ts';

/** A process that has a file open. */
export interface FileUser {
  /** 0 when only a lock of the process is visible. */
  readonly pid: number;
  /** The command line. */
  readonly command: string;
  readonly path: string;
  /** Whether any of the files is open for writing. Backups and pagers only read. */
  readonly writing: boolean;
  /** Only its command line names the directory, and its mounts lead that path to another one. */
  readonly isElsewhere?: boolean;
}

const DELETED_OF_ETCD = /(\/db|\.wal) \(deleted\)$/;

/**
 * Returns the other processes that have a file in the directories open, one entry for each process.
 *
 * In another mount namespace, an equal path proves nothing. There a file counts by its device and
 * inode, or by its location on that device, which a deleted file still has. So the result includes
 * our etcd in a container, but no other etcd with the same paths. It also includes a second etcd
 * that waits for the database lock, which /proc/locks does not show.
 *
 * The open files of another user's process may be unreadable. Such a process counts when it holds a
 * lock on one of the files. A process of root or of the data's owner also counts when its command
 * line contains the data directory, or when it is an `etcd` without a `--data-dir` flag. A false
 * alarm is better than two etcd processes on one directory.
 *
 * @param paths - Directories or files; they need not exist.
 * @param scan - For several questions about one moment. A guard before a change must look anew.
 * @throws {AgentError} `PROCESSES_HIDDEN` when /proc does not show all processes.
 */
export async function processesUsing(
  paths: readonly string[],
  scan = new OpenFileScan(),
): Promise<FileUser[]> {
  await requireVisibleProcesses();
  const wanted = await listFilesBelow(paths);
  const users: FileUser[] = [];
  for (const [pid, links] of await scan.linksByPid()) {
    const user = await unlessGone(() => fileUser(pid, links, wanted));
    if (user !== undefined) users.push(user);
  }
  return [...users, ...(await unreadableLockHolders(wanted, users))];
}

/** For messages: `process 1234 (etcd --name m1) has /var/lib/etcd/member/snap/db open`. */
export function describeUsers(users: readonly FileUser[]): string {
  return users.map(({ pid, command, path }) => `process ${pid} (${command}) has ${path} open`).join('; ');
}

async function fileUser(pid: number, links: OpenLinks, wanted: FilesBelow): Promise<FileUser | undefined> {
  if (links === 'unreadable') return await unreadableEtcd(pid, wanted);
  try {
    const open = await findOpenFile(pid, links, wanted);
    return open && { pid, command: (await commandLineOf(pid)).join(' '), ...open };
  } catch (error) {
    if (!['EACCES', 'EPERM'].includes(systemCodeOf(error) ?? '')) throw error;
    return await unreadableEtcd(pid, wanted);
  }
}

/** Returns a file that is open for writing, or else one that is only read. */
async function findOpenFile(
  pid: number,
  links: readonly OpenLink[],
  wanted: FilesBelow,
): Promise<Pick<FileUser, 'path' | 'writing'> | undefined> {
  let read: Pick<FileUser, 'path' | 'writing'> | undefined;
  let view: MountView | undefined;
  for (const { link } of links.filter(({ path }) => isCandidate(path, wanted))) {
    const known = (view ??= await mountViewOf(pid));
    const open = await unlessGone(() => openFile(link, wanted, known));
    if (open?.writing === true) return open;
    read ??= open;
  }
  return read;
}

/**
 * Whether a path is inside the directories, has the name of a file there, or is a deleted file of
 * an etcd.
 */
function isCandidate(path: string, { roots, names }: FilesBelow): boolean {
  return isBelowAny(path, roots) || names.has(basename(path)) || DELETED_OF_ETCD.test(path);
}

/** How a process sees the file systems. */
type MountView = 'as this process' | { readonly root: string; readonly mounts: readonly MountEntry[] };

async function mountViewOf(pid: number): Promise<MountView> {
  if (readlinkSync(`/proc/${pid}/ns/mnt`) === readlinkSync('/proc/self/ns/mnt')) return 'as this process';
  return { root: readlinkSync(`/proc/${pid}/root`), mounts: await mountsOf(pid) };
}

async function openFile(
  link: string,
  wanted: FilesBelow,
  view: MountView,
): Promise<Pick<FileUser, 'path' | 'writing'> | undefined> {
  const path = await readlink(link);
  if (!path.startsWith('/')) return undefined;
  if (!(await isInDirectories(wanted, { link, path }, view))) {
    if (!wanted.names.has(basename(path))) return undefined;
    if (!(await isAnyOf(wanted, { link, path }))) return undefined;
  }
  const { mode } = await lstat(link);
  return { path, writing: (mode & 0o200) !== 0 };
}

/** If the mount of the file is unknown, an equal path counts. */
async function isInDirectories(
  { roots, locations }: FilesBelow,
  { link, path }: { readonly link: string; readonly path: string },
  view: MountView,
): Promise<boolean> {
  if (view === 'as this process' || locations.length === 0) return isBelowAny(path, roots);
  const mountId = /^mnt_id:\s*(\d+)$/m.exec(await readFile(link.replace('/fd/', '/fdinfo/'), 'utf8'))?.[1];
  const ownMount = view.mounts.filter(({ id }) => id === Number(mountId));
  // After chroot(2), the path of a file begins with the new root, and the mount points do not.
  const location = fileLocationOf(ownMount, join('/', relative(view.root, path)));
  return location === undefined
    ? isBelowAny(path, roots)
    : locations.some((own) => isLocatedIn(location, own));
}

async function isAnyOf(
  { identities }: FilesBelow,
  { link, path }: { readonly link: string; readonly path: string },
): Promise<boolean> {
  try {
    return identities.has(fileIdentity(await lookAt(dirname(path), () => stat(link))));
  } catch (error) {
    // Another file, because the wanted ones are in directories that respond.
    if (error instanceof AgentError && error.code === 'DIRECTORY_UNRESPONSIVE') return false;
    throw error;
  }
}

async function unreadableEtcd(pid: number, wanted: FilesBelow): Promise<FileUser | undefined> {
  // A zombie, for example of `etcd --version`, still has its name, but no open files.
  if ((await identifyProcess(pid)) === undefined) return undefined;
  // Any user can start a process with this name, and must not prevent a restore with it.
  if (!(await canUse(pid, wanted.roots))) return undefined;
  const commandLine = await commandLineOf(pid);
  const dataDir = dataDirIn(commandLine);
  const name = (await readFile(`/proc/${pid}/comm`, 'utf8')).trim();
  const usesDirectory =
    dataDir === undefined ? name === 'etcd' : wanted.roots.includes(await realPathOf(dataDir));
  if (!usesDirectory) return undefined;
  const isElsewhere = dataDir !== undefined && (await isOtherDirectory(pid, dataDir, wanted));
  return { ...unreadableUser(pid, commandLine), ...(isElsewhere ? { isElsewhere } : {}) };
}

async function isOtherDirectory(pid: number, path: string, { locations }: FilesBelow): Promise<boolean> {
  const inside = await mountsOf(pid);
  const location = fileLocationOf(inside, path);
  if (location === undefined || locations.some((own) => isLocatedIn(location, own))) return false;
  return leadsElsewhere(path, inside, await mountsOf('self'));
}

/** Reports whether the user of a process is root or owns one of the directories. Unknown counts as yes. */
async function canUse(pid: number, directories: readonly string[]): Promise<boolean> {
  const user = await effectiveUserOf(pid);
  if (user === undefined || user === 0) return true;
  try {
    return (await Promise.all(directories.map(ownerOf))).includes(user);
  } catch {
    return true;
  }
}

/** Finds etcd processes by their locks. etcd always locks its database and its WAL. */
async function unreadableLockHolders(wanted: FilesBelow, seen: readonly FileUser[]): Promise<FileUser[]> {
  const locks = (await heldLocks()).filter(({ identity }) => wanted.identities.has(identity));
  const pids = new Set(locks.flatMap(({ pid }) => pid ?? []));
  for (const { pid } of seen) pids.delete(pid);
  if (locks.length > 0 && pids.size === 0 && seen.length === 0) pids.add(0);
  return await Promise.all([...pids].map(async (pid) => unreadableUser(pid, await commandLineOf(pid))));
}

function unreadableUser(pid: number, commandLine: readonly string[]): FileUser {
  const command = commandLine.join(' ') || 'unknown';
  return { pid, command, path: 'files (not readable by this user)', writing: true };
}

/** Returns the program and the arguments of a process. Empty when the process has exited. */
export async function commandLineOf(pid: number): Promise<string[]> {
  const text = (await unlessGone(() => readFile(`/proc/${pid}/cmdline`, 'utf8'))) ?? '';
  return text === '' ? [] : text.replace(/\0$/, '').split('\0');
}

function dataDirIn(commandLine: readonly string[]): string | undefined {
  for (const [index, argument] of commandLine.entries()) {
    const match = /^--?data-dir(?:=(.*))?$/s.exec(argument);
    if (match !== null) return match[1] ?? commandLine[index + 1];
  }
  return undefined;
}

/** Returns `undefined` when the process exits or closes the file during the call. */
async function unlessGone<T>(read: () => Promise<T>): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes(systemCodeOf(error) ?? '')) return undefined;
    throw error;
  }
}

/** A lock on a file. */
interface FileLock {
  /**
   * Missing for an open-file-description lock, which belongs to no process. etcd uses one for its
   * WAL.
   */
  readonly pid?: number;
  /** In the format of `fileIdentity`. */
  readonly identity: string;
}

/** Returns all locks on this host, from all users. Excludes processes that wait for a lock. */
async function heldLocks(): Promise<FileLock[]> {
  return parseLocks(await readFile('/proc/locks', 'utf8'));
}

/** Parses /proc/locks: `2: FLOCK ADVISORY WRITE 835 fe:00:717 0 EOF` (proc(5)). */
export function parseLocks(text: string): FileLock[] {
  const locks: FileLock[] = [];
  for (const line of text.split('\n')) {
    const match = /^\d+: [A-Z]+ +[A-Z]+ +[A-Z]+ +(-?\d+) ([0-9a-f]+):([0-9a-f]+):(\d+) /.exec(line);
    if (match === null) continue;
    const [, pid = '', major = '', minor = '', inode = ''] = match;
    locks.push({
      ...(Number(pid) > 0 ? { pid: Number(pid) } : {}),
      identity: `${deviceNumber(parseInt(major, 16), parseInt(minor, 16))}:${inode}`,
    });
  }
  return locks;
}

/** Returns the device number in the format of stat(2), like makedev(3). */
function deviceNumber(major: number, minor: number): number {
  return (major & 0xfff) * 2 ** 8 + (minor & 0xff) + Math.floor(minor / 2 ** 8) * 2 ** 20;
}

/**
 * Files that exist in every PID namespace. If they are unreadable, /proc hides other processes too.
 */
const ALWAYS_VISIBLE = ['/proc/1/comm', '/proc/locks'];

/**
 * Verifies that /proc shows the processes of all users. The mount options `hidepid=` and `subset=`
 * hide them, and so do `ProtectProc=` and `ProcSubset=` in a unit. The agent would then miss an
 * etcd of another user.
 *
 * @throws {AgentError} `PROCESSES_HIDDEN`
 */
export async function requireVisibleProcesses(): Promise<void> {
  for (const path of ALWAYS_VISIBLE) {
    try {
      await readFile(path, 'utf8');
    } catch (cause) {
      throw new AgentError('PROCESSES_HIDDEN', `${path} cannot be read: ${messageOf(cause)}`, { cause });
    }
  }
}
