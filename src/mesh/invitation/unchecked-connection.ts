import type { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { connect, type TLSSocket } from 'node:tls';
import { WebSocket } from 'ws';
import { AgentError } from '../../base/errors/agent-error.ts';
import {
  MAX_LIST_CHARS,
  newHostAnswer,
  type NewHostAnswer,
  type NewHostRequest,
} from '../../formats/agents/new-host.ts';
import { parseMessage } from '../../formats/fields/parse-message.ts';
import type { IdentityFiles } from '../../host/identity/own-identity.ts';
import { MESH_PATH } from '../link/dial.ts';
import { JOIN_PATH } from '../serve-join.ts';

/** A connection to an agent whose certificate the caller must still check. */
export interface UncheckedConnection extends Disposable {
  readonly socket: TLSSocket;
  readonly certificate: X509Certificate | undefined;
}

/**
 * Completes the TLS handshake with the listener of an agent, and sends nothing else.
 *
 * @param address - `host:port`
 * @param own - The key to present, if this host has one. TLS 1.3 hides its certificate from listeners.
 * @throws {AgentError} `USAGE` for an invalid address. The errors of the connection.
 */
export async function connectUnchecked(
  address: string,
  own: IdentityFiles | undefined,
  signal: AbortSignal,
): Promise<UncheckedConnection> {
  const key =
    own === undefined ? {} : { cert: await readFile(own.certFile), key: await readFile(own.keyFile) };
  const socket = connect({
    ...parseAddress(address),
    ...key,
    minVersion: 'TLSv1.3',
    rejectUnauthorized: false,
  });
  try {
    await once(socket, 'secureConnect', { signal });
  } catch (error) {
    socket.destroy();
    throw error;
  }
  // A listener that requires a client certificate says so only after the handshake.
  socket.on('error', () => undefined);
  return {
    socket,
    certificate: socket.getPeerX509Certificate(),
    [Symbol.dispose]: () => {
      socket.destroy();
    },
  };
}

/** @throws {AgentError} `USAGE` */
export function parseAddress(address: string): { readonly host: string; readonly port: number } {
  const [, v6, name, port] = /^(?:\[([0-9a-fA-F:.]+)\]|([^\s/:[\]]+)):(\d{1,5})$/.exec(address) ?? [];
  const host = v6 ?? name;
  if (host === undefined) throw new AgentError('USAGE', `${address} is not an address: host:port`);
  return { host, port: Number(port) };
}

/** @throws {AgentError} `FRAME_TOO_LARGE`, `FRAME_INVALID`. The errors of the connection. */
export async function askToJoin(
  { socket }: UncheckedConnection,
  request: NewHostRequest,
  signal: AbortSignal,
): Promise<NewHostAnswer> {
  const sent = httpRequest({ method: 'POST', path: JOIN_PATH, createConnection: () => socket, signal });
  sent.end(JSON.stringify(request));
  const [response] = (await once(sent, 'response', { signal })) as [IncomingMessage];
  return parseMessage(newHostAnswer, JSON.parse(await textOf(response)), 'answer to the request to join');
}

/** Whether the agent opens a link for the key of this connection. */
export async function acceptsLink({ socket }: UncheckedConnection, signal: AbortSignal): Promise<boolean> {
  const link = new WebSocket(`ws://agent${MESH_PATH}`, { createConnection: () => socket });
  link.on('error', () => undefined);
  try {
    await once(link, 'open', { signal });
    return true;
  } catch {
    return false;
  } finally {
    link.terminate();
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
