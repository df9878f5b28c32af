import { isSameFileSystem } from '../../../base/disks/free-space.ts';
import { sizeOf } from '../../../base/files/if-present.ts';
import { databaseOf, memberDirOf, walDirOf } from '../../../etcd/data-directory/paths.ts';

/** The size that etcd preallocates for a segment of its log (etcd: server/storage/wal, SegmentSizeBytes). */
const WAL_SEGMENT_BYTES = 64 * 1024 * 1024;

export interface EtcdOnDisk {
  readonly dataDir: string;
  /** The separate WAL directory, if etcd uses one. */
  readonly walDir?: string;
  /** Returns etcd's quota. `undefined` if there is none. Can reject. */
  readonly quotaBytes: () => Promise<number | undefined>;
}

/**
 * Returns the space that snapshots must leave free for etcd, in bytes. 0 if etcd uses other file
 * systems.
 *
 * etcd needs a new segment when the current one is full, and its database can double, at most up to
 * its quota. Without this space, etcd stops.
 */
export async function etcdReserveBytes(
  { dataDir, walDir, quotaBytes }: EtcdOnDisk,
  snapshotDirectory: string,
): Promise<number> {
  const holdsLog = await isSameFileSystem(walDirOf({ dataDir, walDir }), snapshotDirectory);
  const logBytes = holdsLog ? 2 * WAL_SEGMENT_BYTES : 0;
  if (!(await isSameFileSystem(memberDirOf(dataDir), snapshotDirectory))) return logBytes;
  const databaseBytes = (await sizeOf(databaseOf(dataDir))) ?? 0;
  // If etcd does not respond, its quota is unknown, and the database can double.
  return logBytes + growthBytes(databaseBytes, await quotaBytes().catch(() => undefined));
}

/** Returns by how much a database can grow until it has doubled or reached its quota. */
function growthBytes(databaseBytes: number, quotaBytes: number | undefined): number {
  if (quotaBytes === undefined) return databaseBytes;
  return Math.max(0, Math.min(databaseBytes, quotaBytes - databaseBytes));
}
