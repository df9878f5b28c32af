import type { Lineage } from '../../backup/catalog/ranking.ts';
import type { Generation } from '../../formats/generation.ts';
import type { LogEnd } from '../../formats/snapshot-manifest.ts';

/** The cluster of a snapshot and its revision there. The manifest of an imported file has no cluster. */
export interface SnapshotPosition {
  readonly id?: string | undefined;
  readonly authEnabled?: boolean | undefined;
  readonly clusterId?: string | undefined;
  readonly revision: number;
  /** Present if the snapshot has all entries of a member's log. */
  readonly logEnd?: LogEnd | undefined;
}

/**
 * Returns how a snapshot relates to the cluster `clusterId`. The cluster's own history includes
 * each parent cluster up to the restored revision. Later revisions of a parent were discarded by
 * the restore. All revisions of a cluster whose restore was undone are discarded too.
 */
export function snapshotRelation(
  manifest: SnapshotPosition,
  clusterId: string | undefined,
  generations: readonly Generation[],
): Lineage {
  if (clusterId === undefined || manifest.clusterId === undefined) return 'unknown';
  const line = ancestorsOf(clusterId, generations);
  const upTo = line.get(manifest.clusterId);
  if (upTo !== undefined) return manifest.revision <= upTo ? 'own' : 'discarded';
  return wasUndone(manifest.clusterId, line, generations) ? 'discarded' : 'foreign';
}

/**
 * Returns a cluster and the clusters that it replaced, each with the last revision that they have in common. That is 0 for
 * a cluster whose data a later restore passed over, by a snapshot of an earlier cluster.
 */
export function ancestorsOf(clusterId: string, generations: readonly Generation[]): Map<string, number> {
  const line = new Map<string, number>();
  let upTo = Infinity;
  for (let current: string | undefined = clusterId; current !== undefined && !line.has(current);) {
    const made: Generation | undefined = generations.find((each) => each.clusterId === current);
    const { restoredRevision = 0, revisionBump = 0 } = made ?? {};
    const isPassedOver = revisionBump > 0 && upTo < restoredRevision + revisionBump;
    line.set(current, isPassedOver ? 0 : upTo);
    if (!isPassedOver) upTo = Math.min(upTo, restoredRevision);
    current = made?.parentClusterId;
  }
  return line;
}

/**
 * Whether the cluster descends from one of `line`, and one of the restores in between was undone.
 */
function wasUndone(
  clusterId: string,
  line: ReadonlyMap<string, number>,
  generations: readonly Generation[],
): boolean {
  let isUndone = false;
  const seen = new Set<string>();
  for (let current: string | undefined = clusterId; current !== undefined && !seen.has(current);) {
    if (line.has(current)) return isUndone;
    seen.add(current);
    const made: readonly Generation[] = generations.filter((each) => each.clusterId === current);
    isUndone ||= made.some(({ revokedBy }) => revokedBy !== undefined);
    current = made[0]?.parentClusterId;
  }
  return false;
}
