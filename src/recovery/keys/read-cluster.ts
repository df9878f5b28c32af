import type { EtcdClient } from '../../etcd/client/client.ts';
import type { RunningCluster } from './compare-history.ts';

/**
 * Reads facts about the running cluster from the local member.
 *
 * @returns Also `isFull`: a NOSPACE alarm blocks all writes.
 * @throws {AgentError} The errors of `EtcdClient`.
 */
export async function readCluster(
  etcd: Pick<EtcdClient, 'status' | 'members'>,
  signal: AbortSignal,
): Promise<RunningCluster & { readonly isFull: boolean }> {
  const { clusterId, revision, errors } = await etcd.status(signal);
  const { members } = await etcd.members(signal);
  return {
    clusterId,
    revision,
    memberIds: members.map(({ id }) => id),
    isFull: errors.some((message) => message.includes('NOSPACE')),
  };
}
