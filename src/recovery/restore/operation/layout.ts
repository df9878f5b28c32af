import { join } from 'node:path';
import { openPrivateDirectory, pathThrough } from '../../../base/files/private-directory.ts';
import { memberDirOf, walDirIn, type MemberPaths } from '../../../etcd/data-directory/paths.ts';
import type { PlanDecision, PlanHost, UndoDecision } from '../../../formats/recovery/plan.ts';

/**
 * The agent's directory inside the data directory and the WAL directory. A rename out of it stays
 * on the same file system.
 */
export const STAGING_ROOT = '.lifeboat';

/** The paths that an operation uses on one host, all inside the data or the WAL directory. */
export interface HostLayout {
  readonly dataDir: string;
  /** The data that etcd uses. */
  readonly member: string;
  /** The previous data, renamed. An operation never deletes it. */
  readonly setAsideMember: string;
  /**
   * Where a rollback moves the restored data. An operation never deletes it. The rollback of an
   * undo moves the data back to `stagedMember`, so the undo can be tried again.
   */
  readonly withdrawnMember: string;
  readonly staging: string;
  /** The snapshot from another host. It becomes the new database. */
  readonly stagedSnapshot: string;
  /** The data directory of the new data. */
  readonly stagedDataDir: string;
  /** The new data. In an undo, the data that the undone operation set aside. */
  readonly stagedMember: string;
  /** Exists after the staged data was verified and synced. */
  readonly stagedMarker: string;
  readonly wal?: WalLayout;
}

/**
 * A separate WAL directory may be a mount point, so the agent moves its entries, not the directory.
 */
export interface WalLayout {
  readonly dir: string;
  readonly staging: string;
  /** The new WAL. In an undo, the WAL that the undone operation set aside. */
  readonly staged: string;
  readonly setAside: string;
  readonly withdrawn: string;
}

/**
 * Protects the staging directories of an operation from etcd's user: see `openPrivateDirectory`.
 *
 * @throws {AgentError} `PATH_FORBIDDEN`
 */
export async function openStaging(layout: HostLayout): Promise<void> {
  for (const root of stagingRootsOf(layout)) await openPrivateDirectory(root);
}

/** Returns the directories that contain the staging directories of all operations. */
export function stagingRootsOf({ dataDir, wal }: HostLayout): string[] {
  return [dataDir, ...(wal === undefined ? [] : [wal.dir])].map((directory) => join(directory, STAGING_ROOT));
}

/** Returns the same path through the staging directory that `openStaging` opened. */
export function protectedPath(path: string): string {
  const end = path.indexOf(`/${STAGING_ROOT}/`);
  return end === -1 ? path : pathThrough(path.slice(0, end + 1 + STAGING_ROOT.length), path);
}

/** Returns a layout whose paths are protected at each use: see `protectedPath`. */
export function protectedLayout(layout: HostLayout): HostLayout {
  const { wal } = layout;
  return protectEach(wal === undefined ? layout : { ...layout, wal: protectEach(wal) });
}

function protectEach<T extends object>(paths: T): T {
  return new Proxy(paths, {
    get: (target, name) => {
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'string' ? protectedPath(value) : value;
    },
  });
}

/**
 * Returns the paths for a plan. An undo takes its data from where the undone operation set it
 * aside. A rollback of the undo moves the data back there.
 */
export function layoutOf(
  host: Pick<PlanHost, 'dataDir' | 'walDir'>,
  decided: Pick<PlanDecision, 'operation'> | Pick<UndoDecision, 'operation' | 'undoes'>,
): HostLayout {
  const layout = restoreLayoutOf(host, decided.operation);
  if (!('undoes' in decided)) return layout;
  const { setAsideMember, wal } = restoreLayoutOf(host, decided.undoes.operation);
  return {
    ...layout,
    stagedMember: setAsideMember,
    withdrawnMember: setAsideMember,
    ...(layout.wal === undefined || wal === undefined
      ? {}
      : { wal: { ...layout.wal, staged: wal.setAside, withdrawn: wal.setAside } }),
  };
}

/** Returns the paths of the data that an operation set aside. */
export function setAsidePathsOf(host: Pick<PlanHost, 'dataDir' | 'walDir'>, operation: string): MemberPaths {
  const { setAsideMember, wal } = restoreLayoutOf(host, operation);
  return { member: setAsideMember, wal: wal?.setAside ?? walDirIn(setAsideMember) };
}

function restoreLayoutOf(host: Pick<PlanHost, 'dataDir' | 'walDir'>, operation: string): HostLayout {
  const staging = join(host.dataDir, STAGING_ROOT, operation);
  const stagedDataDir = join(staging, 'data');
  return {
    dataDir: host.dataDir,
    member: memberDirOf(host.dataDir),
    setAsideMember: join(host.dataDir, `member.before-${operation}`),
    withdrawnMember: join(host.dataDir, `member.restored-${operation}`),
    staging,
    stagedSnapshot: join(staging, 'snapshot.db'),
    stagedDataDir,
    stagedMember: memberDirOf(stagedDataDir),
    stagedMarker: join(staging, 'staged.json'),
    ...(host.walDir === undefined ? {} : { wal: walLayoutOf(host.walDir, operation) }),
  };
}

function walLayoutOf(dir: string, operation: string): WalLayout {
  const staging = join(dir, STAGING_ROOT, operation);
  return {
    dir,
    staging,
    staged: join(staging, 'wal'),
    setAside: join(dir, `wal.before-${operation}`),
    withdrawn: join(dir, `wal.restored-${operation}`),
  };
}
