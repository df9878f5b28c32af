import { committedRevisionOf } from '../../formats/committed-revision.ts';
import type { HostFacts } from '../../formats/host-facts.ts';
import type { SnapshotPosition } from '../history/ancestry.ts';

/** The data of a member, with the agent that read it. */
export type MemberLog = NonNullable<HostFacts['data']> & { readonly agent: string };
export type SnapshotSeen = SnapshotPosition & { readonly memberId?: string; readonly grade?: string };
type Position = Pick<MemberLog, 'lastTerm' | 'lastIndex'>;

/**
 * Sorts logs as raft does in an election: the highest term and index first. The first one contains every committed entry
 * that any of them contains. Others can have more entries that were never committed. Of equal logs, that of a
 * member with the alarm CORRUPT is last.
 */
export function newestFirst(logs: readonly MemberLog[]): MemberLog[] {
  return logs.toSorted(
    (a, b) => Number(isAhead(b, a)) - Number(isAhead(a, b)) || Number(isCorrupt(a)) - Number(isCorrupt(b)),
  );
}

export function isCorrupt({ alarms = [], memberId }: NonNullable<HostFacts['data']>): boolean {
  return alarms.some((one) => one.alarm === 'CORRUPT' && one.memberId === memberId);
}

function isAhead(a: Position, b: Position): boolean {
  return a.lastTerm === b.lastTerm ? a.lastIndex > b.lastIndex : a.lastTerm > b.lastTerm;
}

/** Whether etcd created this data at a start on an empty disk, and never had a leader. The first election begins term 2. */
export function isBlank({ lastTerm, revisionAtMost }: NonNullable<HostFacts['data']>): boolean {
  return lastTerm <= 1 && revisionAtMost <= 1;
}

/**
 * Returns the logs that do not have the history of their cluster. etcd derives its IDs from token and URLs, so a wiped
 * member starts with its old IDs and a new log. The log with the most committed writes has the real history.
 *
 * @param snapshots - Of the same cluster. A member is never behind its own snapshot.
 */
export function findWiped(logs: readonly MemberLog[], snapshots: readonly SnapshotSeen[]): MemberLog[] {
  const [real] = logs.toSorted((a, b) => (b.committedRevision ?? 0) - (a.committedRevision ?? 0));
  const wentBack = ({ memberId, revisionAtMost }: MemberLog): boolean =>
    snapshots.some(
      (snapshot) => snapshot.memberId === memberId && committedRevisionOf(snapshot) > revisionAtMost,
    );
  return logs.filter((log) => isBlank(log) || wentBack(log) || (real !== undefined && beganAgain(log, real)));
}

function beganAgain(log: MemberLog, real: MemberLog): boolean {
  if (log.origin !== undefined && real.origin !== undefined) return log.origin !== real.origin;
  // The whole log is older than the oldest segment of the real one, so nothing shows that they belong together.
  if (log.origin !== undefined && log.lastIndex < (real.firstIndex ?? 0)) return true;
  return log.lastTerm > real.lastTerm && log.revisionAtMost < (real.committedRevision ?? 0);
}
