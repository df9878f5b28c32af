import { AgentError } from '../../base/agent-error.ts';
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
  const disputed = newestFirst.find(isVerified);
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
