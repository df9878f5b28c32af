import { AgentError } from '../../base/agent-error.ts';
import { shellCommand } from '../../base/shell-word.ts';
import type { ControlParams } from '../../formats/control.ts';
import type { Config } from '../../host/config/config-schema.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { readConfig } from '../read-config.ts';
import type { Session } from '../session.ts';
import { askYesOrNo } from '../terminal/confirm.ts';
import { hostsWithoutAgent } from './other-hosts.ts';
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
  /** It may replace the key of `host`, or of the agent that the operator named. */
  readonly replacesKey?: boolean;
}

type TokenRequest = Omit<ControlParams<'mesh.invite'>, 'requestedBy'>;

/**
 * Prints a command for the named host. Without a name, prints one for each member of etcd without an agent, and for each
 * lost peer whose key the operator wants to replace.
 *
 * @throws {AgentError} `USAGE`, `CANCELLED`; as the method `mesh.invite`.
 */
export async function invite(
  session: Session,
  name: string | undefined,
  { replaceKey = false }: InviteOptions,
  signal: AbortSignal,
): Promise<number> {
  const config = await readConfig(session.configFile, { toleratesMixture: true });
  const silent = config.mesh.tls?.isPinned === true ? await silentPeers(session, name, signal) : [];
  const replaces = replaceKey || (await askToReplace(session, silent));
  const joins =
    name === undefined
      ? await inviteNeeded(session, config, replaces ? silent : undefined, signal)
      : [await issue(session, { name, replaceKey: replaces }, signal)];
  const notConnected = replaces ? [] : silent;
  session.print({ joins, notConnected }, () => [...joinText(joins, config), ...replaceText(notConnected)]);
  return 0;
}

async function silentPeers(
  session: Session,
  only: string | undefined,
  signal: AbortSignal,
): Promise<string[]> {
  const { peers } = await session.call('status', {}, { signal });
  const silent = peers.filter(({ state }) => state !== 'connected').map(({ name }) => name);
  return silent.filter((name) => only === undefined || name === only);
}

async function askToReplace(session: Session, silent: readonly string[]): Promise<boolean> {
  if (silent.length === 0 || !session.canAsk) return false;
  session.printText([`Not connected: ${silent.join(', ')}. A host that lost its disk has a new key.`]);
  return await askYesOrNo(session, `Accept a new key from ${silent.join(' and ')}?`);
}

/** @param replaced - The peers that may get a new key. `undefined` if the operator has not allowed that. */
async function inviteNeeded(
  session: Session,
  config: Config,
  replaced: readonly string[] | undefined,
  signal: AbortSignal,
): Promise<JoinCommand[]> {
  const joins: JoinCommand[] = [];
  for (const host of replaced ?? [])
    joins.push({
      ...(await issue(session, { name: host, replaceKey: true, orNewHost: true }, signal)),
      host,
    });
  joins.push(...(await inviteAll(session, await hostsWithoutAgent(config, signal), signal)));
  return joins.length > 0 ? joins : [await issue(session, { replaceKey: false }, signal)];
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

async function issue(session: Session, request: TokenRequest, signal: AbortSignal): Promise<JoinCommand> {
  const { requestedBy } = session.surroundings;
  const { address, token, expiresAt } = await session.call(
    'mesh.invite',
    { ...request, requestedBy },
    { signal },
  );
  if (isLocal(`wss://${address}`)) {
    const message = `other hosts cannot reach this agent, because it listens on ${address}. Set mesh.listen to 0.0.0.0:7400 and etcd.peerUrls to the URLs that the other members use. Then run \`lifeboat init\` here`;
    throw new AgentError('CONFIG_INVALID', message);
  }
  const config = await readConfig(session.configFile, { toleratesMixture: true });
  const options = configuredKind(config).controlsEtcd ? [] : ['--backups-only'];
  const command = shellCommand(['lifeboat', 'join', address, token, ...options]);
  return { command, expiresAt, ...(request.replaceKey ? { replacesKey: true } : {}) };
}

/** Lists the commands with their hosts. */
export function joinText(joins: readonly JoinCommand[], { snapshots }: Config): string[] {
  const head =
    joins.length === 1
      ? 'Install the package on the new host, then run this command there. It works once, for one hour:'
      : 'Install the package on the other hosts, then run one of these commands on each. Each works once, for one hour:';
  const needsCredentials = snapshots.offsite?.s3?.credentialsFile !== undefined;
  return [
    head,
    ...joins.flatMap(({ command, host, replacesKey }) => [
      ...(host === undefined
        ? []
        : [`  # on ${host}${replacesKey === true ? ', or on a new host in its place' : ''}`]),
      `  ${command}`,
    ]),
    ...(needsCredentials
      ? ['Add `--s3-credentials FILE` to give the host the credentials of the bucket.']
      : []),
  ];
}

function replaceText(silent: readonly string[]): string[] {
  if (silent.length === 0) return [];
  return [
    '',
    `Not connected: ${silent.join(', ')}. For a host that was reinstalled under its old name, run this here instead:`,
    '  lifeboat invite --replace-key',
  ];
}
