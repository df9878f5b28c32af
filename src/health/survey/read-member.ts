import { AgentError, asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { isAnswer, readMembers } from '../../etcd/client/cluster-reads.ts';
import { isLearnerRefusal } from '../../etcd/client/connection/grpc-failure.ts';
import type { MemberStatus } from '../../etcd/client/grpc-calls/maintenance.ts';
import { readQuorum } from '../../etcd/client/read-quorum.ts';
import type { RunningMember } from '../../formats/cluster/running-member.ts';
import type { MemberSeen } from '../../formats/recovery/host-facts.ts';

export interface MemberReading {
  readonly status: MemberStatus;
  /** The part that agents report. */
  readonly member: RunningMember;
  /** Why the member has no quorum, or why that is unknown. */
  readonly problem?: string;
}

/** A reading with the member list. `member` and `status` are missing if either could not be read. */
export interface ListedMemberReading extends Partial<MemberReading> {
  /** Whether etcd responded. A refused login is a response too. */
  readonly answers: boolean;
  /** Whether etcd let the call time out. */
  readonly isSilent?: boolean;
  /** Whether a learner refused the login that its status needs. */
  readonly refusesAsLearner?: boolean;
  readonly member?: RunningMember & { readonly members: MemberSeen[] };
}

/**
 * Reads the status of the local member and whether it has quorum.
 *
 * @throws {AgentError} The errors of `etcd.status`; `CANCELLED`.
 */
export async function readMember(
  etcd: Pick<EtcdClient, 'status' | 'range'>,
  signal: AbortSignal,
): Promise<MemberReading> {
  const status = await etcd.status(signal);
  const { clusterId, memberId, revision, version, isLearner } = status;
  const { problem, ...quorum } = await readQuorum(etcd, status, signal);
  return {
    status,
    member: { clusterId, memberId, revision, version, ...(isLearner ? { isLearner } : {}), ...quorum },
    ...(problem === undefined ? {} : { problem }),
  };
}

/** The local member as the agent finds it. A learner that refuses the login gives no `reading`. */
export interface OwnMember {
  readonly reading?: MemberReading | undefined;
  readonly isLearner: boolean;
  /** Why `reading` is missing. */
  readonly problem?: string;
}

/** Like `readMember`, but never throws. */
export async function findOwnMember(
  etcd: Pick<EtcdClient, 'status' | 'range'>,
  signal: AbortSignal,
): Promise<OwnMember> {
  try {
    const reading = await readMember(etcd, signal);
    return { reading, isLearner: reading.status.isLearner };
  } catch (error) {
    return { isLearner: isLearnerRefusal(error), problem: asAgentError(error).message };
  }
}

/**
 * Like `readMember`, with the member list. Returns a failure as `problem`.
 *
 * @throws The reason of `signal`.
 */
export async function readListedMember(
  etcd: Pick<EtcdClient, 'status' | 'range' | 'members'>,
  signal: AbortSignal,
): Promise<ListedMemberReading> {
  let reading: MemberReading | undefined;
  try {
    reading = await readMember(etcd, signal);
    // After the linearizable read, so that the list has all committed changes.
    const { members } = await readMembers(etcd, signal);
    return { ...reading, answers: true, member: { ...reading.member, members } };
  } catch (error) {
    signal.throwIfAborted();
    const isSilent = error instanceof AgentError && error.code === 'ETCD_TIMEOUT';
    return {
      answers: reading !== undefined || isAnswer(error),
      isSilent,
      refusesAsLearner: isLearnerRefusal(error),
      problem: messageOf(error),
    };
  }
}
