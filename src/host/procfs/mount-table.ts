/** A line of /proc/PID/mountinfo (proc(5)). */
export interface MountEntry {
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
  const [, , device = '', root = '', mountPoint, options = ''] = before.split(' ');
  const [type, source = '', superOptions = ''] = after.split(' ');
  if (mountPoint === undefined || type === undefined) return undefined;
  const readOnly = [options, superOptions].some((list) => list.split(',').includes('ro'));
  const paths = { root: unescape(root), mountPoint: unescape(mountPoint) };
  return { device, ...paths, type, source: unescape(source), readOnly };
}

/** Decodes the octal escapes for spaces and other special characters. */
function unescape(text: string): string {
  return text.replaceAll(/\\([0-7]{3})/g, (_all, digits: string) => String.fromCharCode(parseInt(digits, 8)));
}
