import type { EtcdClient } from '../../etcd/client/client.ts';
import { readLinearizably } from '../../etcd/client/cluster-reads.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { findSnapshotAhead, type SnapshotAhead } from '../advice/actions/find-snapshot-ahead.ts';

/**
 * Returns the snapshot on this host that has more data than the running cluster. Returns `undefined`
 * if there is none or the snapshots cannot be read, and without quorum: a member that is behind its
 * cluster proves nothing.
 */
export async function readSnapshotAhead(
  etcd: Pick<EtcdClient, 'status' | 'range'>,
  readSnapshots: () => Promise<readonly SnapshotManifest[]>,
  signal: AbortSignal,
): Promise<SnapshotAhead | undefined> {
  try {
    const snapshots = await readSnapshots();
    if (findSnapshotAhead(await etcd.status(signal), snapshots) === undefined) return undefined;
    // The member has applied everything that was committed before this read.
    await readLinearizably(etcd, signal);
    return findSnapshotAhead(await etcd.status(signal), snapshots);
  } catch {
    // Also if the caller's time limit is over: the status of an etcd that hangs must not fail.
    return undefined;
  }
}
