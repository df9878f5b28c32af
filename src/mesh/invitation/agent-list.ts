import { lookup } from 'node:dns/promises';
import { BlockList, isIPv6 } from 'node:net';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import { shellCommand } from '../../base/text/shell-word.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { Invitation, NewHostRequest, Permission } from '../../formats/agents/new-host.ts';
import type { Signers } from '../../formats/agents/signers.ts';
import type { AuditLog } from '../../host/audit/audit-log.ts';
import {
  fingerprintOf,
  formatAgents,
  listProblem,
  mergeAgents,
  parseAgents,
  updateAgent,
  withoutPeer,
  type KnownAgent,
} from '../../host/identity/known-agents.ts';
import { readIdentity, requireIntactKey, writeAgents } from '../../host/identity/own-identity.ts';
import { endOfTrust, NO_SIGNERS } from '../../host/identity/signers.ts';
import { Invitations } from './invitations.ts';
import { formatToken } from './token-text.ts';

interface AgentListOptions {
  readonly self: string;
  readonly stateDir: string;
  /** The present content of the `SignerList`. */
  readonly signers?: () => Signers;
  readonly audit: Pick<AuditLog, 'append'>;
  readonly clock: Clock;
  readonly log: Log;
  /** Called after each change of the peers, so that the agent connects to them. */
  readonly onChange: () => void;
}

/** A host that asks to join. `certificate` is the PEM of its TLS connection. */
export interface NewHost extends NewHostRequest {
  readonly certificate: string;
  /** The source of the connection. */
  readonly address: string;
}

export interface IssuedToken {
  readonly token: string;
  /** `host:port` of this agent. */
  readonly address: string;
  readonly expiresAt: string;
}

const WRONG_TOKEN = 'the token is wrong';

/** The agents that this host knows by their keys, and the invitations for new ones. */
export class AgentList {
  readonly #options: AgentListOptions;
  readonly #invitations: Invitations;
  readonly #changes = new OneAtATime();
  /** The list from which the mesh has its peers. */
  readonly #opened: readonly KnownAgent[];
  #agents: readonly KnownAgent[];

  private constructor(options: AgentListOptions, invitations: Invitations, agents: readonly KnownAgent[]) {
    this.#options = options;
    this.#invitations = invitations;
    this.#opened = agents;
    this.#agents = agents;
  }

  /** @throws {AgentError} `STATE_DAMAGED`; `CONFIG_INVALID` if this host has no intact key of its own. */
  static async open(options: AgentListOptions): Promise<AgentList> {
    const { self, stateDir, clock } = options;
    const identity = await readIdentity(stateDir);
    if (identity?.agents.some(({ name }) => name === self) !== true)
      throw new AgentError('CONFIG_INVALID', `this host has no key for the agent ${self}`);
    await requireIntactKey(stateDir, self);
    return new AgentList(options, await Invitations.open(stateDir, clock), identity.agents);
  }

