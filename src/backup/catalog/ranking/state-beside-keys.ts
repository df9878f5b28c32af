import type { AuthState } from '../../../formats/cluster/auth-state.ts';
import type { SnapshotManifest, SnapshotVerification } from '../../../formats/snapshot/snapshot-manifest.ts';
import type { DatabaseFacts } from '../verify/database-facts.ts';

// Users, roles, leases, alarms and compactions change without a new revision.

/** Begins the text of a verification, which earlier releases read too. Never change it. */
const AUTH_REVISION = 'users and roles read, auth revision ';

/**
 * Returns the verification that tells other hosts which users and roles a snapshot has. There is none
 * if the cluster never had any.
 */
export function authRecords(
  { revision }: AuthState,
  made: Omit<SnapshotVerification, 'by'>,
): SnapshotVerification[] {
  return revision > 1 ? [{ ...made, by: `${AUTH_REVISION}${revision}` }] : [];
}

/** Returns a text that is equal for databases with the same state, apart from keys, users and roles. */
export function describeFacts(facts: DatabaseFacts): string {
  const { authEnabled, leaseCount, compactRevision } = facts;
  const alarms = facts.alarms.map(({ memberId, alarm }) => `${memberId} ${alarm}`).sort();
  return JSON.stringify([authEnabled, leaseCount, compactRevision, alarms]);
}

/**
 * Returns a text that is equal for two snapshots of one cluster and revision, unless their manifests show
 * a difference. Logins make none.
 */
export function describeState(manifest: SnapshotManifest): string {
  const auth = manifest.verifications.find(({ by }) => by?.startsWith(AUTH_REVISION))?.by;
  return `${describeFacts(manifest)} ${auth ?? ''}`;
}

/**
 * Returns a number that is higher for a later state of one cluster. etcd 3.4 does not store the index
 * of `auth enable`, but it stores that of `auth disable`.
 */
function positionInLog({ consistentIndex = 0, authEnabled }: SnapshotManifest): number {
  return consistentIndex + (authEnabled === true ? 0.5 : 0);
}

/** Whether `a` has everything that `b` has. Both are of the same cluster. */
export function hasAllOf(a: SnapshotManifest, b: SnapshotManifest): boolean {
  if (a.revision !== b.revision) return a.revision > b.revision;
  return describeState(a) === describeState(b) || positionInLog(a) > positionInLog(b);
}

/**
 * Among the snapshots of one cluster and revision, moves those with a later state to the front. All
 * others keep their places, and those with the same state keep their order.
 *
 * @param classOf - Snapshots change places only within one class.
 */
export function laterStatesFirst<T extends { readonly manifest: SnapshotManifest }>(
  sorted: readonly T[],
  classOf: (item: T) => unknown,
): T[] {
  const groupOf = (item: T): string => {
    const { id, clusterId, revision, logEnd } = item.manifest;
    // A copy with the end of a log has the index of a temporary etcd.
    const isComparable = clusterId !== undefined && logEnd === undefined;
    return JSON.stringify([classOf(item), isComparable ? [clusterId, revision] : id]);
  };
  const groups = new Map<string, T[]>();
  for (const item of sorted) {
    const key = groupOf(item);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  // An idle cluster has thousands of copies in one group, and a busy one thousands of groups.
  for (const [key, group] of groups) if (group.length > 1) groups.set(key, sortByState(group).reverse());
  return sorted.map((item) => groups.get(groupOf(item))?.pop() ?? item);
}

function sortByState<T extends { readonly manifest: SnapshotManifest }>(group: readonly T[]): T[] {
  const lastSeen = new Map<string, number>();
  for (const { manifest } of group) {
    const state = describeState(manifest);
    lastSeen.set(state, Math.max(lastSeen.get(state) ?? 0, positionInLog(manifest)));
  }
  return group
    .map((item) => ({ item, position: lastSeen.get(describeState(item.manifest)) ?? 0 }))
    .sort((a, b) => b.position - a.position)
    .map(({ item }) => item);
}
