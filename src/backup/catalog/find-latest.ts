import { AgentError } from '../../base/agent-error.ts';
import { isPointSnapshot } from '../../formats/point-snapshot.ts';
import { disputeOf } from '../../formats/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { canBeLatest, isVerified } from './grade.ts';

/**
 * Returns the snapshot that `latest` means.
 *
 * @param place - Where the snapshots are, for the error: `on this host`.
 * @throws {AgentError} `SNAPSHOT_UNKNOWN`
 */
export function findLatest(newestFirst: readonly SnapshotManifest[], place: string): SnapshotManifest {
  const latest = newestFirst.find(canBeLatest);
  if (latest !== undefined) return latest;
  const verified = newestFirst.filter(isVerified);
  const [point, disputed] = [verified[0], verified.find((manifest) => !isPointSnapshot(manifest))];
  if (point !== undefined && disputed === undefined)
    throw new AgentError(
      'SNAPSHOT_UNKNOWN',
      `all verified snapshots ${place} are points in time. Name one, such as ${point.id}`,
    );
  throw new AgentError(
    'SNAPSHOT_UNKNOWN',
    disputed === undefined
      ? `none of the ${newestFirst.length} snapshot(s) ${place} is verified`
      : `${onlyDisputed(disputed, `verified snapshots ${place}`)}. To use it anyway, repeat the command with ${disputed.id} as the snapshot`,
  );
}

/** Says why `latest` finds nothing. `what`: for example `verified copies`. */
export function onlyDisputed(newest: SnapshotManifest, what: string, dispute = disputeOf(newest)): string {
  return `all ${what} are disputed. The newest is ${newest.id}: ${dispute ?? ''}`;
}
