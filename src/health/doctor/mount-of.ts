import { readFile } from 'node:fs/promises';

/** A mounted file system. */
export interface Mount {
  /** `ext4`, `xfs`, `nfs4`, … */
  readonly type: string;
  readonly mountPoint: string;
  /** The device, or the source name of a virtual file system. */
  readonly source: string;
  readonly readOnly: boolean;
}

/**
 * Finds the mount that contains `path`: the one with the longest mount point. If several have the same mount point, the
 * last one counts (proc(5), mountinfo).
 */
export function mountOf(mountInfo: string, path: string): Mount | undefined {
  let found: Mount | undefined;
  for (const line of mountInfo.split('\n')) {
    const mount = parseMount(line);
    if (mount === undefined || !isAbove(mount.mountPoint, path)) continue;
    if (found === undefined || mount.mountPoint.length >= found.mountPoint.length) found = mount;
  }
  return found;
}

/** Reads the mounts of this process. A unit with `ProtectSystem=` has its own mounts. */
export async function readMountOf(path: string): Promise<Mount | undefined> {
  return mountOf(await readFile('/proc/self/mountinfo', 'utf8'), path);
}

function parseMount(line: string): Mount | undefined {
  const [before = '', after = ''] = line.split(' - ');
  const [, , , , mountPoint, options = ''] = before.split(' ');
  const [type, source = '', superOptions = ''] = after.split(' ');
  if (mountPoint === undefined || type === undefined) return undefined;
  const readOnly = [options, superOptions].some((list) => list.split(',').includes('ro'));
  return { type, mountPoint: unescape(mountPoint), source: unescape(source), readOnly };
}

/** Decodes the octal escapes for spaces and other special characters. */
function unescape(text: string): string {
  return text.replaceAll(/\\([0-7]{3})/g, (_all, digits: string) => String.fromCharCode(parseInt(digits, 8)));
}

function isAbove(mountPoint: string, path: string): boolean {
  return mountPoint === '/' || path === mountPoint || path.startsWith(`${mountPoint}/`);
}
