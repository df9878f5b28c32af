import { AgentError } from '../../base/errors/agent-error.ts';
import { shellWord } from '../../base/text/shell-word.ts';
import type { MemberSeen } from '../../formats/recovery/host-facts.ts';
import type { MemberFacts } from '../../formats/recovery/membership.ts';
import { commandText } from '../../formats/status/next-command.ts';
import { REJOIN_COMMAND } from '../../health/advice/commands/commands.ts';
import { isStartedVoter } from '../../health/assessment/members/find-replacements.ts';

/** What the agents know about each other. */
export interface KnownHosts {
  /** The facts from all reachable agents except this one. */
  readonly peers: readonly MemberFacts[];
  /** The names of all other agents. */
  readonly peerNames?: readonly string[];
}

/**
 * Returns the agents on the host of a member. An agent that answers counts only with the data of this member, because a
 * new host can have the name of the old one. Pure.
 */
export function agentsOfMember(member: Pick<MemberSeen, 'id' | 'name'>, known: KnownHosts): string[] {
  return candidatesOf(member, known).filter((agent) => {
    const facts = known.peers.find((peer) => peer.agent === agent);
    return facts === undefined || facts.identity?.memberId === member.id;
  });
}

/** Earlier releases do not report the members of their peers. Then the name decides. */
function candidatesOf(
  { id, name }: Pick<MemberSeen, 'id' | 'name'>,
  { peers, peerNames = [] }: KnownHosts,
): string[] {
  const reported = peers.flatMap(({ agent, identity, peerMembers = [] }) => [
    ...(identity === undefined ? [] : [{ agent, ...identity }]),
    ...peerMembers,
  ]);
  const agents = reported.filter(({ memberId }) => memberId === id).map(({ agent }) => agent);
  const isUnreported = !reported.some(({ agent }) => agent === name);
  return agents.length === 0 && isUnreported && peerNames.includes(name)
    ? [name]
    : [...new Set(agents)].sort();
}

/**
 * Finds a member by its ID, by its name, or by the name of its agent.
 *
 * @throws {AgentError} `MEMBER_UNKNOWN`
 */
export function namedMember(name: string, members: readonly MemberSeen[], known: KnownHosts): MemberSeen {
  // etcdctl prints IDs without leading zeros.
  const named =
    members.find(({ id }) => id === name.padStart(16, '0')) ??
    members.find((member) => member.name === name) ??
    members.find((member) => candidatesOf(member, known).includes(name));
  if (named !== undefined) return named;
  const names = members.map((member) => member.name || member.id).join(', ');
  const removed =
    known.peerNames?.includes(name) === true
      ? `. If the member of ${name} is already removed, run \`${REJOIN_COMMAND}\`, and \`lifeboat member forget ${shellWord(name)}\``
      : '';
  throw new AgentError(
    'MEMBER_UNKNOWN',
    `the cluster has no member ${name}. Its members are ${names}${removed}`,
  );
}

/** Returns the voting members that no answering agent has on its host. They are dead, or have no agent. */
export function unattendedMembers(members: readonly MemberSeen[], known: KnownHosts): MemberSeen[] {
  const isAttended = (member: MemberSeen): boolean =>
    known.peers.some(
      ({ agent, etcd }) => etcd?.memberId === member.id || candidatesOf(member, known).includes(agent),
    );
  return members.filter((member) => isStartedVoter(member) && !isAttended(member));
}

/** The refusal to add a voter while a dead one stays. */
export function newHostError(memberName: string, dead: readonly MemberSeen[], voters: number): AgentError {
  const commands = dead
    .map(({ name }) => `\`${commandText({ name: 'member replace', arg: name })}\``)
    .join(' or ');
  const names = dead.map(({ name }) => name).join(', ');
  return new AgentError(
    'MEMBER_IS_NEW',
    `the cluster has no member ${memberName}, so a rejoin would leave ${voters} voting members, with the dead ${names}. To take the place of a dead member, run ${commands}`,
  );
}
