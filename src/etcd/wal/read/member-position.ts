import { followWal } from './read-wal.ts';

/** The committed and the applied index in a status. */
interface Indices {
  readonly raftIndex: number;
  readonly raftAppliedIndex: number;
}

/**
 * Returns the entry at which a member stands. etcd does not raise the applied index of its status
 * when it installs a snapshot from the leader (etcd: server/etcdserver/server.go, applySnapshot).
 *
 * etcd writes the record before it has the data. So the position and the revision of a status are
 * no checkpoint. The applied index alone is always a lower bound of what the data has.
 *
 * @param snapshotIndex - The last snapshot record in the member's log, read after the status.
 */
export function positionOf({ raftIndex, raftAppliedIndex }: Indices, snapshotIndex: number): number {
  // A later record is newer than the status, or a crash has interrupted its snapshot.
  return snapshotIndex > raftIndex ? raftAppliedIndex : Math.max(raftAppliedIndex, snapshotIndex);
}

interface Around {
  readonly before: Indices;
  readonly after: Indices | undefined;
  /** The index in a database that was read after `before`. */
  readonly consistentIndex: number | undefined;
}

/**
 * Returns an entry up to which a database surely has all effects. Reads the log only if the data
 * has changed although the member applied no entry, because it is then that of the leader's
 * snapshot.
 *
 * @throws {AgentError} The errors of `followWal`.
 */
export async function readPositionOfData(
  walDir: string,
  { before, after, consistentIndex = 0 }: Around,
  signal: AbortSignal,
): Promise<number> {
  const afterIndex = before.raftAppliedIndex;
  if (after?.raftAppliedIndex !== afterIndex || consistentIndex <= afterIndex) return afterIndex;
  const { facts } = await followWal(walDir, { afterIndex, open: () => undefined }, signal);
  return positionOf(before, facts.snapshotIndex);
}
