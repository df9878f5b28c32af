import { readFile } from 'node:fs/promises';
import { mountAbove, parseMountTable, type MountEntry } from '../../host/procfs/mount-table.ts';

/** A mounted file system. */
export type Mount = Pick<MountEntry, 'type' | 'mountPoint' | 'source' | 'readOnly'>;

/** Finds the mount that contains `path`. */
export function mountOf(mountInfo: string, path: string): Mount | undefined {
  const found = mountAbove(parseMountTable(mountInfo), path);
  if (found === undefined) return undefined;
  const { type, mountPoint, source, readOnly } = found;
  return { type, mountPoint, source, readOnly };
}

/** Reads the mounts of this process. A unit with `ProtectSystem=` has its own mounts. */
export async function readMountOf(path: string): Promise<Mount | undefined> {
  return mountOf(await readFile('/proc/self/mountinfo', 'utf8'), path);
}
