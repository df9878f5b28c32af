import type { Generation, MemberIdentity } from '../../formats/cluster/generation.ts';

/** How the data of a member relates to the known restores. */
export type HistoryStatus =
  /** The data belongs to the newest cluster, or no restore is known. */
  | { readonly kind: 'current' }
  /**
   * No known restore created or replaced this cluster, or the member was unknown to the restore.
   */
  | { readonly kind: 'unrelated' }
  /** `by` created the cluster that replaced this one. `newest` created the newest cluster. */
  | { readonly kind: 'superseded'; readonly by: ClusterChange; readonly newest: ClusterChange }
  /** Several operations replaced the same cluster. The operator must choose one. */
  | { readonly kind: 'fork'; readonly generations: readonly ClusterChange[] };

/**
 * An operation that replaced one cluster with another. A restore creates a new cluster, an undo
 * returns to the old one.
 */
export type ClusterChange = Pick<
  Generation,
  'operation' | 'clusterId' | 'parentClusterId' | 'supersededMemberIds'
>;

function clusterChanges(generations: readonly Generation[]): ClusterChange[] {
  return generations.flatMap((one): ClusterChange[] => {
    const { revokedBy, clusterId, parentClusterId } = one;
    if (revokedBy === undefined) return [one];
    // The cluster ID is unique to the undone restore, so all its members are superseded, also later
    // ones.
    return parentClusterId === undefined
      ? []
      : [{ operation: revokedBy, clusterId: parentClusterId, parentClusterId: clusterId }];
  });
}

/**
 * Returns how a member relates to the restores that this host knows. An undone restore supersedes
 * nothing, and the undo supersedes the members of the cluster that the restore created. Compares
 * both IDs, because two clusters with the same initial configuration have the same cluster ID. An
 * unknown member ID counts as superseded.
 */
export function historyStatus(
  identity: Pick<MemberIdentity, 'clusterId'> & { readonly memberId: string | undefined },
  generations: readonly Generation[],
): HistoryStatus {
  const valid = clusterChanges(generations);
  const children = childrenOf(identity.clusterId, valid);
  const [by] = children;
  if (by === undefined) return statusWithoutSuccessor(identity.clusterId, valid, generations);
  if (children.length > 1) return { kind: 'fork', generations: children };
  const { supersededMemberIds = [] } = by;
  const { memberId } = identity;
  const isKnown =
    memberId === undefined || supersededMemberIds.length === 0 || supersededMemberIds.includes(memberId);
  return isKnown ? { kind: 'superseded', by, newest: newestOf(by, valid) } : { kind: 'unrelated' };
}

/** Returns the status of a cluster that no operation replaced. */
function statusWithoutSuccessor(
  clusterId: string,
  valid: readonly ClusterChange[],
  all: readonly Generation[],
): HistoryStatus {
  for (const { parentClusterId } of valid.filter((one) => one.clusterId === clusterId)) {
    const siblings = parentClusterId === undefined ? [] : childrenOf(parentClusterId, valid);
    if (siblings.length > 1) return { kind: 'fork', generations: siblings };
  }
  const isMentioned = all.some((one) => one.clusterId === clusterId || one.parentClusterId === clusterId);
  return all.length === 0 || isMentioned ? { kind: 'current' } : { kind: 'unrelated' };
}

/**
 * Returns the ID of the cluster that `by` led to, and the IDs of all clusters that replaced it
 * later.
 */
export function clustersSince(by: ClusterChange, generations: readonly Generation[]): Set<string> {
  const valid = clusterChanges(generations);
  const line = new Set([by.clusterId]);
  for (const clusterId of line) {
    for (const child of childrenOf(clusterId, valid)) line.add(child.clusterId);
  }
  return line;
}

function newestOf(by: ClusterChange, valid: readonly ClusterChange[]): ClusterChange {
  const seen = new Set<string>();
  let newest = by;
  for (;;) {
    seen.add(newest.clusterId);
    const [child, ...others] = childrenOf(newest.clusterId, valid);
    if (child === undefined || others.length > 0 || seen.has(child.clusterId)) return newest;
    newest = child;
  }
}

function childrenOf(clusterId: string, valid: readonly ClusterChange[]): ClusterChange[] {
  return valid.filter((one) => one.parentClusterId === clusterId && one.clusterId !== clusterId);
}
