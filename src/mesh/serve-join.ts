import type { IncomingMessage, ServerResponse } from 'node:http';
import { TLSSocket } from 'node:tls';
import { AgentError } from '../base/errors/agent-error.ts';
import { newHostRequest } from '../formats/agents/new-host.ts';
import { parseMessage } from '../formats/fields/parse-message.ts';
import { refuse } from './files/file-server.ts';
import type { AdmitHost } from './mesh-options.ts';
import type { UnauthenticatedConnections } from './unauthenticated-connections.ts';

export const JOIN_PATH = '/v1/join';

const MAX_BODY_BYTES = 2048;

/**
 * Serves `POST /v1/join`, the only request that a client without a known certificate can make. The connection still
 * counts as unauthenticated, and its time limit stays.
 */
export async function serveJoin(
  request: IncomingMessage,
  response: ServerResponse,
  {
    admit,
    unauthenticated,
  }: {
    readonly admit: AdmitHost;
    readonly unauthenticated: Pick<UnauthenticatedConnections, 'report'>;
  },
): Promise<void> {
  const { socket } = request;
  const certificate = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
  const address = (socket.remoteAddress ?? '').replace(/^::ffff:(?=\d+\.)/, '');
  if (request.method !== 'POST' || certificate === undefined) {
    refuse(response, 403, 'a POST request with a client certificate is required');
    return;
  }
  try {
    const host = parseMessage(newHostRequest, JSON.parse(await readBody(request)), 'request to join');
    answer(response, 200, await admit({ ...host, certificate: certificate.toString(), address }));
  } catch (error) {
    const isExpected = error instanceof AgentError || error instanceof SyntaxError;
    if (!isExpected) throw error;
    unauthenticated.report(socket, `refused to join: ${error.message}`);
    answer(response, 403, { refused: error.message.slice(0, 1000), isKeyChecked: true });
  }
}

/** @throws {AgentError} `FRAME_TOO_LARGE`; `FRAME_INVALID` if the client closes the connection. */
async function readBody(request: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  try {
    for await (const chunk of request as AsyncIterable<Buffer>) {
      sizeBytes += chunk.length;
      if (sizeBytes > MAX_BODY_BYTES)
        throw new AgentError('FRAME_TOO_LARGE', `the request has more than ${MAX_BODY_BYTES} bytes`);
      chunks.push(chunk);
    }
  } catch (error) {
    if (error instanceof AgentError) throw error;
    throw new AgentError('FRAME_INVALID', 'the request is incomplete', { cause: error });
  }
  return Buffer.concat(chunks).toString();
}

function answer(response: ServerResponse, status: number, body: object): void {
  const text = JSON.stringify(body);
  response.writeHead(status, {
    'Content-Type': 'application/json',
    'Content-Length': Buffer.byteLength(text),
    Connection: 'close',
  });
  response.end(text);
}
