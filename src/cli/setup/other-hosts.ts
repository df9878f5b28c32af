import { AgentError } from '../../base/errors/agent-error.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { agentNameOf, type Member } from '../../host/discovery/draft-config/draft-config.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { findsAgent } from '../../mesh/invitation/find-agent.ts';
import { makeFirstConfig } from '../host/config-init.ts';
import { isLocal } from './prepare-identity.ts';

export interface MemberHost {
  readonly name: string;
  /** Where the other hosts reach it. */
  readonly urls: readonly string[];
}

/** The hosts of the members of etcd that are no peers of this agent. */
export interface OtherHosts {
  readonly withAgent: readonly string[];
  /** Also those that are off. */
  readonly withoutAgent: readonly MemberHost[];
  /** The cluster can have further hosts. */
  readonly mayLackMembers: boolean;
}

interface FoundMembers extends Pick<OtherHosts, 'mayLackMembers'> {
  readonly members: readonly Member[];
}

const NONE: FoundMembers = { members: [], mayLackMembers: false };

/** Returns the hosts of the members of etcd that no known agent belongs to. Empty if etcd is not found on this host. */
export async function hostsWithoutAgent(config: Config, signal: AbortSignal): Promise<MemberHost[]> {
  return (await membersWithoutAgent(config, signal)).members.map(hostOf);
}

/** Asks each host whether an agent runs there, at the port of this agent. With `mesh.tls`, asks no host. */
export async function askOtherHosts(config: Config, signal: AbortSignal): Promise<OtherHosts> {
  const { members, mayLackMembers } =
    config.mesh.tls?.isPinned === true ? await membersWithoutAgent(config, signal) : NONE;
  const ask = async ({ peerUrls }: Member): Promise<boolean> => {
    const url = peerUrls.find((peerUrl) => !isLocal(peerUrl));
    return (
      url !== undefined && (await findsAgent(`${new URL(url).hostname}:${config.mesh.listen.port}`, signal))
    );
  };
  const found = await Promise.all(members.map(ask));
  return {
    mayLackMembers,
    withAgent: members.filter((_, index) => found[index]).map(hostNameOf),
    withoutAgent: members.filter((_, index) => !found[index]).map(hostOf),
  };
}

/** Tells a host without peers how to join the agents that already run. */
export function joinAdvice(hosts: readonly string[]): string {
  const [found, where] =
    hosts.length === 1
      ? ['an agent runs', 'there']
      : ['agents run', 'on one of them that was not reinstalled'];
  return `${found} on ${hosts.join(', ')}. Run \`lifeboat invite\` ${where}, and run the printed command here`;
}

async function membersWithoutAgent(config: Config, signal: AbortSignal): Promise<FoundMembers> {
  const target = configuredKind(config).etcdTarget;
  try {
    const { others, mayLackMembers } = await makeFirstConfig({ target }, 'config.yaml', signal);
    const members = others.filter((member) => !config.mesh.peers.some((peer) => isAgentOf(peer, member)));
    return { members, mayLackMembers };
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof AgentError) return NONE;
    throw error;
  }
}

function hostOf(member: Member): MemberHost {
  return { name: hostNameOf(member), urls: member.peerUrls };
}

function hostNameOf(member: Member): string {
  return agentNameOf(member) ?? member.peerUrls.join(', ');
}

function isAgentOf({ name, url }: Config['mesh']['peers'][number], member: Member): boolean {
  const host = new URL(url).hostname;
  return (
    name === agentNameOf(member) || member.peerUrls.some((peerUrl) => new URL(peerUrl).hostname === host)
  );
}
