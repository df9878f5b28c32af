import { X509Certificate } from 'node:crypto';
import { writtenByNewer } from '../../base/encodings/stored-json.ts';
import { formatTooNew } from '../../base/files/state-file.ts';
import { MAX_LIST_CHARS } from '../../formats/agents/new-host.ts';

/** An agent of this etcd cluster, as the file `agents.pem` records it. */
export interface KnownAgent {
  readonly name: string;
  /** `wss://host:port`. Missing if the agent is no peer any more, or not yet again. */
  readonly url?: string;
  /** Grows with each change of the entry. Hosts adopt the entry with the higher version. */
  readonly version: number;
  /** PEM, the present certificate first. The others only prove who signed older copies of snapshots. */
  readonly certificates: readonly [string, ...string[]];
}

export interface MergedAgents {
  readonly agents: readonly KnownAgent[];
  readonly isChanged: boolean;
  /** Names whose offered entry was refused, because it has another key or URL and no higher version. */
  readonly refused: readonly string[];
}

/** All agents of a cluster, including this one. */
const MAX_AGENTS = 32;
const MAX_CERTIFICATES = 8;
/** Of one offer. A peer must not use up the versions, because an operator needs higher ones. */
const MAX_VERSION_STEP = 1000;
/** Of an entry from a recovery file. It adds certificates, and never replaces an entry of a running host. */
export const FORMER_VERSION = 0;

