import type { Generation } from '../../formats/cluster/generation.ts';
import {
  awaitsDecision,
  compareHistories,
  withoutEnded,
  type EndedHistory,
  type HistoryClaim,
} from '../../formats/cluster/history.ts';
import type { LogEnd } from '../../formats/snapshot/snapshot-manifest.ts';
import type { Lineage } from '../catalog/ranking/ranking.ts';

/** The cluster of a snapshot and its revision there. The manifest of an imported file has no cluster. */
export interface SnapshotPosition extends HistoryClaim {
  readonly id?: string | undefined;
  readonly authEnabled?: boolean | undefined;
  readonly revision: number;
  /** Present if the snapshot has all entries of a member's log. */
  readonly logEnd?: LogEnd | undefined;
}

/**
 * Returns how a snapshot relates to the cluster `clusterId`. The cluster's own history includes the cluster of each restored
 * snapshot, up to its revision. Restores discarded all other data of the clusters that they replaced, and undos that of the
 * clusters that they ended.
 */
export function snapshotRelation(
  manifest: SnapshotPosition,
  clusterId: string | undefined,
  generations: readonly Generation[],
  ended: readonly EndedHistory[] = [],
): Lineage {
  if (clusterId === undefined || manifest.clusterId === undefined) return 'unknown';
  if (manifest.clusterId === clusterId) return isEnded(manifest, ended) ? 'ended' : 'own';
  const shared = ancestorsOf(clusterId, generations).get(manifest.clusterId);
  if (isShared(manifest, shared)) return shared.isGuess ? 'unknown' : 'own';
  const replaced = replacedBy(clusterId, generations);
  const isKnown = replaced.has(manifest.clusterId) || wasUndone(manifest.clusterId, replaced, generations);
  return isKnown ? 'discarded' : 'foreign';
}

/** An empty snapshot counts as ended too, so that it never comes before the data that was lost. */
function isEnded(manifest: SnapshotPosition, ended: readonly EndedHistory[]): boolean {
  const hasLost = ended.some((each) => each.clusterId === manifest.clusterId && awaitsDecision(each));
  return (hasLost && manifest.revision <= 1) || withoutEnded([manifest], ended).length === 0;
}

function isShared(manifest: SnapshotPosition, shared: SharedData | undefined): shared is SharedData {
  if (shared === undefined || manifest.revision > shared.upTo) return false;
  return compareHistories(manifest, { clusterId: manifest.clusterId, origin: shared.origin }) !== 'other';
}

interface SharedData {
  /** The history of the earlier cluster from which the data came. */
  readonly origin?: string | undefined;
  /** The snapshot that was restored. */
  readonly snapshotId?: string;
  /** The last revision that two clusters have in common. */
  readonly upTo: number;
  /** True behind the restore of an imported file, which can be from any cluster. */
  readonly isGuess: boolean;
}

/** Returns a cluster and the clusters that its data came from. */
export function ancestorsOf(clusterId: string, generations: readonly Generation[]): Map<string, SharedData> {
  const line = new Map<string, SharedData>();
  const seen = new Set<string>();
  let shared: SharedData = { upTo: Infinity, isGuess: false };
  for (let current: string | undefined = clusterId; current !== undefined && !seen.has(current);) {
    seen.add(current);
    const made: Generation | undefined = generations.find((each) => each.clusterId === current);
    const next = made && sourceOf(made, shared);
    if (next?.isPassedOver !== true) line.set(current, shared);
    shared = next?.shared ?? shared;
    current = next?.clusterId;
  }
  return line;
}

/**
 * Returns where the data of a restore came from. Without a record, that is the parent cluster. But a snapshot below the first
 * revision of a cluster is from an earlier one.
 */
function sourceOf(
  {
    source,
    sourceOrigin: origin,
    parentClusterId,
    restoredRevision,
    revisionBump = 0,
    snapshotId,
  }: Generation,
  shared: SharedData,
): { readonly clusterId: string | undefined; readonly shared: SharedData; readonly isPassedOver: boolean } {
  if (revisionBump > 0 && shared.upTo < restoredRevision + revisionBump)
    return { clusterId: parentClusterId, shared, isPassedOver: true };
  const isImported = source === 'unknown';
  return {
    clusterId: isImported ? parentClusterId : (source ?? parentClusterId),
    shared: {
      origin,
      snapshotId,
      upTo: Math.min(shared.upTo, restoredRevision),
      isGuess: shared.isGuess || isImported,
    },
    isPassedOver: false,
  };
}

/** Returns a cluster and all clusters that it replaced. */
function replacedBy(clusterId: string, generations: readonly Generation[]): Set<string> {
  const line = new Set([clusterId]);
  for (const current of line) {
    const parent = generations.find((each) => each.clusterId === current)?.parentClusterId;
    if (parent !== undefined) line.add(parent);
  }
  return line;
}

/**
 * Whether the cluster descends from one of `line`, and one of the restores in between was undone.
 */
function wasUndone(
  clusterId: string,
  line: ReadonlySet<string>,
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
