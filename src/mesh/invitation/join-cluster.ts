import { AgentError, messageOf, systemCodeOf } from '../../base/errors/agent-error.ts';
import { systemClock } from '../../base/time/clock.ts';
import { orTimeout } from '../../base/time/time-limit.ts';
import type { Admission } from '../../formats/agents/new-host.ts';
import { createIdentity } from '../../host/identity/create-identity.ts';
import {
  fingerprintOf,
  formatAgents,
  mergeAgents,
  parseAgents,
  type KnownAgent,
  type MergedAgents,
} from '../../host/identity/known-agents.ts';
import { identityFiles, readIdentity, writeAgents } from '../../host/identity/own-identity.ts';
import { parseToken, type Token } from './token-text.ts';
import { acceptsLink, askToJoin, connectUnchecked } from './unchecked-connection.ts';

export interface NewHostInput {
  /** `host:port` of the agent that issued the token. */
  readonly address: string;
  readonly token: string;
  /** This agent: `agent.name`, and `wss://host:port` where the others reach it. */
  readonly self: { readonly name: string; readonly url: string };
  /** `agent.stateDir`. Must exist, and belong to the user that calls. */
  readonly stateDir: string;
  readonly signal: AbortSignal;
}

export interface Joined extends Omit<Admission, 'agents'> {
  /** The names of the other agents. */
  readonly peers: readonly string[];
}

const TIMEOUT_MS = 10_000;
/** An agent that has just learned of another host opens its listener again. */
const RETRY_FOR_MS = 30_000;
const RETRY_PAUSE_MS = 500;
const NOT_LISTENING = ['ECONNREFUSED', 'ECONNRESET', 'EPIPE'];
/** Sent in place of the secret of a token that the asked agent did not issue. */
const NO_SECRET = '0'.repeat(32);

/**
 * Joins the agents of a cluster: makes the own key if it is missing, presents the token, and stores the certificates of
 * all agents. The running agent then needs a reload. Any token is enough if both hosts know the present key of the other.
 *
 * @throws {AgentError} `USAGE` for an incomplete token or address. `JOIN_REFUSED` with the reason. `PEER_REFUSED` if the
 *   address belongs to another host than the one that issued the token: the token was not sent to it then.
 *   `PEER_UNREACHABLE`.
 */
export async function joinCluster(input: NewHostInput): Promise<Joined> {
  const { self, stateDir } = input;
  const token = parseToken(input.token);
  await createIdentity({ stateDir, ...self });
  const readOwn = async (): Promise<readonly KnownAgent[]> => (await readIdentity(stateDir))?.agents ?? [];
  const { agents: offered, ...settings } = await askUntilListening(input, token, await readOwn());
  const { agents, refused } = mergeAdmitted(await readOwn(), parseAgents(offered), self.name);
  if (refused.length > 0) throw otherKeysError(input, refused);
  await writeAgents(stateDir, agents);
  return {
    ...settings,
    peers: agents.flatMap(({ name, url }) => (name === self.name || !url ? [] : [name])),
  };
}

/**
 * A host whose key the inviter has replaced was reinstalled. The keys that it learned since then can be those of other
 * reinstalled hosts, so the list of the inviter counts. Any other host keeps the keys that it knows.
 */
function mergeAdmitted(
  own: readonly KnownAgent[],
  offered: readonly KnownAgent[],
  self: string,
): MergedAgents {
  const merged = mergeAgents(own, offered, self);
  const versionIn = (agents: readonly KnownAgent[]): number =>
    agents.find(({ name }) => name === self)?.version ?? 0;
  if (versionIn(offered) <= versionIn(own)) return merged;
  const undisputed = own.filter(({ name }) => name === self || !merged.refused.includes(name));
  return mergeAgents(undisputed, offered, self);
}

function otherKeysError({ address, stateDir }: NewHostInput, names: readonly string[]): AgentError {
  const found = `this host knows other keys for ${names.join(', ')} than ${address}, so ${names.join(' and ')} got a new key`;
  const leave = `If this host must leave its present peers instead, remove ${identityFiles(stateDir).caFile}, and repeat the command`;
  const advice = `On a host that was not reinstalled, run \`lifeboat invite --replace-key\`. Run the printed command on ${names.join(' and ')}`;
  return new AgentError('JOIN_REFUSED', `${found}. ${advice}. ${leave}`);
}

async function askUntilListening(
  input: NewHostInput,
  token: Token,
  own: readonly KnownAgent[],
): Promise<Admission> {
  const endMs = systemClock.now() + RETRY_FOR_MS;
  for (;;) {
    try {
      return await ask(input, token, own);
    } catch (error) {
      if (error instanceof AgentError) throw error;
      input.signal.throwIfAborted();
      if (!NOT_LISTENING.includes(systemCodeOf(error) ?? '') || systemClock.now() > endMs) {
        const message = `no answer from the agent at ${input.address}: ${messageOf(error)}`;
        throw new AgentError('PEER_UNREACHABLE', message, { cause: error });
      }
      await systemClock.sleep(RETRY_PAUSE_MS, input.signal);
    }
  }
}

/** The fingerprint in the token, or a known key, replaces the usual checks of TLS. */
async function ask(input: NewHostInput, token: Token, own: readonly KnownAgent[]): Promise<Admission> {
  const { address, stateDir, self } = input;
  const signal = orTimeout(input.signal, TIMEOUT_MS);
  using connection = await connectUnchecked(address, identityFiles(stateDir), signal);
  const fingerprint = connection.certificate === undefined ? '' : fingerprintOf(connection.certificate);
  const isIssuer = fingerprint === token.fingerprint;
  const isPeer = own.some(
    ({ name, url, certificates }) =>
      name !== self.name && url !== undefined && fingerprintOf(certificates[0]) === fingerprint,
  );
  if (!isIssuer && !isPeer) throw otherIssuerError(address);
  const answer = await askToJoin(
    connection,
    { secret: isIssuer ? token.secret : NO_SECRET, ...self },
    signal,
  );
  if ('agents' in answer) return answer;
  if (isPeer && answer.isKeyChecked !== true && (await isLinked(input, fingerprint, signal)))
    return { agents: formatAgents(own) };
  throw isIssuer
    ? new AgentError('JOIN_REFUSED', `${address}: ${answer.refused}`)
    : otherIssuerError(address);
}

/** An agent of release 0.1.0 refuses an old token, also from a host that it knows. */
async function isLinked(input: NewHostInput, fingerprint: string, signal: AbortSignal): Promise<boolean> {
  using connection = await connectUnchecked(input.address, identityFiles(input.stateDir), signal);
  const { certificate } = connection;
  if (certificate === undefined || fingerprintOf(certificate) !== fingerprint) return false;
  return await acceptsLink(connection, signal);
}

function otherIssuerError(address: string): AgentError {
  const found = `the agent at ${address} did not issue this token: it has another key. The token was not sent to it`;
  return new AgentError('PEER_REFUSED', `${found}. Run \`lifeboat invite\` on that host for a new one`);
}
