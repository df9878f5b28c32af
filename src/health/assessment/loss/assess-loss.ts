import { snapshotRelation, type SnapshotPosition } from '../../../backup/histories/ancestry.ts';
import type { Generation } from '../../../formats/cluster/generation.ts';
import { committedRevisionOf } from '../../../formats/snapshot/committed-revision.ts';
import { revisionsRaisedSince } from '../../history/raised-revisions.ts';
import type { Answer } from '../members/evidence.ts';
import type { NewestData } from './newest-data.ts';

/** The number of revisions that a restore from a snapshot discards. */
export interface Loss {
  /** Committed revisions that were found in other data. Missing if the snapshot cannot be compared with it. */
  readonly known?: number;
  /** The highest possible loss, or why it is unknown. */
  readonly atMost: Answer<number>;
  /** Whether the newest log has or can have writes that the snapshot lacks. A copy of that member saves them. */
  readonly isInLog?: boolean;
  /** See `findLostAuth`. */
  readonly auth?: string;
}

interface Lost {
  readonly snapshot: SnapshotPosition;
  readonly clusterId: string | undefined;
  readonly newest: NewestData | undefined;
  readonly generations: readonly Generation[];
}

/** Computes the loss from the newest data that any host has, not only from the members that answer. */
export function assessLoss({ snapshot, clusterId, newest, generations }: Lost): Loss {
  const relation = snapshotRelation(snapshot, clusterId, generations);
  if (relation === 'discarded')
    return { atMost: { unknown: 'the snapshot has writes that an earlier restore discarded' } };
  if (relation === 'foreign')
    return { atMost: { unknown: 'the snapshot is not from the history of this cluster' } };
  if (newest === undefined) return { atMost: { unknown: 'no host has data of this cluster' } };
  const loss = countLoss({ snapshot, clusterId, newest, generations });
  const unknown = 'it is unknown whether the snapshot is from the history of this cluster';
  return relation === 'unknown' ? { ...loss, atMost: { unknown } } : loss;
}

function countLoss({
  snapshot,
  clusterId,
  newest,
  generations,
}: Lost & { readonly newest: NewestData }): Loss {
  // Earlier restores skipped these revisions. They contain no writes.
  const raised = revisionsRaisedSince(snapshot, clusterId, generations);
  const lostSince = (from: number, to: number): number => Math.max(0, to - from - raised);
  const { atMost } = newest;
  const isReplaced = isLogReplaced(snapshot, clusterId, newest);
  const common = isReplaced ? committedRevisionOf(snapshot) : snapshot.revision;
  const known = lostSince(snapshot.revision, newest.atLeast);
  const hasAll = !isReplaced && known === 0 && hasLogEnd(snapshot, newest);
  const isInLog = isReplaced || (!hasAll && lostSince(common, highestInLog(newest)) > 0);
  if ('unknown' in atMost) return { known, isInLog, atMost };
  return { known, isInLog, atMost: { ...atMost, value: hasAll ? 0 : lostSince(common, atMost.value) } };
}

function highestInLog({ revision, logEnd, atMost }: NewestData): number {
  return 'value' in atMost ? atMost.value : Math.max(revision, logEnd?.revisionAtMost ?? 0);
}

/**
 * Whether the snapshot has the end of a member's log that a later leader can have replaced. With the same last term, one
 * log is the beginning of the other.
 */
export function isLogReplaced(
  { clusterId, logEnd }: SnapshotPosition,
  current: string | undefined,
  { logEnd: newest }: NewestData,
): boolean {
  if (logEnd === undefined) return false;
  return clusterId !== current || newest === undefined || logEnd.term < newest.lastTerm;
}

/** Whether a snapshot has all entries of the newest log. Its exact revision is known only after etcd has applied them. */
export function hasLogEnd({ logEnd }: SnapshotPosition, { logEnd: newest }: NewestData): boolean {
  if (logEnd === undefined || newest === undefined) return false;
  return logEnd.term > newest.lastTerm || logEnd.index >= newest.lastIndex;
}
