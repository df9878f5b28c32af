import { committedRevisionOf } from '../../../formats/snapshot/committed-revision.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';

/** A member with quorum that has applied everything that its cluster committed. */
export interface CurrentMember {
  readonly clusterId: string;
  readonly revision: number;
}

export type SnapshotAhead = Pick<SnapshotManifest, 'id' | 'revision'>;

/**
 * Returns the snapshot with the highest revision, if it has more data than the member although both
 * belong to the same cluster. The cluster has then lost data: for example, wiped hosts formed an
 * empty cluster with the old ID, or an old copy of the data was put back.
 */
export function findSnapshotAhead(
  { clusterId, revision }: CurrentMember,
  snapshots: readonly Pick<SnapshotManifest, 'id' | 'revision' | 'clusterId' | 'grade' | 'logEnd'>[],
): SnapshotAhead | undefined {
  let ahead: SnapshotAhead | undefined;
  for (const snapshot of snapshots) {
    if (snapshot.clusterId !== clusterId || snapshot.grade === 'failed') continue;
    const committed = committedRevisionOf(snapshot);
    if (committed > (ahead?.revision ?? revision)) ahead = { id: snapshot.id, revision: committed };
  }
  return ahead;
}

/** The message for `lifeboat status` and `lifeboat doctor`. */
export function snapshotAheadText({ id, revision }: SnapshotAhead, memberRevision: number): string {
  return `the cluster has lost data: it is at revision ${memberRevision}, but snapshot ${id} of the same cluster has revision ${revision}`;
}
