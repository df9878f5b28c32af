import type { RaftEntry } from '../records/record-data.ts';
import { requestTypeOf } from './write-kind.ts';

/**
 * Requests that concern only the old cluster. The numbers are the fields of InternalRaftRequest (etcd:
 * api/etcdserverpb/raft_internal.proto).
 */
const OLD_CLUSTER_REQUESTS: readonly number[] = [
  // The v2 API, with which etcd 3.4 and 3.5 store the attributes of members.
  2,
  // The result of a login. The tokens of the old cluster must not become valid again.
  1012,
  // The cluster version, the attributes of a member, and a downgrade.
  1300, 1301, 1302,
];

/**
 * Returns the request of an entry for a new cluster that continues with the data of an old one. Returns `undefined` for an
 * entry that the new cluster must skip: its members, for example, are others.
 */
export function requestForNewCluster({ changesMembers, payload }: RaftEntry): Buffer | undefined {
  if (changesMembers || payload.sizeBytes === 0) return undefined;
  const type = requestTypeOf(payload);
  return type === undefined || OLD_CLUSTER_REQUESTS.includes(type) ? undefined : payload.bytes;
}
