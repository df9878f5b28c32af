import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import type { HostFacts, MemberSeen } from '../../formats/recovery/host-facts.ts';
import type { EtcdClient } from './client.ts';
import { isLearnerRefusal } from './connection/grpc-failure.ts';
import type { EtcdMember } from './grpc-calls/cluster.ts';
import type { KeyValueHash } from './grpc-calls/maintenance.ts';

/** The range of all keys. A range end of one zero byte means no end. */
const ALL_KEYS = { key: Buffer.of(0), rangeEnd: Buffer.of(0) } as const;

/**
 * etcd checks permissions after consensus. So a denied read also shows that the cluster has a
 * quorum.
 */
const PERMISSION_DENIED = 'PERMISSION_DENIED';

/**
 * Performs a linearizable read, which needs a leader and a quorum.
 *
 * @throws {AgentError} `ETCD_TIMEOUT` without a quorum; the errors of `range`.
 */
export async function readLinearizably(etcd: Pick<EtcdClient, 'range'>, signal: AbortSignal): Promise<void> {
  try {
    await etcd.range({ key: 'lifeboat', countOnly: true, serializable: false }, signal);
  } catch (error) {
    if (error instanceof AgentError && error.details['grpcStatus'] === PERMISSION_DENIED) return;
    throw error;
  }
}

/**
 * Counts the live keys at `revision`. Returns `undefined` for a compacted revision, and without
 * read permission.
 */
export async function countKeys(
  etcd: EtcdClient,
  revision: number,
  signal: AbortSignal,
): Promise<number | undefined> {
  try {
    return (await etcd.range({ ...ALL_KEYS, revision, countOnly: true, serializable: true }, signal)).count;
  } catch (error) {
    if (error instanceof AgentError && ['ETCD_COMPACTED', 'ETCD_AUTH_FAILED'].includes(error.code))
      return undefined;
    throw error;
  }
}

/**
 * Returns the HashKV of the member at `revision`. When the newest revision itself is compacted,
 * HashKV refuses its number but accepts revision 0, which means the newest one (etcd-io/etcd:
 * mvcc/kvstore.go, HashByRev; tested with 3.4.23).
 */
export async function hashAt(etcd: EtcdClient, revision: number, signal: AbortSignal): Promise<KeyValueHash> {
  try {
    return await etcd.hashKv(revision, signal);
  } catch (error) {
    if (asAgentError(error).code !== 'ETCD_COMPACTED') throw error;
    const newest = await etcd.hashKv(0, signal);
    if ((await etcd.status(signal)).revision === revision) return newest;
    throw error;
  }
}

/**
 * Returns the member list of the local member in the format of messages between agents. Needs no
 * quorum. The list is empty for a learner, because a learner refuses this call (etcd-io/etcd:
 * api/v3rpc/interceptor.go, isRPCSupportedForLearner).
 */
export async function readMembers(
  etcd: Pick<EtcdClient, 'status' | 'members'>,
  signal: AbortSignal,
): Promise<{ clusterId: string; members: NonNullable<HostFacts['etcd']>['members'] }> {
  try {
    const { clusterId, members } = await etcd.members(signal);
    return { clusterId, members: members.map(toMemberSeen) };
  } catch (error) {
    if (!isLearnerRefusal(error)) throw error;
    return { clusterId: (await etcd.status(signal)).clusterId, members: [] };
  }
}

/**
 * Reports whether a failed call shows that etcd is running: it refused the call, for example
 * because of the login.
 */
export function isAnswer(error: unknown): boolean {
  return (
    error instanceof AgentError && !['ETCD_UNREACHABLE', 'ETCD_TIMEOUT', 'CANCELLED'].includes(error.code)
  );
}

/** Converts a member to the format of messages between agents. */
function toMemberSeen({ id, name, peerUrls, clientUrls, isLearner }: EtcdMember): MemberSeen {
  return {
    id,
    name,
    peerUrls: [...peerUrls],
    clientUrls: [...clientUrls],
    ...(isLearner ? { isLearner } : {}),
  };
}
