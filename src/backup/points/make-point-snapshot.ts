import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import type { ReplayRun, ReplayTarget } from '../../host/temporary-etcd/replay-types.ts';
import type { OnPointProgress, PointContext } from './point-context.ts';

export type PointToMake = {
  /** A verified snapshot in the catalog of this host. */
  readonly base: SnapshotManifest;
  /** The time of the point. Default: that of the mark after the last entry, or else that of the base. */
  readonly atMs?: number | undefined;
  readonly onProgress?: OnPointProgress | undefined;
} & (
  | { readonly runs: AsyncIterable<ReplayRun>; readonly target: ReplayTarget }
  /** A revision inside the base. Users and leases are those of the base. */
  | { readonly cutAt: number }
);

export function makePointSnapshot(
  _context: PointContext,
  _point: PointToMake,
  _signal: AbortSignal,
): Promise<SnapshotManifest> {
  return Promise.reject(new Error('points in time are not available yet'));
}
