import { compareHistories } from '../../../formats/cluster/history.ts';
import type { ChainId } from '../../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { canBeLatest } from '../verify/grade.ts';

/** Returns the entry after which a replay of the log continues a snapshot. `undefined` if it can be no base. Pure. */
export function baseIndexOf(manifest: SnapshotManifest): number | undefined {
  const { consistentIndex, clusterId, logEnd, revision } = manifest;
  // A copy with the end of a member's log can have entries that were never committed.
  if (!canBeLatest(manifest) || clusterId === undefined || logEnd !== undefined) return undefined;
  // etcd 3.4 stores its index only with the first write.
  return manifest.history?.index ?? consistentIndex ?? (revision <= 1 ? 0 : undefined);
}

/** Returns the entry after which a snapshot lacks entries, with the link that they must continue. */
export function logStartOf({ history, consistentIndex = 0 }: SnapshotManifest): {
  readonly afterIndex: number;
  readonly link: string | undefined;
} {
  return { afterIndex: history?.index ?? consistentIndex, link: history?.link };
}

export function isEtcd34({ etcdVersion, clusterVersion }: SnapshotManifest): boolean {
  return (etcdVersion ?? clusterVersion)?.startsWith('3.4.') ?? false;
}

/** Whether a snapshot is known to have no effect of an entry after its index. */
export function hasExactIndex({ history }: SnapshotManifest): boolean {
  return history?.index !== undefined && history.lastIndex === undefined;
}

/**
 * Whether a snapshot can be a base of a chain, at this entry or later. One without an origin can, so
 * leave out those of ended histories first.
 */
export function isBaseFrom(manifest: SnapshotManifest, chain: ChainId, index: number): boolean {
  return compareHistories(manifest, chain) !== 'other' && (baseIndexOf(manifest) ?? -Infinity) >= index;
}

/** Whether a snapshot is the first base of a restored cluster. No other copy has an index. */
export function isRestoredBase({ method, history }: SnapshotManifest): boolean {
  return method === 'offline-copy' && history?.index !== undefined;
}
