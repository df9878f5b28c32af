import { freeSpaceBytes, isSameFileSystem } from '../../../base/disks/free-space.ts';
import { sizeOf } from '../../../base/files/if-present.ts';
import { databaseOf } from '../../../etcd/data-directory/paths.ts';
import type { FoundEtcd } from '../member/find-etcd.ts';
import type { DiskFacts } from './draft-keep.ts';

/** Measures the database and the disk of the snapshots. Their directory need not exist. `undefined` if the disk is unreadable. */
export async function readDiskFacts(
  { settings: { dataDir, walDir }, contained }: FoundEtcd,
  snapshotDirectory: string,
): Promise<DiskFacts | undefined> {
  const freeBytes = await freeSpaceBytes(snapshotDirectory).catch(() => undefined);
  if (freeBytes === undefined) return undefined;
  // If the place of the data is unknown, it can be this disk.
  if (dataDir === undefined || contained)
    return { freeBytes, databaseBytes: undefined, isSharedWithEtcd: true };
  const shared = await Promise.all(
    [dataDir, walDir ?? dataDir].map((path) => isSameFileSystem(path, snapshotDirectory).catch(() => true)),
  );
  const databaseBytes = await sizeOf(databaseOf(dataDir)).catch(() => undefined);
  return { freeBytes, databaseBytes, isSharedWithEtcd: shared.includes(true) };
}