  /** The list as text, for peers. */
  get text(): string {
    return formatAgents(this.#agents);
  }

  /** Of all agents, also former ones. */
  get names(): string[] {
    return this.#agents.map(({ name }) => name);
  }

  find(name: string | undefined): KnownAgent | undefined {
    return this.#agents.find((agent) => agent.name === name);
  }

  /**
   * Issues a token for one new host.
   *
   * @throws {AgentError} `PEER_UNKNOWN` if the key to replace belongs to no known agent.
   */
  async invite(permission: Permission, requestedBy: string): Promise<IssuedToken> {
    const { name, replacesKey } = permission;
    if (replacesKey && (name === this.#options.self || this.find(name)?.url === undefined))
      throw new AgentError(
        'PEER_UNKNOWN',
        `${name ?? ''} is not a peer of this agent, so it has no key to replace`,
      );
    const event = { event: 'agent-key', action: 'invited', replacesKey, by: requestedBy } as const;
    await this.#options.audit.append({ ...event, ...(name === undefined ? {} : { agent: name }) });
    const { secret, expiresAt } = await this.#changes.run(() => this.#invitations.create(permission));
    const { url = '', certificates } = this.#own();
    const fingerprint = fingerprintOf(certificates[0]);
    return { token: formatToken({ secret, fingerprint }), address: url.replace('wss://', ''), expiresAt };
  }

  /**
   * Adds a new host that has a valid token. A peer with its present key and address needs none.
   *
   * @returns The list of all agents, for the new host.
   * @throws {AgentError} `JOIN_REFUSED` with the reason.
   */
  async admit(host: NewHost): Promise<string> {
    return await this.#changes.run(async () => {
      const { certificate, name, secret, url } = host;
      if (this.#isPresentPeer(host)) return this.text;
      const certificateSha256 = fingerprintOf(certificate);
      const used = await this.#invitations.use(
        secret,
        { name, certificateSha256 },
        async (invitation) =>
          (await this.#otherSource(host, invitation)) ?? this.#problemOf(host, invitation),
      );
      if (used === undefined) throw new AgentError('JOIN_REFUSED', WRONG_TOKEN);
      const event = { event: 'agent-key', agent: name, certificateSha256 } as const;
      if ('refused' in used) {
        await this.#options.audit.append({ ...event, action: 'refused', reason: used.refused });
        throw new AgentError('JOIN_REFUSED', used.refused);
      }
      const predecessor = this.#otherAgentAt(host)?.name;
      if (predecessor !== undefined)
        await this.#options.audit.append({
          event: 'agent-key',
          action: 'forgotten',
          agent: predecessor,
          by: name,
        });
      await this.#options.audit.append({ ...event, action: 'joined', replacesKey: mayReplace(used, name) });
      const others = predecessor === undefined ? this.#agents : withoutPeer(this.#agents, predecessor);
      await this.#replace(updateAgent(others, { name, url, certificate }));
      return this.text;
    });
  }

