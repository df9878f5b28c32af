import { createHash } from 'node:crypto';
import type { FirstMember } from '../wal/write/new-log.ts';

/** What identifies a restored cluster. All its members must be restored with the same values. */
export interface NewCluster {
  /** A new value for each restore, like etcd's `--initial-cluster-token`. */
  readonly token: string;
  readonly members: readonly Omit<FirstMember, 'id'>[];
}

export interface ClusterIdentity {
  readonly clusterId: string;
  /** Sorted by ID. */
  readonly members: readonly FirstMember[];
}

/**
 * Derives the IDs of a new cluster as etcd does. A member ID comes from the sorted peer URLs and the token. The cluster ID
 * comes from the sorted member IDs. Both are the first eight bytes of a SHA-1 (etcd: server/etcdserver/api/membership,
 * computeMemberId and genID).
 */
export function identifyCluster({ token, members }: NewCluster): ClusterIdentity {
  const identified = members
    .map(({ name, peerUrls }) => {
      const urls = [...peerUrls].sort();
      return { id: idOf(urls.join('') + token), name, peerUrls: urls };
    })
    .sort((a, b) => (a.id < b.id ? -1 : 1));
  const ids = identified.map(({ id }) => id);
  return { clusterId: idOf(Buffer.from(ids.join(''), 'hex')), members: identified };
}

function idOf(content: string | Buffer): string {
  return createHash('sha1').update(content).digest('hex').slice(0, 16);
}
