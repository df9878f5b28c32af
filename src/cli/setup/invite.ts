import { AgentError } from '../../base/agent-error.ts';
import { shellWord } from '../../base/shell-word.ts';
import type { Config } from '../../host/config/config-schema.ts';
import { agentNameOf, type Member } from '../../host/discovery/draft-config.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { makeFirstConfig } from '../host/config-init.ts';
import { readConfig } from '../read-config.ts';
import type { Session } from '../session.ts';
import { isLocal } from './prepare-identity.ts';

export interface InviteOptions {
  readonly replaceKey?: boolean;
}

/** A command that lets one new host join. */
export interface JoinCommand {
  readonly command: string;
  readonly expiresAt: string;
  /** The host that it is meant for, if that is known. Any new host can use it. */
  readonly host?: string;
}

/**
 * Prints a command for one new host. Without a name, prints one for each member of etcd without an agent.
 *
 * @throws {AgentError} `USAGE`; as the method `mesh.invite`.
 */
export async function invite(
  session: Session,
  name: string | undefined,
  { replaceKey = false }: InviteOptions,
  signal: AbortSignal,
): Promise<number> {
  if (replaceKey && name === undefined)
    throw new AgentError('USAGE', '--replace-key requires the name of the agent');
  const missing = name === undefined ? await findMissing(session, signal) : [];
  const joins =
    missing.length > 0
      ? await inviteAll(session, missing, signal)
      : [await issue(session, { replaceKey, ...(name === undefined ? {} : { name }) }, signal)];
  session.print({ joins }, () => joinText(joins));
  return 0;
}

async function findMissing({ configFile }: Session, signal: AbortSignal): Promise<string[]> {
  return await hostsWithoutAgent(await readConfig(configFile, { toleratesMixture: true }), signal);
}

/** Returns the hosts of the members of etcd that no known agent belongs to. Empty if etcd is not found on this host. */
export async function hostsWithoutAgent(config: Config, signal: AbortSignal): Promise<string[]> {
  const target = configuredKind(config).etcdTarget;
  try {
    const { others } = await makeFirstConfig({ target }, 'config.yaml', signal);
    return others
      .filter((member) => !config.mesh.peers.some((peer) => isAgentOf(peer, member)))
      .map((member) => agentNameOf(member) ?? member.peerUrls.join(', '));
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof AgentError) return [];
    throw error;
  }
}

function isAgentOf({ name, url }: Config['mesh']['peers'][number], member: Member): boolean {
  const host = new URL(url).hostname;
  return (
    name === agentNameOf(member) || member.peerUrls.some((peerUrl) => new URL(peerUrl).hostname === host)
  );
}

export async function inviteAll(
  session: Session,
  hosts: readonly string[],
  signal: AbortSignal,
): Promise<JoinCommand[]> {
  const joins: JoinCommand[] = [];
  for (const host of hosts) joins.push({ ...(await issue(session, { replaceKey: false }, signal)), host });
  return joins;
}

async function issue(
  session: Session,
  permission: { readonly replaceKey: boolean; readonly name?: string },
  signal: AbortSignal,
): Promise<JoinCommand> {
  const { requestedBy } = session.surroundings;
  const { address, token, expiresAt } = await session.call(
    'mesh.invite',
    { ...permission, requestedBy },
    { signal },
  );
  if (isLocal(`wss://${address}`)) {
    const message = `other hosts cannot reach this agent, because it listens on ${address}. Set mesh.listen to 0.0.0.0:7400 and etcd.peerUrls to the URLs that the other members use. Then run \`lifeboat init\` here`;
    throw new AgentError('CONFIG_INVALID', message);
  }
  return { command: `lifeboat join ${shellWord(address)} ${shellWord(token)}`, expiresAt };
}

/** Lists the commands with their hosts. */
export function joinText(joins: readonly JoinCommand[]): string[] {
  const head =
    joins.length === 1
      ? 'Install the package on the new host, then run this command there. It works once, for one hour:'
      : 'Install the package on the other hosts, then run one of these commands on each. Each works once, for one hour:';
  return [
    head,
    ...joins.flatMap(({ command, host }) => [
      ...(host === undefined ? [] : [`  # on ${host}`]),
      `  ${command}`,
    ]),
  ];
}
