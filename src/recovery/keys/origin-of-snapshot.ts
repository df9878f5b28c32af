import type { PageFile } from '../../etcd/bbolt/page-file.ts';
import { readKeyspaceFacts } from '../../etcd/mvcc/buckets/keyspace-facts.ts';
import { readMembership } from '../../etcd/mvcc/buckets/membership.ts';
import type { SnapshotOrigin } from './compare-history.ts';

/**
 * Reads from the file which cluster the snapshot belongs to.
 *
 * @param clusterId - The cluster ID from the manifest, if there is one.
 * @throws {AgentError} The errors of `readKeyspaceFacts` and `readMembership`.
 */
export function originOfSnapshot(file: PageFile, clusterId: string | undefined): SnapshotOrigin {
  const { revision } = readKeyspaceFacts(file);
  return {
    revision,
    memberIds: readMembership(file).members.map(({ id }) => id),
    ...(clusterId === undefined ? {} : { clusterId }),
  };
}
