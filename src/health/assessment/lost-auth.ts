import type { AuthState } from '../../formats/auth-state.ts';
import type { SnapshotPosition } from '../history/ancestry.ts';
import { hasLog, isLogReplaced } from './assess-loss.ts';
import type { HostEvidence } from './evidence.ts';
import type { NewestData } from './newest-data.ts';

type Evidence = Pick<HostEvidence, 'snapshots' | 'snapshotAuth'>;

interface Compared {
  readonly snapshot: SnapshotPosition;
  readonly clusterId: string | undefined;
  readonly newest: NewestData | undefined;
  readonly hosts: readonly Evidence[];
}

/** Users, roles and authentication at one point of a cluster. */
interface AuthPoint {
  readonly auth: AuthState | undefined;
  readonly isEnabled: boolean | undefined;
  /** The last raft index that it contains. */
  readonly index: number;
}

/**
 * Describes which changes of users, roles and authentication a restore loses. They raise no revision, so the lost
 * revisions do not show them. Returns `undefined` if none is known.
 */
export function findLostAuth({ snapshot, clusterId, newest, hosts }: Compared): string | undefined {
  // Indexes can be compared only within one log.
  const isReplaced = newest !== undefined && isLogReplaced(snapshot, clusterId, newest);
  const isOwn = snapshot.clusterId === clusterId && !isReplaced;
  if (isOwn && newest !== undefined && hasLog(snapshot, newest)) return undefined;
  const restored = pointOf(snapshot, hosts);
  const present = presentPoint(clusterId, newest, hosts);
  // The member is behind the snapshot.
  if (present === undefined || (isOwn && present.index < restored.index)) return undefined;
  const difference = describeDifference(restored, present, 'the snapshot');
  if (difference !== undefined) return difference;
  const authIndex = newest?.logEnd?.authIndex;
  const isInLog = authIndex !== undefined && (!isOwn || authIndex > restored.index);
  return isInLog ? 'changes of users, roles or authentication at the end of the log' : undefined;
}

function pointOf({ id, authEnabled }: SnapshotPosition, hosts: readonly Evidence[]): AuthPoint {
  const manifest = hosts.flatMap(({ snapshots }) => snapshots).find((one) => one.id === id);
  const auth = hosts.flatMap(({ snapshotAuth = [] }) => snapshotAuth).find((one) => one.id === id)?.auth;
  // The database of a copy with its log was written by a temporary etcd, which has other indexes.
  const index = manifest?.logEnd?.index ?? manifest?.consistentIndex ?? 0;
  return { auth, isEnabled: auth?.enabled ?? authEnabled, index };
}

/** Returns the newest point in any log or snapshot of the cluster. */
function presentPoint(
  clusterId: string | undefined,
  newest: NewestData | undefined,
  hosts: readonly Evidence[],
): AuthPoint | undefined {
  const log = newest?.logEnd;
  const ofLog =
    log?.auth === undefined ? [] : [{ auth: log.auth, isEnabled: log.auth.enabled, index: log.lastIndex }];
  const ofSnapshots = hosts
    .flatMap(({ snapshots }) => snapshots)
    .filter(
      (manifest) =>
        clusterId !== undefined && manifest.clusterId === clusterId && manifest.grade !== 'failed',
    )
    .filter((manifest) => newest === undefined || !isLogReplaced(manifest, clusterId, newest))
    .map((manifest) => pointOf(manifest, hosts));
  return [...ofLog, ...ofSnapshots].sort((a, b) => b.index - a.index)[0];
}

/** Like `findLostAuth`, for a return to the data that a restore set aside. */
export function findUndoneAuth(
  old: AuthState | undefined,
  newest: NewestData | undefined,
): string | undefined {
  const now = newest?.logEnd?.auth;
  const restored = { auth: old, isEnabled: old?.enabled };
  return describeDifference(restored, { auth: now, isEnabled: now?.enabled }, 'the old data');
}

type Side = Omit<AuthPoint, 'index'>;

function describeDifference(restored: Side, present: Side, source: string): string | undefined {
  if (present.isEnabled === true && restored.isEnabled === false)
    return `authentication: it is off in ${source}, so every client can then read and write all keys`;
  if (present.isEnabled === false && restored.isEnabled === true)
    return `access without a login: authentication is on in ${source}`;
  const [before, now] = [restored.auth, present.auth];
  if (before === undefined || now === undefined || before.digest === now.digest) return undefined;
  return `changes of users, roles or passwords (users: ${now.users} now, ${before.users} in ${source}; roles: ${now.roles} now, ${before.roles} in ${source})`;
}
