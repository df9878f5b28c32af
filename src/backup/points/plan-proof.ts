import { compareHistories } from '../../formats/cluster/history.ts';
import type { PieceSummary } from '../../formats/log/log-piece.ts';
import { isPointSnapshot } from '../../formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { logStartOf } from '../catalog/ranking/base-index.ts';
import { canBeLatest } from '../catalog/verify/grade.ts';
import { MAX_LOOK_DISTANCE_MS, stretchesOf, type Stretch } from '../pieces/coverage.ts';

// Chooses the snapshot and the pieces from which a replay must reach a tested snapshot. Pure.

export interface ProofPlan<P extends PieceSummary> {
  readonly base: SnapshotManifest;
  readonly stretch: Stretch<P>;
}

/** Returns the base and the pieces for a proof, or a clause that says why there is none. */
export function planProof<P extends PieceSummary>(
  tested: SnapshotManifest,
  snapshots: readonly SnapshotManifest[],
  pieces: readonly P[],
): ProofPlan<P> | string {
  if (!isInLog(tested))
    return 'the log is compared only with a snapshot of a running member, not with a point or an import';
  const chain = chainAt(tested, pieces);
  const index = indexOf(tested);
  const stretch = stretchesOf(chain).find(
    ({ firstIndex, lastIndex }) => firstIndex <= index && index <= lastIndex,
  );
  if (stretch === undefined) return 'this host has no log that leads to the snapshot';
  // The base must not be older than the chain, or it can be of an earlier cluster with this ID.
  const beginMs = Math.min(...chain.map(beginOf)) - MAX_LOOK_DISTANCE_MS;
  const [base] = snapshots
    .filter(
      (one) =>
        isInLog(one) && one.clusterId === tested.clusterId && compareHistories(one, tested) !== 'other',
    )
    .filter((one) => indexOf(one) >= stretch.firstIndex - 1 && indexOf(one) < index)
    .filter((one) => timeOf(one) >= beginMs && timeOf(one) <= timeOf(tested))
    .sort((a, b) => indexOf(b) - indexOf(a));
  return base === undefined
    ? 'the log is not complete from any earlier snapshot up to this one'
    : { base, stretch };
}

/** Returns the chain of a snapshot: the last one of its cluster ID that began before it. */
function chainAt<P extends PieceSummary>(tested: SnapshotManifest, pieces: readonly P[]): P[] {
  const [last] = pieces
    .filter((piece) => compareHistories(piece, tested) !== 'other')
    .filter(
      (piece) =>
        piece.clusterId === tested.clusterId && beginOf(piece) <= timeOf(tested) + MAX_LOOK_DISTANCE_MS,
    )
    .sort((a, b) => beginOf(b) - beginOf(a));
  return last === undefined ? [] : pieces.filter((piece) => compareHistories(piece, last) !== 'other');
}

function isInLog(manifest: SnapshotManifest): boolean {
  return canBeLatest(manifest) && !isPointSnapshot(manifest) && manifest.logEnd === undefined;
}

function beginOf({ afterMs, firstMs }: PieceSummary): number {
  return afterMs ?? firstMs ?? Infinity;
}

export function indexOf(manifest: SnapshotManifest): number {
  return logStartOf(manifest).afterIndex;
}

export function timeOf({ takenAt }: SnapshotManifest): number {
  return Date.parse(takenAt);
}
