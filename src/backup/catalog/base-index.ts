import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { canBeLatest } from './grade.ts';

/** Returns the entry after which a replay of the log continues a snapshot. `undefined` if it can be no base. Pure. */
export function baseIndexOf(manifest: SnapshotManifest): number | undefined {
  const { consistentIndex, clusterId, logEnd, revision } = manifest;
  // A copy with the end of a member's log can have entries that were never committed.
  if (!canBeLatest(manifest) || clusterId === undefined || logEnd !== undefined) return undefined;
  // etcd 3.4 stores its index only with the first write.
  return consistentIndex ?? (revision <= 1 ? 0 : undefined);
}
