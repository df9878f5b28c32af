import { MAX_CLOCK_DIFFERENCE_MS } from '../../base/age.ts';
import type { PieceSummary } from '../../formats/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { baseIndexOf } from '../catalog/base-index.ts';
import { undatedKind } from '../catalog/dates.ts';
import { basesOf, namesChain, stretchesOf, type Base, type Stretch } from '../pieces/coverage.ts';
import { highestRevisionOf, type Chain } from './log-chains.ts';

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

/** Returns the stretches with their bases, chain by chain, and in a chain the oldest first. */
export function routesOf<P extends PieceSummary>(
  chains: readonly Chain<P>[],
  snapshots: readonly SnapshotManifest[],
): Route<P>[] {
  const all = snapshots.flatMap((manifest) => baseOf(manifest) ?? []);
  return chains.flatMap((chain) => {
    const { clusterId } = chain;
    const rivals = chains.filter((other) => other !== chain && other.clusterId === clusterId);
    const own = all.filter((base) => base.manifest.clusterId === clusterId && belongsTo(base, chain, rivals));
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

/** Whether a base is from a chain, by its origin. Without one, by its time and its revision. */
function belongsTo(base: PointBase, chain: Chain, rivals: readonly Chain[]): boolean {
  const isNamed = namesChain(base, chain.pieces);
  if (isNamed !== undefined) return isNamed;
  const wasLive = (each: Chain): boolean =>
    firstTimeOf(each) <= base.takenAtMs && Date.parse(base.manifest.takenAt) <= (lastTimeOf(each) ?? 0);
  if (!wasLive(chain) && rivals.some(wasLive)) return false;
  return !chain.pieces.some((piece) => contradicts(piece, base));
}

function contradicts(piece: PieceSummary, { manifest, index, takenAtMs }: PointBase): boolean {
  const { firstIndex, lastIndex, afterMs = 0, revisionAtMost } = piece;
  if (firstIndex <= index && afterMs > takenAtMs + MAX_CLOCK_DIFFERENCE_MS) return true;
  if (revisionAtMost === undefined || lastIndex < index) return false;
  if (revisionAtMost < manifest.revision) return true;
  return lastIndex > index && revisionAtMost > manifest.revision && endedBefore(piece, manifest);
}

function endedBefore({ lastMs = Infinity }: PieceSummary, manifest: SnapshotManifest): boolean {
  return (
    undatedKind(manifest) === undefined && lastMs + MAX_CLOCK_DIFFERENCE_MS < Date.parse(manifest.takenAt)
  );
}
