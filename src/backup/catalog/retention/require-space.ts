import { freeSpaceBytes, requireFreeSpace } from '../../../base/disks/free-space.ts';

interface SpaceRequest {
  readonly directory: string;
  readonly neededBytes: number;
  /** Returns the space that must stay free for etcd. */
  readonly reservedBytes: (() => Promise<number>) | undefined;
}

/**
 * Checks the space for a new file, and makes room if it is short.
 *
 * @param makeRoom - Removes snapshots of about this size, and returns their IDs.
 * @returns The removed IDs.
 * @throws {AgentError} `NO_SPACE`
 */
export async function requireSpace(
  { directory, neededBytes, reservedBytes: readReserve }: SpaceRequest,
  makeRoom: (missingBytes: number) => Promise<string[]>,
): Promise<string[]> {
  const reservedBytes = (await readReserve?.()) ?? 0;
  const missingBytes = neededBytes + reservedBytes - (await freeSpaceBytes(directory));
  if (missingBytes <= 0) return [];
  const removed = await makeRoom(missingBytes);
  await requireFreeSpace(directory, neededBytes, reservedBytes);
  return removed;
}
