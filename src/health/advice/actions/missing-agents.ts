import { inviteAgainCommand, inviteAgainText } from '../../../base/errors/key-mismatch.ts';
import {
  hasNothing,
  type ClusterEvidence,
  type HostEvidence,
  type SilentHost,
} from '../../assessment/members/evidence.ts';
import { homeOf } from '../../assessment/members/member-homes.ts';
import type { Advice } from '../commands/advice.ts';

type Evidence = Pick<ClusterEvidence, 'hosts' | 'silent'>;

/**
 * Returns the members in etcd's `--initial-cluster` that have no agent. Hosts without data know no other member list.
 * The setting can be older than the replacement of a member, so it counts only if it is longer than the list of agents.
 */
export function membersWithoutAgent({ hosts, silent }: Evidence): string[] {
  const [configured = []] = hosts
    .map(({ configuredMembers = [] }) => configuredMembers)
    .sort((a, b) => b.length - a.length);
  if (configured.length <= hosts.length + silent.length) return [];
  return configured
    .filter((member) => homeOf(member, hosts) === undefined)
    .map(({ name }) => name)
    .filter((name) => !silent.some(({ agent }) => agent === name));
}

/** Says how the hosts of these members get an agent. */
export function addAgentsText(hosts: readonly HostEvidence[]): string {
  return usesTokens(hosts)
    ? 'For each of these hosts, run `lifeboat invite` here, and the line that it prints there'
    : 'Install the agent on each of these hosts, and add it to `mesh.peers` on all hosts';
}

/** Returns the advice to add agents first, because a restore leaves out every member without one. */
export function addMissingAgents(evidence: Evidence): Advice[] {
  const { hosts } = evidence;
  const names = membersWithoutAgent(evidence);
  const [first] = hosts;
  if (first === undefined || names.length === 0) return [];
  const found = `etcd's configuration names ${names.join(', ')}, but no agent there has joined`;
  const common: Omit<Advice, 'what'> = { action: 'start', hosts: [first.agent] };
  if (!usesTokens(hosts)) return [{ ...common, what: `${found}. ${addAgentsText(hosts)}` }];
  const otherwise =
    hosts.length > 1
      ? 'Run'
      : `If one of them has an agent from before, run \`${inviteAgainCommand(first.agent)}\` there, and the line that it prints on ${first.agent}. Otherwise run`;
  const what = `${found}. ${otherwise} this on ${first.agent} for each of them, and the line that it prints there`;
  return [{ ...common, what, command: { name: 'invite' } }];
}

/** Returns what brings back the hosts whose agents gave no facts. Hosts that must join again come first. */
export function recoverHosts(silent: readonly SilentHost[], hosts: readonly HostEvidence[]): Advice[] {
  // Each peer refuses a reinstalled host, but one invitation is enough.
  const mismatched = silent.filter(
    ({ mismatch }, index) =>
      mismatch !== undefined &&
      silent.findIndex((other) => other.mismatch?.reinstalled === mismatch.reinstalled) === index,
  );
  const others = silent.filter(({ mismatch }) => mismatch === undefined);
  return [...mismatched, ...others].map((host) => recoverHost(host, inviterOf({ hosts, silent })));
}

/** Returns an agent that the others know. `undefined` if hosts do not join with a token. */
function inviterOf({ hosts, silent }: Evidence): string | undefined {
  if (!usesTokens(hosts)) return undefined;
  const refusing = silent.find(({ agent, mismatch }) => mismatch?.knownBy === agent);
  return (hosts.find((host) => !hasNothing(host)) ?? refusing ?? hosts[0])?.agent;
}

function recoverHost({ agent, message, mismatch }: SilentHost, inviter: string | undefined): Advice {
  if (mismatch !== undefined) {
    const { reinstalled, knownBy } = mismatch;
    return {
      action: 'start',
      hosts: [knownBy],
      what: `${reinstalled} was reinstalled, and must join again: ${knownBy} does not know its key. Run this on ${knownBy}, and the line that it prints on ${reinstalled}`,
      command: { name: 'invite', arg: reinstalled, options: { '--replace-key': true } },
    };
  }
  const lostDisk =
    inviter === undefined
      ? ''
      : ` If it lost its disk, install the package there. ${inviteAgainText({ reinstalled: agent, knownBy: inviter })}. A new host in its place joins in the same way, with \`lifeboat invite\`.`;
  return {
    action: 'start',
    hosts: [agent],
    what: `repair ${agent} or check which data it still has: its agent is unreachable (${message}).${lostDisk} ${lostDisk === '' ? 'Run' : 'Otherwise run'} this on ${agent}`,
    command: { name: 'doctor' },
  };
}

function usesTokens(hosts: readonly HostEvidence[]): boolean {
  return hosts.some((host) => host.usesTokens === true);
}
