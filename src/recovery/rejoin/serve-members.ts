import { AgentError } from '../../base/errors/agent-error.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import type { MemberIdentity } from '../../formats/cluster/generation.ts';
import type { PeerHandlers } from '../../formats/methods/peer-methods.ts';
import type { MemberFacts } from '../../formats/recovery/membership.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';
import { readListedMember } from '../../health/survey/read-member.ts';
import type { OwnStray } from '../start-guard/own-stray.ts';

interface ServedMember {
  readonly agent: string;
  readonly etcd: Pick<EtcdClient, 'status' | 'members' | 'range' | 'withTimeout'>;
  readonly identity: (signal: AbortSignal) => Promise<MemberIdentity | undefined>;
  readonly stray: Pick<OwnStray, 'isStray'>;
}

/** On a slow disk, a change needs several seconds. The peer waits for 20 s. */
const CHANGE_TIMEOUT_MS = 15_000;

/** The mesh methods that a peer calls on this host to join the cluster. */
export function memberMethods(
  served: ServedMember,
  peerMembers: () => MemberFacts['peerMembers'],
): Pick<PeerHandlers, 'member.facts' | 'member.add' | 'member.remove' | 'member.promote'> {
  const { etcd } = served;
  return {
    'member.facts': async (_peer, _params, signal) => {
      const facts = await factsOfMember(served, signal);
      const serves = quorumOfMember(facts.etcd) === 'yes';
      const after = serves ? await etcd.status(signal).catch(() => undefined) : undefined;
      const position = after && { leaderId: after.leaderId, term: after.raftTerm, index: after.raftIndex };
      return { ...facts, position, peerMembers: peerMembers() };
    },
    'member.add': async (_peer, { clusterId, peerUrls, isLearner }, signal) => {
      await requireQuorum(served, clusterId, signal);
      const { id, members } = await etcd.withTimeout(CHANGE_TIMEOUT_MS, (patient) =>
        patient.addMember({ peerUrls, isLearner }, signal),
      );
      return { memberId: id, members };
    },
    'member.remove': async (_peer, { clusterId, memberId }, signal) => {
      const { etcd: own } = await requireQuorum(served, clusterId, signal);
      if (own.memberId === memberId)
        throw new AgentError('MEMBER_ALIVE', `member ${memberId} is running on ${served.agent}`);
      await etcd.withTimeout(CHANGE_TIMEOUT_MS, (patient) => patient.removeMember(memberId, signal));
      return {};
    },
    'member.promote': async (_peer, { clusterId, memberId }, signal) => {
      await requireQuorum(served, clusterId, signal);
      await etcd.withTimeout(CHANGE_TIMEOUT_MS, (patient) => patient.promoteMember(memberId, signal));
      return {};
    },
  };
}

/**
 * Returns the status of the local etcd and the identity of its data. Leaves out what cannot be
 * read.
 */
export async function factsOfMember(
  { agent, etcd, identity, stray }: ServedMember,
  signal: AbortSignal,
): Promise<MemberFacts> {
  // Another wiped host must not join the cluster of a stray.
  if (await stray.isStray(signal)) return { agent };
  const own = await identity(signal);
  const { member } = await readListedMember(etcd, signal);
  return {
    agent,
    ...(own === undefined ? {} : { identity: own }),
    ...(member === undefined ? {} : { etcd: { ...member, isLearner: member.isLearner === true } }),
  };
}

async function requireQuorum(
  served: ServedMember,
  clusterId: string,
  signal: AbortSignal,
): Promise<{ readonly etcd: NonNullable<MemberFacts['etcd']> }> {
  const { etcd } = await factsOfMember(served, signal);
  if (etcd?.clusterId === clusterId && quorumOfMember(etcd) === 'yes') return { etcd };
  const found =
    etcd === undefined
      ? 'is unreachable'
      : `is in cluster ${etcd.clusterId}, quorum: ${quorumOfMember(etcd)}`;
  throw new AgentError(
    'MEMBER_NO_QUORUM',
    `the member on ${served.agent} ${found}; expected cluster ${clusterId} with quorum`,
  );
}
