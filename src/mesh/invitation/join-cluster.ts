import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { connect, type TLSSocket } from 'node:tls';
import { AgentError, messageOf, systemCodeOf } from '../../base/agent-error.ts';
import { systemClock } from '../../base/clock.ts';
import { newHostAnswer, MAX_LIST_CHARS } from '../../formats/new-host.ts';
import { parseMessage } from '../../formats/parse-message.ts';
import { createIdentity } from '../../host/identity/create-identity.ts';
import { fingerprintOf, mergeAgents, parseAgents } from '../../host/identity/known-agents.ts';
import { identityFiles, readIdentity, writeAgents } from '../../host/identity/own-identity.ts';
import { JOIN_PATH } from '../serve-join.ts';
import { parseToken } from './token-text.ts';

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

const TIMEOUT_MS = 10_000;
/** An agent that has just learned of another host opens its listener again. */
const RETRY_FOR_MS = 30_000;
const RETRY_PAUSE_MS = 500;
const NOT_LISTENING = ['ECONNREFUSED', 'ECONNRESET', 'EPIPE'];

/**
 * Joins the agents of a cluster: makes the own key if it is missing, presents the token, and stores the certificates of
 * all agents. The running agent then needs a reload. Can be repeated with the same token after a failure.
 *
 * @returns The names of the other agents.
 * @throws {AgentError} `USAGE` for an incomplete token or address. `JOIN_REFUSED` with the reason. `PEER_REFUSED` if the
 *   address belongs to another host than the one that issued the token: nothing was sent to it then. `PEER_UNREACHABLE`.
 */
export async function joinCluster(input: NewHostInput): Promise<{ readonly peers: readonly string[] }> {
  const { self, stateDir } = input;
  const { secret, fingerprint } = parseToken(input.token);
  await createIdentity({ stateDir, ...self });
  const agents = parseAgents(await askUntilListening(input, { secret, fingerprint }));
  const own = await readIdentity(stateDir);
  const merged = mergeAgents(own?.agents ?? [], agents, self.name);
  if (merged.refused.length > 0) {
    const found = `this host knows other keys for ${merged.refused.join(', ')} than ${input.address}`;
    const advice = `To forget them, remove ${identityFiles(stateDir).caFile}, and repeat the command`;
    throw new AgentError('JOIN_REFUSED', `${found}. ${advice}`);
  }
  await writeAgents(stateDir, merged.agents);
  return { peers: merged.agents.flatMap(({ name, url }) => (name === self.name || !url ? [] : [name])) };
}

interface Wanted {
  readonly secret: string;
  readonly fingerprint: string;
}

async function askUntilListening(input: NewHostInput, wanted: Wanted): Promise<string> {
  const endMs = systemClock.now() + RETRY_FOR_MS;
  for (;;) {
    try {
      return await ask(input, wanted);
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

async function ask(input: NewHostInput, { secret, fingerprint }: Wanted): Promise<string> {
  const signal = AbortSignal.any([input.signal, AbortSignal.timeout(TIMEOUT_MS)]);
  const socket = await connectTo(input, signal);
  try {
    const found = socket.getPeerX509Certificate();
    if (found === undefined || fingerprintOf(found) !== fingerprint) {
      throw new AgentError(
        'PEER_REFUSED',
        `the agent at ${input.address} did not issue this token: it has another key. Nothing was sent to it`,
      );
    }
    const sent = httpRequest({ method: 'POST', path: JOIN_PATH, createConnection: () => socket, signal });
    sent.end(JSON.stringify({ secret, ...input.self }));
    const [response] = (await once(sent, 'response', { signal })) as [IncomingMessage];
    const answer = parseMessage(
      newHostAnswer,
      JSON.parse(await textOf(response)),
      'answer to the request to join',
    );
    if ('agents' in answer) return answer.agents;
    throw new AgentError('JOIN_REFUSED', `${input.address}: ${answer.refused}`);
  } finally {
    socket.destroy();
  }
}

/** @throws {AgentError} `USAGE` */
function parseAddress(address: string): { readonly host: string; readonly port: number } {
  const [, v6, name, port] = /^(?:\[([0-9a-fA-F:.]+)\]|([^\s/:[\]]+)):(\d{1,5})$/.exec(address) ?? [];
  const host = v6 ?? name;
  if (host === undefined) throw new AgentError('USAGE', `${address} is not an address: host:port`);
  return { host, port: Number(port) };
}

async function connectTo({ address, stateDir }: NewHostInput, signal: AbortSignal): Promise<TLSSocket> {
  const { certFile, keyFile } = identityFiles(stateDir);
  const [cert, key] = await Promise.all([readFile(certFile), readFile(keyFile)]);
  // The fingerprint in the token replaces the usual checks. TLS 1.3 hides the own certificate from listeners.
  const options = {
    ...parseAddress(address),
    cert,
    key,
    minVersion: 'TLSv1.3',
    rejectUnauthorized: false,
  } as const;
  const socket = connect(options);
  try {
    await once(socket, 'secureConnect', { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

async function textOf(response: IncomingMessage): Promise<string> {
  let text = '';
  for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
    text += chunk;
    // JSON has two characters for each newline in the list.
    if (text.length > 2 * MAX_LIST_CHARS) throw new AgentError('FRAME_TOO_LARGE', 'the answer is too long');
  }
  return text;
}
