import { copyFile, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { constants } from 'node:fs';
import { join } from 'node:path';
import { lookAt } from '../../base/disks/directory-access.ts';
import { messageOf, systemCodeOf } from '../../base/errors/agent-error.ts';
import { memberDirOf } from '../../etcd/data-directory/paths.ts';
import { isMountPoint, probeRename } from '../../etcd/data-directory/rename-probe.ts';
import { nameOfGroup, nameOfUser } from '../../host/discovery/programs/user-names.ts';
import { realPathOf } from '../../host/procfs/files-below.ts';
import { mountAbove, parseMountTable, type MountEntry } from '../../host/procfs/mount-table.ts';

/** Facts about a data or WAL directory. */
export interface DirectoryFacts {
  readonly path: string;
  /** Why the directory cannot be read: `ENOENT`, `EACCES`, … */
  readonly problem?: string;
  readonly mount?: Mount;
  /** For example `etcd:etcd`. Ids that have no name are numbers. */
  readonly owner?: string;
  readonly mode?: number;
  /** The names of set-aside data from earlier restores. */
  readonly setAside: readonly string[];
  /** Absent if nothing was written to the directory. */
  readonly probe?: DirectoryProbe;
}

export interface DirectoryProbe {
  /** Why a directory cannot be created or renamed there. */
  readonly problem?: string;
  /** `member` is a mount point. */
  readonly memberIsMount?: boolean;
  readonly reflink?: 'shared' | 'copied';
}

const PROBE_BYTES = 64 * 1024;

/**
 * Reads facts about a directory. With `writeTest`, also does what a restore does there: creates a directory, renames it and
 * clones a file. Removes these files again.
 *
 * @throws {AgentError} `DIRECTORY_UNRESPONSIVE`
 */
export async function probeDirectory(
  path: string,
  { kind, writeTest }: { readonly kind: 'data' | 'wal'; readonly writeTest: boolean },
): Promise<DirectoryFacts> {
  const real = await lookAt(path, () => realPathOf(path));
  await lookAt(path, () => readdir(real).catch(() => []));
  const mount = await readMountOf(real);
  const common = { path, ...(mount === undefined ? {} : { mount }) };
  try {
    const { uid, gid, mode } = await stat(real);
    const owner = `${(await nameOfUser(uid)) ?? uid}:${(await nameOfGroup(gid)) ?? gid}`;
    const entries = await readdir(real);
    return {
      ...common,
      owner,
      mode: mode & 0o7777,
      setAside: entries.filter((name) => /^(member|wal)\.(before|restored)-/.test(name)),
      ...(writeTest ? { probe: await probeIn(real, kind) } : {}),
    };
  } catch (error) {
    return { ...common, problem: systemCodeOf(error) ?? messageOf(error), setAside: [] };
  }
}

async function probeIn(directory: string, kind: 'data' | 'wal'): Promise<DirectoryProbe> {
  const memberIsMount = kind === 'data' && (await isMountPoint(memberDirOf(directory)));
  let reflink: DirectoryProbe['reflink'];
  try {
    await probeRename(directory, async (probe) => {
      reflink = await tryReflink(probe);
    });
    return { memberIsMount, ...(reflink === undefined ? {} : { reflink }) };
  } catch (error) {
    return { memberIsMount, problem: messageOf(error) };
  }
}

/** Clones a file with FICLONE, as database copies do. */
async function tryReflink(directory: string): Promise<'shared' | 'copied'> {
  const [from, to] = [join(directory, 'from'), join(directory, 'to')];
  await writeFile(from, Buffer.alloc(PROBE_BYTES, 1));
  try {
    await copyFile(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE_FORCE);
    return 'shared';
  } catch (error) {
    if (systemCodeOf(error) === 'ENOSPC') throw error;
    return 'copied';
  }
}

/** A mounted file system. */
type Mount = Pick<MountEntry, 'type' | 'mountPoint' | 'source' | 'readOnly'>;

/** Finds the mount that contains `path`. */
export function mountOf(mountInfo: string, path: string): Mount | undefined {
  const found = mountAbove(parseMountTable(mountInfo), path);
  if (found === undefined) return undefined;
  const { type, mountPoint, source, readOnly } = found;
  return { type, mountPoint, source, readOnly };
}

/** Reads the mounts of this process. A unit with `ProtectSystem=` has its own mounts. */
async function readMountOf(path: string): Promise<Mount | undefined> {
  return mountOf(await readFile('/proc/self/mountinfo', 'utf8'), path);
}
