import { inviteAgainCommand, type KeyMismatch } from '../../../base/errors/key-mismatch.ts';
import { withoutRawText } from '../../../base/text/raw-text.ts';
import { formatList } from '../../../base/text/units.ts';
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
  const absent = others.length === 0 ? [] : [bringBack(others, inviterOf({ hosts, silent }))];
  return [...mismatched.flatMap(({ mismatch }) => (mismatch ? [joinAgain(mismatch)] : [])), ...absent];
}

/** Returns an agent that the others know. `undefined` if hosts do not join with a token. */
function inviterOf({ hosts, silent }: Evidence): string | undefined {
  if (!usesTokens(hosts)) return undefined;
  const refusing = silent.find(({ agent, mismatch }) => mismatch?.knownBy === agent);
  return (hosts.find((host) => !hasNothing(host)) ?? refusing ?? hosts[0])?.agent;
}

function joinAgain({ reinstalled, knownBy }: KeyMismatch): Advice {
  return {
    action: 'start',
    hosts: [knownBy],
    what: `${reinstalled} was reinstalled, and must join again: ${knownBy} does not know its key. Run this on ${knownBy}, and the line that it prints on ${reinstalled}`,
    command: { name: 'invite', arg: reinstalled, options: { '--replace-key': true } },
  };
}

/** Has no command, because nobody can type one on a host that is off. */
function bringBack(absent: readonly SilentHost[], inviter: string | undefined): Advice {
  const hosts = absent.map(({ agent }) => agent);
  const causes = [...new Set(absent.map(causeOf))].join('; ');
  const [them, their] = hosts.length === 1 ? ['it', 'its agent'] : ['them', 'their agents'];
  const invite = inviteAgainCommand(hosts.length === 1 ? hosts.join() : 'HOST');
  const newDisk = inviter === undefined ? '' : `. To reinstall a host, run \`${invite}\` on ${inviter}`;
  return {
    action: 'start',
    hosts,
    what: `bring ${formatList(hosts)} back (${causes}): switch ${them} on, and check ${their} and the network. If the disks are whole, nothing is lost${newDisk}`,
  };
}

/** The messages of all hosts begin with their names and URLs, and often end alike. */
function causeOf({ agent, message }: SilentHost): string {
  return withoutRawText(message)
    .replace(`not connected to ${agent}: `, '')
    .replace(/^\S+ at \S+: /, '');
}

function usesTokens(hosts: readonly HostEvidence[]): boolean {
  return hosts.some((host) => host.usesTokens === true);
}
