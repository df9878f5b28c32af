import type { SnapshotPosition } from '../../../backup/histories/ancestry.ts';
import type { AuthState } from '../../../formats/cluster/auth-state.ts';
import type { HostEvidence } from '../members/evidence.ts';
import { hasLogEnd, isLogReplaced } from './assess-loss.ts';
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
export function findLostAuth(compared: Compared): string | undefined {
  const { snapshot, clusterId, newest, hosts } = compared;
  const restored = pointOf(snapshot, hosts);
  const present = presentPoint(clusterId, newest, hosts);
  const index = indexInLog(compared, restored);
  if (present === undefined || present.index < index) return undefined;
  const isInLog = (newest?.logEnd?.authIndex ?? -1) > index;
  const ofLog = isInLog ? 'changes of users, roles or authentication at the end of the log' : undefined;
  return describeDifference(restored, present, 'the snapshot') ?? ofLog ?? describeUnread(restored, present);
}

function describeUnread(restored: AuthPoint, { auth }: AuthPoint): string | undefined {
  const hasUsers = auth !== undefined && auth.users + auth.roles > 0;
  return hasUsers && restored.auth === undefined
    ? 'any changes of users or roles: those of the snapshot were not read'
    : undefined;
}

/** Returns how much of the newest log a snapshot has: -1 if it is from another log, and `Infinity` for all of it. */
function indexInLog({ snapshot, clusterId, newest }: Compared, { index }: AuthPoint): number {
  if (snapshot.clusterId !== clusterId) return -1;
  if (newest === undefined) return index;
  if (isLogReplaced(snapshot, clusterId, newest)) return -1;
  return hasLogEnd(snapshot, newest) ? Infinity : index;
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
  const ofSwitch = describeSwitch(restored, present, source);
  const [before, now] = [restored.auth, present.auth];
  if (before === undefined || now === undefined || before.digest === now.digest) return ofSwitch;
  // `auth enable` alone changes the digest, but not the auth revision.
  if (ofSwitch !== undefined && before.revision === now.revision) return ofSwitch;
  const ofUsers = `changes of users, roles or passwords (users: ${now.users} now, ${before.users} in ${source}; roles: ${now.roles} now, ${before.roles} in ${source})`;
  return ofSwitch === undefined ? ofUsers : `${ofSwitch}, and ${ofUsers}`;
}

function describeSwitch(restored: Side, present: Side, source: string): string | undefined {
  if (present.isEnabled === true && restored.isEnabled === false)
    return `\`auth enable\` (authentication is off in ${source}, so every client can then read and write all keys)`;
  const isTurnedOff = present.isEnabled === false && restored.isEnabled === true;
  return isTurnedOff ? `\`auth disable\` (authentication is on in ${source})` : undefined;
}
