import { AgentError } from '../../../base/errors/agent-error.ts';
import { doubtFromDispute, type KnowsDisputes } from '../../../formats/snapshot/member-dispute.ts';
import { isPointSnapshot } from '../../../formats/snapshot/point-snapshot.ts';
import { disputeOf } from '../../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { canBeLatest, isVerified } from '../verify/grade.ts';

export type Alarms = readonly SnapshotManifest['alarms'][number][];

/** Returns why a snapshot can have wrong keys, as a clause. */
export type DoubtOf = (manifest: SnapshotManifest) => string | undefined;

export function namedCorruptText({ memberId = '' }: SnapshotManifest): string {
  return `the alarm CORRUPT has named its member ${memberId} since`;
}

/**
 * Doubts the snapshots of a disputed member, and of a member that the alarm CORRUPT names. The
 * damage is older than the alarm, so earlier snapshots count too.
 *
 * @param ofMembers - The present alarms. Default: those in the newest snapshot of each cluster.
 */
export function corruptionTest(
  snapshots: readonly SnapshotManifest[],
  ofMembers: Alarms | undefined,
  host: KnowsDisputes = {},
): DoubtOf {
  const byTime = snapshots
    .filter((each) => !isPointSnapshot(each))
    .sort((a, b) => a.takenAt.localeCompare(b.takenAt));
  const newest = new Map(byTime.map(({ clusterId, alarms }) => [clusterId, alarms]));
  return (manifest) =>
    (ofMembers ?? newest.get(manifest.clusterId) ?? []).some(
      (each) => each.alarm === 'CORRUPT' && each.memberId === manifest.memberId,
    )
      ? namedCorruptText(manifest)
      : doubtFromDispute([host], manifest);
}

/**
 * Returns the snapshot that `latest` means among those of one history.
 *
 * @param place - Where the snapshots are, for the error: `on this host`.
 * @throws {AgentError} `SNAPSHOT_UNKNOWN`
 */
export function findLatest(
  newestFirst: readonly SnapshotManifest[],
  place: string,
  doubtOf: DoubtOf = () => undefined,
): SnapshotManifest {
  const latest = newestFirst.find((each) => canBeLatest(each) && doubtOf(each) === undefined);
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
      : `${onlyDisputed(disputed, `verified snapshots ${place}`, disputeOf(disputed) ?? doubtOf(disputed))}. To use it anyway, repeat the command with ${disputed.id} as the snapshot`,
  );
}

/** Says why `latest` finds nothing. `what`: for example `verified copies`. */
export function onlyDisputed(newest: SnapshotManifest, what: string, dispute = disputeOf(newest)): string {
  return `all ${what} are disputed. The newest is ${newest.id}: ${dispute ?? ''}`;
}
