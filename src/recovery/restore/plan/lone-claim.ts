import type { HostFacts } from '../../../formats/host-facts.ts';
import type { SnapshotManifest } from '../../../formats/snapshot-manifest.ts';

/**
 * Warns of a snapshot that is ahead of all members by the word of one host. The highest revision
 * wins, so a false claim can make it `latest`. A copy on a peer only repeats that claim.
 */
export function loneClaimWarnings(
  facts: readonly Pick<HostFacts, 'agent' | 'etcd' | 'data' | 'snapshots'>[],
  { id, revision, agent: takenBy }: SnapshotManifest,
): string[] {
  const highest = Math.max(
    ...facts.map(({ etcd, data }) =>
      Math.max(etcd?.revision ?? 0, data?.revisionAtMost ?? data?.revision ?? 0),
    ),
  );
  // Empty members give nothing to compare with.
  if (facts.length < 2 || highest <= 1 || revision <= highest) return [];
  const [voucher = takenBy, second] = facts
    .filter(({ agent, snapshots }) =>
      snapshots.some((own) => own.agent === agent && own.revision >= revision),
    )
    .map(({ agent }) => agent);
  if (second !== undefined) return [];
  return [
    `Only ${voucher} vouches for snapshot ${id}. It has revision ${revision}, and no member has more than ${highest}. That is right if the members with the newest data are lost. If you do not trust ${voucher}, name another one with --snapshot.`,
  ];
}