  /**
   * Removes an agent whose host left the cluster. The other agents learn of it. With a token, a host can join under this
   * name again.
   *
   * @throws {AgentError} `PEER_UNKNOWN`
   */
  async forget(name: string, requestedBy: string): Promise<void> {
    await this.#changes.run(async () => {
      if (name === this.#options.self || this.find(name)?.url === undefined)
        throw new AgentError('PEER_UNKNOWN', `${name} is not a peer of this agent`);
      const event = { event: 'agent-key', action: 'forgotten', agent: name, by: requestedBy } as const;
      await this.#options.audit.append(event);
      await this.#replace(withoutPeer(this.#agents, name));
    });
  }

  /** Merges the list of an authenticated peer into the own one. @throws {AgentError} `FRAME_INVALID` */
  async learn(peer: string, text: string): Promise<void> {
    if (text === this.text) return;
    let offered: KnownAgent[];
    try {
      offered = parseAgents(text);
    } catch (cause) {
      throw new AgentError('FRAME_INVALID', `the list of agents from ${peer} is invalid`, { cause });
    }
    await this.#changes.run(async () => {
      const { audit, log, self } = this.#options;
      // The link of a forgotten or replaced host stays open until running work has ended. It must not undo the change.
      const linked = this.#opened.find(({ name }) => name === peer);
      if (linked !== undefined && isRevoked(this.find(peer), linked.certificates[0])) return;
      const { agents, isChanged, refused } = mergeAgents(this.#agents, offered, self);
      if (refused.length > 0)
        log.error({ peer, refused }, 'a peer knows other keys for these agents; the known keys stay');
      if (!isChanged) return;
      const problem = listProblem(agents);
      if (problem !== undefined)
        throw new AgentError('FRAME_INVALID', `cannot use the list of agents from ${peer}: ${problem}`);
      for (const { name, certificates } of agents) {
        const known = this.find(name)?.certificates;
        // A former certificate cannot connect, but it can sign copies.
        const isNew = (pem: string, index: number): boolean =>
          index === 0 ? known?.[0] !== pem : known?.includes(pem) !== true;
        const event = { event: 'agent-key', action: 'learned', agent: name, by: peer } as const;
        for (const pem of certificates.filter(isNew))
          await audit.append({ ...event, certificateSha256: fingerprintOf(pem) });
      }
      await this.#replace(agents);
    });
  }

  async close(): Promise<void> {
    await this.#changes.idle();
  }

  #isPresentPeer({ name, url, certificate }: NewHost): boolean {
    const known = this.find(name);
    const isSame = known?.url === url && known.certificates[0] === certificate;
    return isSame && name !== this.#options.self && !this.#isDistrusted(name, certificate);
  }

  #otherAgentAt({ name, url }: NewHost): KnownAgent | undefined {
    return this.#agents.find((agent) => agent.url === url && agent.name !== name);
  }

  async #otherSource({ name, address }: NewHost, invitation: Invitation): Promise<string | undefined> {
    const { from } = invitation;
    if (from === undefined || (await isAddressOf(from, address))) return undefined;
    const invite = shellCommand([
      'lifeboat',
      'invite',
      name,
      ...(mayReplace(invitation, name) ? ['--replace-key'] : []),
      '--from',
      address,
    ]);
    return `the token is for the host at ${from.join(' or ')}, but this request comes from ${address}. If this host shall join, for example through NAT, run \`${invite}\` on ${this.#options.self}`;
  }

  #problemOf(host: NewHost, invitation: Invitation): string | undefined {
    const { name, url, certificate } = host;
    if (name === this.#options.self) return `${name} is the name of the host that you ask`;
    if (invitation.usedBy !== undefined && isRevoked(this.find(name), certificate))
      return 'the token was used, and the host was removed or replaced afterwards';
    if (this.#isDistrusted(name, certificate))
      return `an operator distrusts this key of ${name}. For a new key, remove the directory \`identity\` from the state directory, and join with a new token`;
    return (
      this.#conflictOf(host, invitation) ?? listProblem(updateAgent(this.#agents, { name, url, certificate }))
    );
  }

  /** Returns why the host needs a token that may replace a known agent. */
  #conflictOf(host: NewHost, invitation: Invitation): string | undefined {
    const { name, url, certificate } = host;
    const { self } = this.#options;
    const known = this.find(name);
    if (known?.url !== undefined && known.certificates[0] !== certificate && !mayReplace(invitation, name))
      return `${self} knows another key for ${name}. If ${name} was reinstalled, run \`lifeboat invite ${name} --replace-key\` on ${self}`;
    const other = this.#otherAgentAt(host)?.name;
    if (other === undefined || mayReplace(invitation, other)) return undefined;
    const advice =
      other === self ? '' : `. If ${other} is gone, run \`lifeboat invite --replace-key\` on ${self}`;
    return `${other} already has the address ${url}${advice}`;
  }

  #isDistrusted(name: string, certificate: string): boolean {
    const signers = this.#options.signers?.() ?? NO_SIGNERS;
    return endOfTrust(signers, { name, certificateSha256: fingerprintOf(certificate) }) !== undefined;
  }

  #own(): KnownAgent {
    const own = this.find(this.#options.self);
    if (own === undefined) throw new Error('the list lacks this host, although `open` found it');
    return own;
  }

  async #replace(agents: readonly KnownAgent[]): Promise<void> {
    if (agents === this.#agents) return;
    await writeAgents(this.#options.stateDir, agents);
    this.#agents = agents;
    this.#options.onChange();
  }
}

/** A name that does not resolve has no address. `BlockList` knows all spellings of an IPv6 address. */
async function isAddressOf(hosts: readonly string[], source: string): Promise<boolean> {
  const familyOf = (address: string): 'ipv4' | 'ipv6' => (isIPv6(address) ? 'ipv6' : 'ipv4');
  const known = new BlockList();
  for (const host of hosts) {
    const found = await lookup(host.replace(/^\[(.*)\]$/, '$1'), { all: true }).catch(() => []);
    for (const { address } of found) known.addAddress(address, familyOf(address));
  }
  return known.check(source, familyOf(source));
}

function mayReplace(invitation: Invitation, name: string): boolean {
  return invitation.replacesKey && invitation.name === name;
}

/** Whether an operator removed the host with this certificate, or replaced its key. */
function isRevoked(known: KnownAgent | undefined, certificate: string): boolean {
  if (known?.certificates.includes(certificate) !== true) return false;
  return known.url === undefined || known.certificates[0] !== certificate;
}
