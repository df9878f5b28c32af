/** Facts about the cluster that a snapshot was taken from. */
export interface SnapshotOrigin {
  /** The newest revision in the file. */
  readonly revision: number;
  /** From the manifest. Absent for a file without one. */
  readonly clusterId?: string;
  /** From the file. Empty if the etcd 3.4 tool restored the data. */
  readonly memberIds: readonly string[];
}

export interface RunningCluster {
  readonly clusterId: string;
  readonly memberIds: readonly string[];
  readonly revision: number;
}

/** Whether the revisions of snapshot and cluster belong to the same history. */
export type Comparability =
  { readonly comparable: true } | { readonly comparable: false; readonly why: string };

/**
 * Checks whether revisions of snapshot and cluster can be compared. They cannot if the cluster was
 * restored since: it then has a new cluster ID and new member IDs. They also cannot if the cluster
 * has a lower revision than the snapshot.
 */
export function comparabilityOf(snapshot: SnapshotOrigin, cluster: RunningCluster): Comparability {
  const why = differentOrigin(snapshot, cluster);
  if (why !== undefined) return { comparable: false, why };
  if (cluster.revision < snapshot.revision) {
    return {
      comparable: false,
      why: `the cluster has revision ${cluster.revision}, lower than revision ${snapshot.revision} of the snapshot`,
    };
  }
  return { comparable: true };
}

function differentOrigin(snapshot: SnapshotOrigin, cluster: RunningCluster): string | undefined {
  if (snapshot.clusterId !== undefined) {
    return snapshot.clusterId === cluster.clusterId
      ? undefined
      : `the snapshot belongs to cluster ${snapshot.clusterId}`;
  }
  if (snapshot.memberIds.length === 0) return 'the file does not contain the ID of its cluster';
  const isKnown = snapshot.memberIds.some((id) => cluster.memberIds.includes(id));
  return isKnown ? undefined : 'the members in the file do not belong to this cluster';
}
