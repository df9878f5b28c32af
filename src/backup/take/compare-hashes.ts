import type { MemberList } from '../../etcd/client/grpc-calls/cluster.ts';
import type { Disagreement, HashScope } from '../../formats/cluster/member-agreement.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';

/** The hashes of at least two members for one scope. */
export type Comparison = Omit<Disagreement, 'minority'>;

/** The hash of one member or snapshot. */
export interface ScopedHash extends HashScope {
  readonly memberId: string;
  readonly hash: number;
}

/**
 * Without live keys, etcd also hashes the entries that a compaction has yet to remove (etcd:
 * server/storage/mvcc/hash.go). Members with the same data then differ, so they all count as 0.
 */
export function comparableHash(
  { hash, compactRevision }: Pick<ScopedHash, 'hash' | 'compactRevision'>,
  keyCount: number | undefined,
): number {
  return keyCount === 0 && compactRevision >= 0 ? 0 : hash;
}

/** Returns `undefined` for a copy with the end of a log, whose last writes the cluster can have replaced. */
export function hashOfSnapshot(manifest: SnapshotManifest): ScopedHash | undefined {
  const { clusterId, memberId, hashKv, keyCount, logEnd } = manifest;
  if (clusterId === undefined || memberId === undefined || hashKv === undefined) return undefined;
  if (logEnd !== undefined) return undefined;
  return { clusterId, memberId, ...hashKv, hash: comparableHash(hashKv, keyCount) };
}

export function hasScope(a: HashScope, b: HashScope): boolean {
  return a.clusterId === b.clusterId && a.revision === b.revision && a.compactRevision === b.compactRevision;
}

/**
 * Returns the hash that more than half of the answers have. After a tie, the members that `known` puts
 * in the minority do not count.
 */
export function prevailingHash({ hashes }: Comparison, known?: Disagreement): number | undefined {
  const trusted = hashes.filter(({ memberId }) => known === undefined || !isOutvoted(known, memberId));
  return majorityOf(hashes) ?? majorityOf(trusted);
}

function majorityOf(hashes: Comparison['hashes']): number | undefined {
  return hashes.find(({ hash }) => 2 * hashes.filter((each) => each.hash === hash).length > hashes.length)
    ?.hash;
}

function isOutvoted({ hashes, minority = [] }: Disagreement, memberId: string): boolean {
  return hashes.some((each) => each.memberId === memberId && minority.includes(each.agent));
}

/** Whether the member is in the minority, or is one of those that disagree without a majority. */
export function isDoubted(known: Disagreement, memberId: string): boolean {
  if (known.minority !== undefined) return isOutvoted(known, memberId);
  return known.hashes.some((each) => each.memberId === memberId);
}

/**
 * Returns the disagreement that holds after a comparison. An earlier one ends only if the hosts with
 * the doubted members took part: a host that is silent can still differ.
 */
export function disagreementAfter(
  comparison: Comparison,
  earlier: Disagreement | undefined,
): Disagreement | undefined {
  const known = earlier?.clusterId === comparison.clusterId ? earlier : undefined;
  const { hashes, revision } = comparison;
  const prevailing = prevailingHash(comparison, known);
  if (prevailing === undefined) return comparison;
  const minority = hashes.filter(({ hash }) => hash !== prevailing).map(({ agent }) => agent);
  if (minority.length > 0) return { ...comparison, minority };
  if (known === undefined || revision < known.revision) return known;
  const answered = new Set(hashes.map(({ agent }) => agent));
  const doubted = known.hashes.filter(({ memberId }) => isDoubted(known, memberId));
  return doubted.every(({ agent }) => answered.has(agent)) ? undefined : known;
}

/** Returns what remains of a disagreement among the present members. A restore begins another cluster. */
export function disagreementAmong(
  known: Disagreement,
  { clusterId, members }: MemberList,
): Disagreement | undefined {
  if (clusterId !== known.clusterId) return undefined;
  const hashes = known.hashes.filter(({ memberId }) => members.some(({ id }) => id === memberId));
  if (new Set(hashes.map(({ hash }) => hash)).size < 2) return undefined;
  const minority = known.minority?.filter((name) => hashes.some(({ agent }) => agent === name));
  return { ...known, hashes, ...(minority === undefined ? {} : { minority }) };
}

/** Describes a comparison for a manifest. */
export function describeContradiction(comparison: Comparison, ownHash: number | undefined): string {
  const ids = comparison.hashes.filter(({ hash }) => hash !== ownHash).map(({ memberId }) => memberId);
  return contradictionText(describeHashes(comparison), ids);
}

/** `isContradictedAmong` reads the IDs at the end: never change their form. */
export function contradictionText(found: string, memberIds: readonly string[]): string {
  return `${found} (contradicting members: ${memberIds.join(', ')})`;
}

/** Whether one of the members that a contradiction names is still a member. True if it names none. */
export function isContradictedAmong(found: string, { members }: MemberList): boolean {
  const ids = /\(contradicting members: (.+)\)$/.exec(found)?.[1]?.split(', ');
  return ids === undefined || members.some(({ id }) => ids.includes(id));
}

/** For example `HashKV at revision 7 is 11 on h1 and h2, and 12 on h3`. */
export function describeHashes({ revision, hashes }: Comparison): string {
  const groups = [...new Set(hashes.map(({ hash }) => hash))].map((hash) => {
    const agents = hashes.filter((each) => each.hash === hash).map(({ agent }) => agent);
    return `${hash} on ${agents.join(' and ')}`;
  });
  return `HashKV at revision ${revision} is ${groups.join(', and ')}`;
}
