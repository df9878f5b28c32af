import { messageOf } from '../../base/errors/agent-error.ts';
import type { EtcdClient } from './client.ts';
import { readLinearizably } from './cluster-reads.ts';
import type { MemberStatus } from './grpc-calls/maintenance.ts';

/** Whether a member takes part in a working quorum. */
export interface QuorumReading {
  /** Missing if unknown. Then `problem` has the reason, except for a learner. */
  readonly hasQuorum?: boolean;
  readonly problem?: string;
}

/**
 * Reads whether the member takes part in a working quorum. A linearizable read proves it. A missing leader disproves it.
 * Anything else, such as a denied login or a timeout under a known leader, leaves it unknown.
 *
 * @param status - From `etcd.status`.
 * @throws {AgentError} `CANCELLED`.
 */
export async function readQuorum(
  etcd: Pick<EtcdClient, 'status' | 'range'>,
  { leaderId, isLearner }: Pick<MemberStatus, 'leaderId' | 'isLearner'>,
  signal: AbortSignal,
): Promise<QuorumReading> {
  if (isLearner) return {};
  if (leaderId === undefined) return NO_LEADER;
  try {
    await readLinearizably(etcd, signal);
    return { hasQuorum: true };
  } catch (error) {
    signal.throwIfAborted();
    // Without quorum, a member still names its leader until the election timeout ends.
    const later = await etcd.status(signal).catch(() => undefined);
    signal.throwIfAborted();
    return later !== undefined && later.leaderId === undefined ? NO_LEADER : { problem: messageOf(error) };
  }
}

const NO_LEADER = { hasQuorum: false, problem: 'the member has no leader' } as const;
