import { committedRevisionOf } from '../../../formats/snapshot/committed-revision.ts';
import { isDisputed } from '../../../formats/snapshot/snapshot-dispute.ts';
import type { LogEnd, SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { compareGrade, isVerified } from '../verify/grade.ts';
import { isInFuture } from './dates.ts';
import { laterStatesFirst } from './state-beside-keys.ts';

/**
 * The relation of a snapshot to the cluster that is restored: from the cluster's own restore
 * history, from a generation that the operator discarded, from another cluster, or unknown because
 * the manifest has no cluster ID. `ended`: it has the cluster's ID, but is from an `EndedHistory`.
 */
export type Lineage = 'own' | 'ended' | 'discarded' | 'foreign' | 'unknown';

const LINEAGE_ORDER = { own: 0, unknown: 1, ended: 2, discarded: 3, foreign: 4 } as const satisfies Record<
  Lineage,
  number
>;

/**
 * Sorts candidates for a restore, best first: by lineage, then undisputed before disputed, verified
 * before unverified, then by revision, by the state beside the keys, by grade and time. Leaves out candidates with the grade `failed`.
 *
 * Lineage comes first so that discarded data is never restored automatically, however high its
 * revision is. The order is the same on every host.
 */
export function rankCandidates<T extends { readonly manifest: SnapshotManifest }>(
  candidates: readonly T[],
  lineage: (manifest: SnapshotManifest) => Lineage,
): T[] {
  const sorted = candidates
    .filter(({ manifest }) => manifest.grade !== 'failed')
    .map((candidate) => ({
      candidate,
      manifest: candidate.manifest,
      order: LINEAGE_ORDER[lineage(candidate.manifest)],
    }))
    .sort((a, b) => a.order - b.order || compareManifests(a.manifest, b.manifest));
  return laterStatesFirst(sorted, ({ order, manifest }) => [
    order,
    isDisputed(manifest),
    isVerified(manifest),
  ]).map(({ candidate }) => candidate);
}

function compareManifests(a: SnapshotManifest, b: SnapshotManifest): number {
  return (
    Number(isDisputed(a)) - Number(isDisputed(b)) ||
    Number(isVerified(b)) - Number(isVerified(a)) ||
    compareData(a, b) ||
    compareGrade(a.grade, b.grade) ||
    compareTimes(a, b)
  );
}

/**
 * Sorts the newest data first. Writes at the end of a dead member's log count only between snapshots with the same committed
 * revision: a later leader can have replaced them.
 */
function compareData(a: SnapshotManifest, b: SnapshotManifest): number {
  return (
    committedRevisionOf(b) - committedRevisionOf(a) ||
    endOf(b).term - endOf(a).term ||
    b.revision - a.revision ||
    endOf(b).index - endOf(a).index
  );
}

function endOf({ logEnd }: SnapshotManifest): Pick<LogEnd, 'term' | 'index'> {
  return logEnd ?? { term: 0, index: 0 };
}

export interface SnapshotOrder {
  readonly lineage: (manifest: SnapshotManifest) => Lineage;
  /** The time on this host. Without it, the order is the same on every host. */
  readonly nowMs?: number;
}

/**
 * Sorts the snapshots of one host, newest data first: by lineage, then by revision. The clock of the
 * host may have been wrong, so the time decides only between snapshots of the same revision and state. There,
 * snapshots from other hosts and dates in the future come last.
 */
export function newestFirst(
  manifests: readonly SnapshotManifest[],
  { lineage, nowMs = Infinity }: SnapshotOrder,
): SnapshotManifest[] {
  const sorted = manifests
    .map((manifest) => ({ manifest, order: LINEAGE_ORDER[lineage(manifest)] }))
    .sort(
      (a, b) =>
        a.order - b.order ||
        compareData(a.manifest, b.manifest) ||
        Number(isReceived(a.manifest)) - Number(isReceived(b.manifest)) ||
        Number(isInFuture(a.manifest, nowMs)) - Number(isInFuture(b.manifest, nowMs)) ||
        compareTimes(a.manifest, b.manifest),
    );
  return laterStatesFirst(sorted, ({ order }) => order).map(({ manifest }) => manifest);
}

/** Whether another host sent the snapshot. All its properties are then the claims of that host. */
export function isReceived({ receivedFrom }: SnapshotManifest): boolean {
  return receivedFrom !== undefined;
}

/** Sorts the latest time first. The ID makes the order the same on every host. */
function compareTimes(a: SnapshotManifest, b: SnapshotManifest): number {
  const byTime = Date.parse(b.takenAt) - Date.parse(a.takenAt);
  if (byTime !== 0) return byTime;
  return a.id < b.id ? 1 : a.id > b.id ? -1 : 0;
}
