import { isIP } from 'node:net';
import { AgentError } from '../../base/errors/agent-error.ts';
import { shellCommand } from '../../base/text/shell-word.ts';
import type { ControlParams } from '../../formats/methods/control.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { readConfig } from '../read-config.ts';
import type { Session } from '../session.ts';
import { askYesOrNo } from '../terminal/confirm.ts';
import { verbatim } from '../terminal/printable.ts';
import { indent } from '../terminal/table.ts';
import { hostsWithoutAgent, type MemberHost } from './other-hosts.ts';
import { isLocal } from './prepare-identity.ts';

export interface InviteOptions {
  readonly replaceKey?: boolean;
  readonly from?: string;
}

/** A command that lets one new host join. */
export interface JoinCommand {
  /** Has the token as an argument, which sudo logs. Programs should use `address` and `token`. */
  readonly command: string;
  readonly address: string;
  readonly token: string;
  /** Only a host with one of these names or addresses can use it. If missing, any host can. */
  readonly from?: readonly string[];
  readonly expiresAt: string;
  /** The host that it is meant for, if that is known. */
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
  { replaceKey = false, from }: InviteOptions,
  signal: AbortSignal,
): Promise<number> {
  requireUsableSource(name, from);
  const config = await readConfig(session.configFile, { toleratesMixture: true });
  const silent = config.mesh.tls?.isPinned === true ? await silentPeers(session, name, signal) : [];
  const replaces = replaceKey || (await askToReplace(session, silent));
  const joins =
    name === undefined
      ? await inviteNeeded(
          session,
          config,
          { replaced: replaces ? silent : [], wasAsked: !replaceKey },
          signal,
        )
      : [
          await issue(
            session,
            { name, replaceKey: replaces, ...(await sourceOf({ name, from }, config, signal)) },
            signal,
          ),
        ];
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

function requireUsableSource(name: string | undefined, from: string | undefined): void {
  if (from === undefined) return;
  if (name === undefined) throw new AgentError('USAGE', '--from needs the name of the agent that may join');
  if (isIP(from) === 0) throw new AgentError('USAGE', `--from ${from}: must be an IP address`);
}

/** Returns from where an agent may join: the given address, or that of the peer or member with its name. */
async function sourceOf(
  { name, from }: { readonly name: string; readonly from?: string | undefined },
  config: Config,
  signal: AbortSignal,
): Promise<Pick<TokenRequest, 'from'>> {
  if (from !== undefined) return { from: [from] };
  const peer = config.mesh.peers.find((each) => each.name === name);
  if (peer !== undefined) return fromUrls([peer.url]);
  return fromUrls((await hostsWithoutAgent(config, signal)).find((host) => host.name === name)?.urls ?? []);
}

function fromUrls(urls: readonly string[]): Pick<TokenRequest, 'from'> {
  return urls.length === 0 ? {} : { from: [...new Set(urls.map((url) => new URL(url).hostname))] };
}

/** `replaced`: the peers that may get a new key. `wasAsked`: the operator has only said yes to that. */
async function inviteNeeded(
  session: Session,
  config: Config,
  { replaced, wasAsked }: { readonly replaced: readonly string[]; readonly wasAsked: boolean },
  signal: AbortSignal,
): Promise<JoinCommand[]> {
  const ofPeers: JoinCommand[] = [];
  for (const name of replaced) {
    const request = {
      name,
      replaceKey: true,
      orNewHost: true,
      ...(await sourceOf({ name }, config, signal)),
    };
    ofPeers.push({ ...(await issue(session, request, signal)), host: name });
  }
  const ofMembers = await inviteAll(session, await hostsWithoutAgent(config, signal), signal);
  // The host that takes the place of a lost one can have any address.
  const needsOpen = ofMembers.length === 0 && (wasAsked || ofPeers.length === 0);
  return [
    ...ofPeers,
    ...ofMembers,
    ...(needsOpen ? [await issue(session, { replaceKey: false }, signal)] : []),
  ];
}

export async function inviteAll(
  session: Session,
  hosts: readonly MemberHost[],
  signal: AbortSignal,
): Promise<JoinCommand[]> {
  const joins: JoinCommand[] = [];
  for (const { name: host, urls } of hosts)
    joins.push({ ...(await issue(session, { replaceKey: false, ...fromUrls(urls) }, signal)), host });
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
  const command = shellCommand(['lifeboat', 'join', address, token, ...joinOptions(config)]);
  return {
    command,
    address,
    token,
    expiresAt,
    ...(request.from && { from: request.from }),
    ...(request.replaceKey ? { replacesKey: true } : {}),
  };
}

function joinOptions(config: Config): string[] {
  return configuredKind(config).controlsEtcd ? [] : ['--backups-only'];
}

/** Lists the commands with their hosts. The token stands apart, so that no shell and no sudo sees it. */
export function joinText(joins: readonly JoinCommand[], config: Config): string[] {
  const needsCredentials = config.snapshots.offsite?.s3?.credentialsFile !== undefined;
  return [
    'Run each command on its host, and paste its token when it asks. A new host needs the package first. A token works once, for one hour.',
    ...(needsCredentials
      ? ['Each host also needs the credentials of the bucket: add `--s3-credentials FILE`.']
      : []),
    ...joins.flatMap(({ address, token, host, from }) => [
      '',
      from === undefined
        ? '  # on any one host: whoever uses this token first is let in'
        : `  # on ${host ?? 'the invited host'}, only from ${from.join(' or ')}`,
      `  ${shellCommand(['lifeboat', 'join', address, ...joinOptions(config)])}`,
      ...indent(verbatim([`token: ${token}`])),
    ]),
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