const NAME = /^(?=.{1,63}$)[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$/;
const URL_OF_AGENT = /^wss:\/\/(\[[0-9a-fA-F:.]{2,45}\]|[A-Za-z0-9._-]{1,253}):\d{1,5}$/;
const ENTRY =
  /^agent (\S+) (\S+) (\d{1,15})\n((?:-----BEGIN CERTIFICATE-----\n[A-Za-z0-9+/=\n]+-----END CERTIFICATE-----\n)+)/gm;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n/g;
/** The first line of the list from version 2 on. Version 1 does not have this line. */
const NEWER_VERSION = /^version (\d{1,9}) (\S+)\n/;
const NO_URL = '-';

/**
 * Formats the list as PEM. The lines between the certificates contain the other fields. OpenSSL ignores them, so the
 * same file is the list of trusted certificates for TLS.
 */
export function formatAgents(agents: readonly KnownAgent[]): string {
  return agents
    .map(
      ({ name, url = NO_URL, version, certificates }) =>
        `agent ${name} ${url} ${version}\n${certificates.join('')}`,
    )
    .join('');
}

/**
 * Parses the text of `formatAgents`.
 *
 * @throws {Error} With the problem, if the text is anything else. `FORMAT_TOO_NEW` as `AgentError`.
 */
export function parseAgents(text: string): KnownAgent[] {
  if (text.length > MAX_LIST_CHARS) throw new Error('the list of agents is too long');
  const [, newer, writtenBy] = NEWER_VERSION.exec(text) ?? [];
  if (newer !== undefined)
    throw formatTooNew('the list of agents', writtenByNewer(Number(newer), { writtenBy }));
  const agents = [...text.matchAll(ENTRY)].map(([, name = '', url = '', version, pem = '']): KnownAgent => {
    const [first = '', ...others] = pem.match(CERTIFICATE) ?? [];
    return {
      name,
      ...(url === NO_URL ? {} : { url }),
      version: Number(version),
      certificates: [first, ...others],
    };
  });
  if (formatAgents(agents) !== text) throw new Error('the text is not a list of agents');
  const problem = listProblem(agents);
  if (problem !== undefined) throw new Error(problem);
  return agents;
}

/**
 * Merges the list of another agent into the own one. An entry with a higher version replaces the known one. A different
 * key with the same version is refused: two hosts use one name, and an operator must decide.
 *
 * @param self - Only this host changes its own key.
 */
export function mergeAgents(
  known: readonly KnownAgent[],
  offered: readonly KnownAgent[],
  self: string,
): MergedAgents {
  const agents = new Map(known.map((agent) => [agent.name, agent]));
  const refused: string[] = [];
  for (const offer of offered) {
    const own = agents.get(offer.name);
    const merged = own === undefined ? newEntry(offer, agents.size) : mergeEntry(own, offer, self);
    if (merged === undefined) refused.push(offer.name);
    else agents.set(offer.name, merged);
  }
  const merged = sorted([...agents.values()]);
  return { agents: merged, isChanged: formatAgents(merged) !== formatAgents(known), refused };
}

function newEntry(offer: KnownAgent, count: number): KnownAgent | undefined {
  return count < MAX_AGENTS && offer.version <= MAX_VERSION_STEP ? offer : undefined;
}

/** Returns `undefined` if the offer is refused. */
function mergeEntry(own: KnownAgent, offer: KnownAgent, self: string): KnownAgent | undefined {
  const [present] = own.certificates;
  if (offer.version === FORMER_VERSION) return withFormer(own, offer);
  if (offer.version > own.version + MAX_VERSION_STEP) return undefined;
  const isOwnKey = offer.name !== self || offer.certificates[0] === present;
  if (offer.version > own.version && isOwnKey) return withFormer(offer, own);
  if (offer.certificates[0] === present && offer.url === own.url) return withFormer(own, offer);
  return offer.version >= own.version ? undefined : own;
}

/**
 * Adds an agent, or gives a known one another URL or key. Returns the same list if nothing changes. Its earlier
 * certificates stay.
 */
export function updateAgent(
  known: readonly KnownAgent[],
  { name, url, certificate }: { readonly name: string; readonly url: string; readonly certificate: string },
): readonly KnownAgent[] {
  const before = known.find((agent) => agent.name === name);
  if (before?.url === url && before.certificates[0] === certificate) return known;
  const changed: KnownAgent = { name, url, version: (before?.version ?? 0) + 1, certificates: [certificate] };
  const others = known.filter((agent) => agent !== before);
  return sorted([...others, before === undefined ? changed : withFormer(changed, before)]);
}

/** Ends the role of an agent as a peer. Its certificates stay, so that the copies that it signed stay valid. */
export function withoutPeer(known: readonly KnownAgent[], name: string): readonly KnownAgent[] {
  return known.map((agent) => {
    if (agent.name !== name || agent.url === undefined) return agent;
    const { url: _, ...former } = agent;
    return { ...former, version: agent.version + 1 };
  });
}

function sorted(agents: readonly KnownAgent[]): KnownAgent[] {
  return agents.toSorted((one, other) => (one.name < other.name ? -1 : 1));
}

/** Keeps the earlier certificates, so that the copies that they signed stay valid. */
function withFormer(agent: KnownAgent, former: KnownAgent): KnownAgent {
  const [present, ...others] = agent.certificates;
  const all = [...new Set([...others, ...former.certificates])].filter((one) => one !== present);
  return { ...agent, certificates: [present, ...all.slice(0, MAX_CERTIFICATES - 1)] };
}

/** SHA-256 of a certificate, in lower-case hex. */
export function fingerprintOf(certificate: string | X509Certificate): string {
  const parsed = typeof certificate === 'string' ? new X509Certificate(certificate) : certificate;
  return parsed.fingerprint256.replaceAll(':', '').toLowerCase();
}

/**
 * Returns why a certificate cannot be the identity of this agent. It must have exactly one name, and must not be able to
 * sign other certificates: it will be in the list of trusted ones.
 */
export function certificateProblem(certificate: X509Certificate, name: string): string | undefined {
  if (certificate.subjectAltName !== `DNS:${name}`) return `its only name must be ${name}`;
  if (certificate.ca || certificate.checkIssued(certificate)) return 'it can sign other certificates';
  if (certificate.publicKey.asymmetricKeyDetails?.namedCurve !== 'prime256v1') return 'its key is not P-256';
  return certificate.verify(certificate.publicKey) ? undefined : 'it is not self-signed';
}

/** Returns why these entries cannot be one list. */
export function listProblem(agents: readonly KnownAgent[]): string | undefined {
  if (agents.length > MAX_AGENTS) return `there are more than ${MAX_AGENTS} agents`;
  if (new Set(agents.map(({ name }) => name)).size < agents.length) return 'two agents have the same name';
  const subjects = new Set<string>();
  for (const agent of agents) {
    const problem = agentProblem(agent, subjects);
    if (problem !== undefined) return `${agent.name.slice(0, 64)}: ${problem}`;
  }
  return undefined;
}

/** @param subjects - Those of the certificates so far. OpenSSL finds only one certificate for each subject. */
function agentProblem({ name, url, certificates }: KnownAgent, subjects: Set<string>): string | undefined {
  if (!NAME.test(name) || name === 'localhost') return 'the name is invalid';
  if (url !== undefined && !(URL_OF_AGENT.test(url) && URL.canParse(url))) return 'the URL is invalid';
  if (certificates.length > MAX_CERTIFICATES) return `it has more than ${MAX_CERTIFICATES} certificates`;
  for (const pem of certificates) {
    const certificate = new X509Certificate(pem);
    const problem = certificateProblem(certificate, name);
    if (problem !== undefined) return `its certificate is not valid: ${problem}`;
    if (subjects.has(certificate.subject)) return 'its certificate has the subject of another one';
    subjects.add(certificate.subject);
  }
  return undefined;
}
