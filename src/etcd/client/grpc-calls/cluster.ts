import { AgentError } from '../../../base/errors/agent-error.ts';
import { withoutRawText } from '../../../base/text/raw-text.ts';
import { ClusterService, type Member } from '../../generated/etcdserverpb/cluster.ts';
import type { EtcdConnection } from '../connection/connection.ts';
import { idToHex, unsignedIdOf } from './wire-numbers.ts';

export interface EtcdMember {
  readonly id: string;
  /** Empty for a new member that has not started yet. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface MemberList {
  readonly clusterId: string;
  readonly members: readonly EtcdMember[];
}

export interface ClusterCalls {
  /** Returns the members as this member knows them. Not linearizable, so it needs no quorum. */
  members(signal: AbortSignal): Promise<MemberList>;
  /**
   * Adds a member before its first start. Needs a quorum.
   *
   * @returns The ID of the new member, and all members including the new one.
   * @throws {AgentError} `ETCD_TIMEOUT` also when the members have not been connected for long
   *   enough ("unhealthy cluster"); `ETCD_REFUSED` for a second learner, or for a peer URL of
   *   another member.
   */
  addMember(
    member: { readonly peerUrls: readonly string[]; readonly isLearner: boolean },
    signal: AbortSignal,
  ): Promise<{ readonly id: string; readonly members: readonly EtcdMember[] }>;
  /**
   * Removes a member. Resolves also when the member does not exist. @throws {AgentError} as
   * `addMember`.
   */
  removeMember(id: string, signal: AbortSignal): Promise<void>;
  /**
   * Promotes a learner to a voting member. Resolves also when the member votes already.
   *
   * @throws {AgentError} `ETCD_LEARNER_BEHIND` until the learner has caught up with the leader.
   */
  promoteMember(id: string, signal: AbortSignal): Promise<void>;
}

export function clusterCalls(connection: EtcdConnection): ClusterCalls {
  return {
    members: async (signal) => {
      const answer = await connection.unary(
        ClusterService.memberList,
        { linearizable: false },
        { signal, deadline: 'request', authenticate: 'on-refusal' },
      );
      return { clusterId: idToHex(answer.header?.clusterId ?? 0n), members: answer.members.map(memberOf) };
    },
    addMember: async ({ peerUrls, isLearner }, signal) => {
      const request = { peerURLs: [...peerUrls], isLearner };
      const answer = await connection.unary(ClusterService.memberAdd, request, {
        signal,
        deadline: 'request',
      });
      return { id: idToHex(answer.member?.ID ?? 0n), members: answer.members.map(memberOf) };
    },
    removeMember: async (id, signal) => {
      await unlessDone(/member not found|removed/, async () => {
        const request = { ID: unsignedIdOf(id) };
        await connection.unary(ClusterService.memberRemove, request, { signal, deadline: 'request' });
      });
    },
    promoteMember: async (id, signal) => {
      await unlessDone(/can only promote a learner member$/, async () => {
        const request = { ID: unsignedIdOf(id) };
        await connection.unary(ClusterService.memberPromote, request, { signal, deadline: 'request' });
      });
    },
  };
}

/** Ignores an error whose message shows that the requested state already exists. */
async function unlessDone(message: RegExp, call: () => Promise<void>): Promise<void> {
  try {
    await call();
  } catch (error) {
    const isDone = error instanceof AgentError && message.test(withoutRawText(error.message));
    if (!isDone) throw error;
  }
}

function memberOf({ ID, name, peerURLs, clientURLs, isLearner }: Member): EtcdMember {
  return { id: idToHex(ID), name, peerUrls: peerURLs, clientUrls: clientURLs, isLearner };
}
