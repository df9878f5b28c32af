import type { HostFacts } from '../../../formats/host-facts.ts';
import type { SnapshotManifest } from '../../../formats/snapshot-manifest.ts';

type Members = Pick<HostFacts, 'memberId' | 'etcd' | 'data' | 'knownMembers' | 'peerMembers' | 'generations'>;

/**
 * Whether an imported file lists only members that this cluster and its ancestors never had. A shared
 * member proves nothing: etcd derives its ID from the token and the URLs, which another cluster can repeat.
 */
export function isOfOtherMembers({ imported }: SnapshotManifest, facts: readonly Members[]): boolean {
  const known = knownMemberIds(facts);
  const listed = imported?.members ?? [];
  return known.size > 0 && listed.length > 0 && !listed.some(({ id }) => known.has(id));
}

function knownMemberIds(facts: readonly Members[]): Set<string> {
  const ids = facts.flatMap(({ memberId, etcd, data, knownMembers, peerMembers = [], generations }) => [
    memberId,
    ...peerMembers.map((peer) => peer.memberId),
    ...[...(etcd?.members ?? []), ...(data?.members ?? []), ...knownMembers].map(({ id }) => id),
    ...generations.flatMap(({ members = [], supersededMemberIds = [] }) => [
      ...members.map(({ id }) => id),
      ...supersededMemberIds,
    ]),
  ]);
  return new Set(ids.filter((id) => id !== undefined));
}

export function importedFileWarnings(manifest: SnapshotManifest, facts: readonly Members[]): string[] {
  const { members = [], logWarning } = manifest.imported ?? {};
  const listed = members.map(({ id, name }) => `${name} (${id})`.trim()).join(', ');
  const foreign = `The file can be from another cluster: none of its members was in this cluster or in one that it replaced. It lists ${listed.slice(0, 4096)}.`;
  return [
    ...(isOfOtherMembers(manifest, facts) ? [foreign] : []),
    ...(logWarning === undefined ? [] : [logWarning]),
  ];
}
