import type { PieceSummary } from '../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { baseIndexOf } from '../catalog/ranking/base-index.ts';
import { canContinue, highestRevisionOf, type Chain } from '../histories/group-files.ts';
import { basesOf, stretchesOf, type Base, type Stretch } from '../pieces/coverage.ts';

// Finds the snapshots from which each stretch of the log can be replayed. Pure.

export interface PointBase extends Base {
  readonly manifest: SnapshotManifest;
}

/** Entries without a gap, and the snapshots from which a replay reaches their end. */
export interface Route<P extends PieceSummary = PieceSummary> extends Stretch<P> {
  readonly clusterId: string;
  /** The bases of the stretch, the oldest first. Can be empty. */
  readonly bases: readonly PointBase[];
  /** An upper bound of etcd's revision after the last entry of the stretch. */
  readonly revisionAtMost: number;
}

/** Returns a snapshot as a base, or `undefined` if it has no position in its cluster's log. */
export function baseOf(manifest: SnapshotManifest): PointBase | undefined {
  const { takenAt, durationMs = 0 } = manifest;
  const index = baseIndexOf(manifest);
  if (index === undefined) return undefined;
  // A base has the time at which the snapshot ended, as etcd chooses the content after the start.
  return {
    manifest,
    index,
    history: manifest.history,
    takenAtMs: Math.ceil(Date.parse(takenAt) + durationMs),
  };
}

/** Returns the stretches with their bases, chain by chain, and in a chain the oldest first. Only `snapshots` count as bases. */
export function routesOf<P extends PieceSummary>(
  chains: readonly Chain<P>[],
  snapshots: readonly SnapshotManifest[],
): Route<P>[] {
  const usable = new Set(snapshots);
  return chains.flatMap((chain) => {
    const { clusterId } = chain;
    if (clusterId === undefined) return [];
    const own = chain.snapshots
      .flatMap((manifest) => (usable.has(manifest) ? (baseOf(manifest) ?? []) : []))
      .filter((base) => canContinue(base, chain));
    return stretchesOf(chain.pieces).map((stretch) => {
      const bases = basesOf(stretch, own);
      return { ...stretch, clusterId, bases, revisionAtMost: revisionAtEnd(stretch, bases.at(-1)) };
    });
  });
}

/** Returns the last time at which the log was known to end within these pieces. */
export function lastTimeOf({ pieces }: Pick<Chain, 'pieces'>): number | undefined {
  return pieces.reduce((latest, { lastMs = 0 }) => Math.max(latest, lastMs), 0) || undefined;
}

export function firstTimeOf({ pieces }: Pick<Chain, 'pieces'>): number {
  return pieces.reduce((first, { firstMs = Infinity }) => Math.min(first, firstMs), Infinity);
}

/** Returns an upper bound of the revision at the end of a stretch. An entry adds at most 1. */
function revisionAtEnd({ pieces, lastIndex }: Stretch, base: PointBase | undefined): number {
  const ofBase = base === undefined ? Infinity : base.manifest.revision + lastIndex - base.index;
  const bound = pieces.reduce(
    (lowest, piece) => Math.min(lowest, (piece.revisionAtMost ?? Infinity) + lastIndex - piece.lastIndex),
    ofBase,
  );
  return Number.isFinite(bound) ? bound : highestRevisionOf({ pieces });
}
