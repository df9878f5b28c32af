import type { MemberSeen } from '../../../formats/recovery/host-facts.ts';
import { membersOfAgents } from '../../history/members-of-agents.ts';
import { hasNothing, memberIdOf, type ClusterEvidence, type HostEvidence } from './evidence.ts';
import { homeOf } from './member-homes.ts';

/** A new host, and the dead member whose place it can take. */
export interface Replacement {
  readonly host: HostEvidence;
  readonly member: MemberSeen;
  /** The names under which the agent of the dead member is known. */
  readonly agents: readonly string[];
}

/**
 * Pairs the hosts that the working cluster does not list with its dead members. A rejoin of such a host would add a
 * voter, and leave the dead one. Pure.
 */
export function findReplacements(
  { hosts, openUrls }: Pick<ClusterEvidence, 'hosts' | 'openUrls'>,
  { clusterId, members }: Pick<NonNullable<HostEvidence['etcd']>, 'clusterId' | 'members'>,
): Replacement[] {
  const seen = hosts.flatMap(membersOfAgents).filter((one) => one.clusterId === clusterId);
  const agentsOf = ({ id }: MemberSeen): string[] =>
    seen.filter(({ memberId }) => memberId === id).map(({ agent }) => agent);
  const belongs = (member: MemberSeen, host: HostEvidence): boolean =>
    homeOf(member, hosts) === host || memberIdOf(host) === member.id || agentsOf(member).includes(host.agent);
  const dead = members.filter(
    (member) =>
      isStartedVoter(member) &&
      !hosts.some((host) => belongs(member, host)) &&
      ![...member.peerUrls, ...member.clientUrls].some((url) => openUrls.includes(url)),
  );
  return hosts
    .filter((host) => hasNothing(host) && !members.some((member) => belongs(member, host)))
    .flatMap((host, index) => {
      const member = dead[index];
      return member === undefined ? [] : [{ host, member, agents: [member.name, ...agentsOf(member)] }];
    });
}

/** An entry without a name waits for the first start of its host. */
export function isStartedVoter({ name, isLearner }: MemberSeen): boolean {
  return name !== '' && isLearner !== true;
}
