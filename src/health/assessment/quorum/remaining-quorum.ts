import { AgentError } from '../../../base/errors/agent-error.ts';
import { majorityOf } from '../../../base/majority.ts';
import type { MemberFacts } from '../../../formats/recovery/membership.ts';
import { quorumOfMember } from '../members/member-quorum.ts';

type Member = NonNullable<MemberFacts['etcd']>['members'][number];

interface Cluster {
  readonly clusterId: string;
  /** The facts from all reachable agents except this one. */
  readonly peers: readonly MemberFacts[];
}

/**
 * Verifies that the cluster keeps its quorum without the members that a join removes. The other
 * voting members must be a majority before and after the removal. Pure.
 *
 * A member without a reachable agent counts as healthy here. `check-quorum` verifies later, while
 * etcd is stopped on this host, that the others can commit.
 *
 * @throws {AgentError} `MEMBER_NO_QUORUM`
 */
export function requireQuorumWithout(
  remove: readonly { readonly id: string }[],
  members: readonly Member[],
  { clusterId, peers }: Cluster,
): void {
  const voters = members.filter(({ isLearner }) => isLearner !== true);
  const others = voters.filter(({ id }) => !remove.some((gone) => gone.id === id));
  if (others.length === voters.length) return;
  const down = others.flatMap((member) => {
    const agent = peers.find((peer) => isDown(peer, member.id, clusterId))?.agent;
    return agent === undefined ? [] : [`${member.name || member.id} on ${agent}`];
  });
  const needed = majorityOf(voters.length);
  const healthy = others.length - down.length;
  if (healthy >= needed) return;
  const missing = down.length === 0 ? '' : `. Not healthy: ${down.join(', ')}. Start etcd there first`;
  throw new AgentError(
    'MEMBER_NO_QUORUM',
    `the cluster needs ${needed} healthy voting members without this host, but has ${healthy}${missing}`,
  );
}

/** Whether the peer has this member, and the member does not serve with quorum. */
function isDown({ identity, etcd }: MemberFacts, memberId: string, clusterId: string): boolean {
  if (etcd !== undefined) return etcd.memberId === memberId && quorumOfMember(etcd) !== 'yes';
  return identity?.clusterId === clusterId && identity.memberId === memberId;
}
