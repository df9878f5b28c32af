import type { Piece } from '../../backup/pieces/log-source.ts';
import type { Reach } from '../../backup/points/choose-point.ts';
import type { PointBase } from '../../backup/points/point-bases.ts';
import { disputeOfMember } from '../../formats/snapshot/member-dispute.ts';
import { isPointSnapshot } from '../../formats/snapshot/point-snapshot.ts';
import { contradictionOf, isConfirmed } from '../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { isNamedCorrupt, type MemberLog } from '../../health/assessment/members/member-logs.ts';
import { isInOtherHistory } from './choose-source.ts';
import type { ChosenSurvey } from './within-history.ts';

// Decides whether a plain restore begins with the database of a member. Pure.

/** Returns the member with the newest log in the history of a base, unless the cluster has quorum. */
export function findSurvivor(survey: ChosenSurvey, base: SnapshotManifest): MemberLog | undefined {
  const { quorum, newest } = survey.hosts.assessment;
  const log = newest?.logEnd;
  if (log === undefined || log.clusterId !== base.clusterId || ('value' in quorum && quorum.value))
    return undefined;
  return isInOtherHistory(survey, log, base) ? undefined : log;
}

/** Returns what the hosts know against the database of a member, as a clause. */
export function doubtOfSurvivor({ hosts: { assessment } }: ChosenSurvey, log: MemberLog): string | undefined {
  const { hosts } = assessment;
  const dispute = disputeOfMember(hosts, log);
  if (dispute !== undefined) return `its member is disputed: ${dispute.found}`;
  if (isNamedCorrupt(hosts, log.memberId)) return 'the alarm CORRUPT names its member';
  const host = hosts.find(({ agent }) => agent === log.agent);
  if (host?.followsLog !== true) return 'its agent does not follow the log';
  const last = host.snapshots.find(
    (each) => each.clusterId === log.clusterId && each.memberId === log.memberId && !isPointSnapshot(each),
  );
  const contradiction = last && contradictionOf(last);
  return contradiction && `other members contradict its last snapshot: ${contradiction}`;
}

/**
 * Returns where the proof can begin, the preferred base first. A snapshot that no other member
 * confirmed can have the same wrong value as the survivor.
 */
export function basesForProof({ base, route }: Reach<Piece>): [PointBase, ...PointBase[]] {
  const confirmed = route?.bases.findLast(({ manifest }) => isConfirmed(manifest));
  const isEnough = confirmed === undefined || (isConfirmed(base.manifest) && base.index >= confirmed.index);
  return isEnough ? [base] : [confirmed, base];
}
