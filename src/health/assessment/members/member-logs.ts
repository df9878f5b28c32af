import type { SnapshotPosition } from '../../../backup/histories/ancestry.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import { committedRevisionOf } from '../../../formats/snapshot/committed-revision.ts';
import { isPointSnapshot } from '../../../formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { quorumOfMember } from './member-quorum.ts';

type Data = NonNullable<HostFacts['data']>;
/** The data of a member, with the agent that read it. */
export type MemberLog = Data & { readonly agent: string };
export type SnapshotSeen = SnapshotPosition &
  Partial<Pick<SnapshotManifest, 'memberId' | 'verifications'>> & { readonly grade?: string };
type Position = Pick<MemberLog, 'lastTerm' | 'lastIndex'>;

/**
 * Sorts logs as raft does in an election: the highest term and index first. The first one contains every committed entry
 * that any of them contains. Others can have more entries that were never committed. Of equal logs, that of a
 * member with the alarm CORRUPT is last.
 */
export function rankLogs(logs: readonly MemberLog[]): MemberLog[] {
  return logs.toSorted(
    (a, b) => Number(isAhead(b, a)) - Number(isAhead(a, b)) || Number(isCorrupt(a)) - Number(isCorrupt(b)),
  );
}

export function isCorrupt({ alarms = [], memberId }: Data): boolean {
  return alarms.some((one) => one.alarm === 'CORRUPT' && one.memberId === memberId);
}

function isAhead(a: Position, b: Position): boolean {
  return a.lastTerm === b.lastTerm ? a.lastIndex > b.lastIndex : a.lastTerm > b.lastTerm;
}

/** Whether etcd created this data at a start on an empty disk, and never had a leader. The first election begins term 2. */
export function isBlank({ lastTerm, revisionAtMost }: Data): boolean {
  return lastTerm <= 1 && revisionAtMost <= 1;
}

/**
 * Returns the logs that do not have the history of their cluster. etcd derives its IDs from token and URLs, so a wiped
 * member starts with its old IDs and a new log. The log with the most committed writes has the real history.
 *
 * @param snapshots - Of the same cluster. A member is never behind its own snapshot. It can be
 *   behind a point in time, which has the member ID of its base and the entries of any member.
 */
export function findWiped(logs: readonly MemberLog[], snapshots: readonly SnapshotSeen[]): MemberLog[] {
  const [real] = logs
    .filter(({ isNewLog }) => isNewLog !== true)
    .sort((a, b) => (b.committedRevision ?? 0) - (a.committedRevision ?? 0));
  const taken = snapshots.filter(({ verifications = [] }) => !isPointSnapshot({ verifications }));
  const wentBack = ({ memberId, revisionAtMost }: MemberLog): boolean =>
    taken.some(
      (snapshot) => snapshot.memberId === memberId && committedRevisionOf(snapshot) > revisionAtMost,
    );
  return logs.filter(
    (log) =>
      isBlank(log) ||
      log.isNewLog === true ||
      wentBack(log) ||
      isSpareCopy(log, logs) ||
      (real !== undefined && beganAgain(log, real)),
  );
}

/**
 * Whether a log is refilled, and a log that was never lost has its writes. Otherwise it is the best
 * that is left.
 */
function isSpareCopy(log: Data, others: readonly Data[]): boolean {
  const revision = log.committedRevision ?? log.revision;
  return (
    log.isRefilled === true &&
    others.some((other) => isIntact(other, log) && other.revisionAtMost >= revision)
  );
}

function isIntact(log: Data, { clusterId }: Data): boolean {
  return (
    log.clusterId === clusterId &&
    !isBlank(log) &&
    ![log.isRefilled, log.isNewLog, log.isFoundedAlone].includes(true)
  );
}

/**
 * Whether an agent may stop its refilled member without the operator: a member that was never wiped
 * has its data.
 */
export function mayFenceRefilled(
  agent: string,
  hosts: readonly Pick<HostFacts, 'agent' | 'data' | 'etcd'>[],
): boolean {
  const own = hosts.find((host) => host.agent === agent)?.data;
  if (own?.isRefilled !== true) return false;
  // While clients write, two hosts never report the same revision.
  return hosts.some(
    ({ data, etcd }) =>
      data !== undefined &&
      isIntact(data, own) &&
      (quorumOfMember(etcd) === 'yes' || isSpareCopy(own, [data])),
  );
}

function beganAgain(log: MemberLog, real: MemberLog): boolean {
  if (log.origin !== undefined && real.origin !== undefined) return log.origin !== real.origin;
  return log.lastTerm > real.lastTerm && log.revisionAtMost < (real.committedRevision ?? 0);
}

/** Whether two logs are from different foundings of a cluster with the same IDs, and the first has writes of its own. */
export function isRival(log: Data | undefined, other: Data | undefined): boolean {
  if (log?.origin === undefined || other?.origin === undefined) return false;
  return log.origin !== other.origin && hasWrites(log);
}

export function hasWrites({ revisionAtMost, auth, authIndex }: Data): boolean {
  return revisionAtMost > 1 || authIndex !== undefined || (auth !== undefined && auth.users + auth.roles > 0);
}

/**
 * Whether a log ends before the oldest segment of the newest one. Its member has lagged for long, or was wiped: nothing
 * shows which.
 */
export function isUnconnected({ origin, lastIndex }: Data, newest: Data): boolean {
  return origin !== undefined && newest.origin === undefined && lastIndex < (newest.firstIndex ?? 0);
}

/** Whether the alarm CORRUPT in the data of any host names this member. Its damage is older than the alarm. */
export function isNamedCorrupt(
  hosts: readonly Pick<HostFacts, 'data'>[],
  memberId: string | undefined,
): boolean {
  return hosts.some(
    ({ data }) => data !== undefined && memberId !== undefined && isCorrupt({ ...data, memberId }),
  );
}
