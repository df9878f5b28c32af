import { randomBytes } from 'node:crypto';
import { mkdir, rename, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { changeIn } from '../../base/disks/directory-access.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import { removeTree } from '../../base/files/private-directory.ts';
import { memberDirOf } from './paths.ts';

/** The names of probe directories. Each probe has its own, so that probes can run at the same time. */
export const PROBE_NAME = /^member[.]probe(-|$)/;

/** The probe makes only small changes. */
const PAUSE_MS = 3000;

/**
 * Checks that a restore can rename directories here. Creates a directory in another one, renames it
 * to a directory beside `member`, and removes both again. After a crash, the next start of the agent
 * removes them.
 *
 * Throws the file system's error if one of these steps fails, or `DIRECTORY_UNRESPONSIVE`.
 *
 * @param inspect - Runs more checks inside the new directory before the rename.
 */
export async function probeRename(
  directory: string,
  inspect?: (probe: string) => Promise<void>,
): Promise<void> {
  await changeIn(directory, () => probeNow(directory, inspect), { pauseMs: PAUSE_MS });
}

async function probeNow(
  directory: string,
  inspect: ((probe: string) => Promise<void>) | undefined,
): Promise<void> {
  const parent = join(directory, `member.probe-${randomBytes(6).toString('hex')}`);
  const [probe, target] = [memberDirOf(parent), `${parent}-renamed`];
  try {
    // With `recursive`, Node reports a read-only file system as a missing path.
    for (const path of [parent, probe]) await mkdir(path, { mode: 0o700 });
    await inspect?.(probe);
    await rename(probe, target);
  } finally {
    for (const path of [parent, target]) await removeTree(path);
  }
}

/**
 * Whether a path is on another file system than its parent directory. Such a path cannot be
 * renamed.
 */
export async function isMountPoint(path: string): Promise<boolean> {
  const found = await ifPresent(stat(path));
  return found !== undefined && found.dev !== (await stat(dirname(path))).dev;
}
