import type { MemberIdentity } from '../../formats/cluster/generation.ts';
import type { MemberFacts } from '../../formats/recovery/membership.ts';
import { quorumOfMember } from '../assessment/members/member-quorum.ts';
import type { Planner } from './collect-facts.ts';

/** The answer of a host whose member has just served a linearizable read. */
export type Voter = NonNullable<MemberFacts['etcd']> & Pick<MemberFacts, 'agent' | 'position'>;

const TIMEOUT_MS = 2000;

/**
 * Asks the peers for what a learner refuses: a proof of the quorum, and the member list. Returns the
 * first voting member with quorum that lists the learner, or `undefined`.
 */
export async function askVoter(
  { agents, coordinator, call }: Pick<Planner, 'agents' | 'coordinator' | 'call'>,
  { clusterId, memberId }: MemberIdentity,
  signal: AbortSignal,
): Promise<Voter | undefined> {
  const ask = async (agent: string): Promise<Voter> => {
    const { etcd, position } = await call(agent, 'member.facts', {}, { timeoutMs: TIMEOUT_MS, signal });
    const isListed = etcd?.clusterId === clusterId && etcd.members.some(({ id }) => id === memberId);
    if (!isListed || quorumOfMember(etcd) !== 'yes') throw new Error(`${agent} proves no quorum`);
    return { ...etcd, agent, position };
  };
  return await Promise.any(agents.filter((name) => name !== coordinator).map(ask)).catch(() => undefined);
}
