import { readFile } from 'node:fs/promises';
import { relative, resolve } from 'node:path/posix';

/** A line of /proc/PID/mountinfo (proc(5)). */
export interface MountEntry {
  /** As `mnt_id` in /proc/PID/fdinfo. */
  readonly id: number;
  /** `major:minor`. */
  readonly device: string;
  /** The directory of the file system that is mounted. Not `/` for a bind mount. */
  readonly root: string;
  readonly mountPoint: string;
  /** `ext4`, `xfs`, `nfs4`, … */
  readonly type: string;
  /** The device, or the source name of a virtual file system. */
  readonly source: string;
  readonly readOnly: boolean;
}

/** Where a file is on its file system. This is the same in every mount namespace. */
export interface FileLocation {
  readonly device: string;
  /** From the root of the file system. */
  readonly path: string;
}

/** Every user can read the mounts of every process. Empty if the process has exited. */
export async function mountsOf(pid: number | 'self'): Promise<MountEntry[]> {
  return parseMountTable(await readFile(`/proc/${pid}/mountinfo`, 'utf8').catch(() => ''));
}

/** Returns `undefined` if no mount contains the path. Does not follow symbolic links. */
export function fileLocationOf(mounts: readonly MountEntry[], path: string): FileLocation | undefined {
  const mount = mountAbove(mounts, path);
  return mount && { device: mount.device, path: resolve(mount.root, relative(mount.mountPoint, path)) };
}

/** Whether a file is the directory, or inside it. */
export function isLocatedIn(file: FileLocation, directory: FileLocation | undefined): boolean {
  return file.device === directory?.device && isAbove(directory.path, file.path);
}

/** Whether the mounts prove that a path leads to another file in a process than on the host. */
export function leadsElsewhere(
  path: string,
  inside: readonly MountEntry[],
  outside: readonly MountEntry[],
): boolean {
  const [one, other] = [fileLocationOf(inside, path), fileLocationOf(outside, path)];
  return one !== undefined && other !== undefined && (one.device !== other.device || one.path !== other.path);
}

export function parseMountTable(mountInfo: string): MountEntry[] {
  return mountInfo.split('\n').flatMap((line) => parseMount(line) ?? []);
}

/** Finds the mount that contains `path`: the one with the longest mount point. Of several such, the last one counts. */
export function mountAbove<T extends { readonly mountPoint: string }>(
  mounts: readonly T[],
  path: string,
): T | undefined {
  let found: T | undefined;
  for (const mount of mounts) {
    if (!isAbove(mount.mountPoint, path)) continue;
    if (found === undefined || mount.mountPoint.length >= found.mountPoint.length) found = mount;
  }
  return found;
}

export function isAbove(directory: string, path: string): boolean {
  return directory === '/' || path === directory || path.startsWith(`${directory}/`);
}

function parseMount(line: string): MountEntry | undefined {
  const [before = '', after = ''] = line.split(' - ');
  const [id, , device = '', root = '', mountPoint, options = ''] = before.split(' ');
  const [type, source = '', superOptions = ''] = after.split(' ');
  if (mountPoint === undefined || type === undefined) return undefined;
  const readOnly = [options, superOptions].some((list) => list.split(',').includes('ro'));
  // The kernel appends `//deleted` if the source of a bind mount was removed.
  const paths = { root: unescape(root).replace(/\/\/deleted$/, ''), mountPoint: unescape(mountPoint) };
  return { id: Number(id), device, ...paths, type, source: unescape(source), readOnly };
}

/** Decodes the octal escapes for spaces and other special characters. */
function unescape(text: string): string {
  return text.replaceAll(/\\([0-7]{3})/g, (_all, digits: string) => String.fromCharCode(parseInt(digits, 8)));
}
