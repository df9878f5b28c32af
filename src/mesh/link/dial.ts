import { once } from 'node:events';
import type { ClientRequest, IncomingMessage } from 'node:http';
import { WebSocket, type ClientOptions } from 'ws';
import { AgentError, systemCodeOf } from '../../base/errors/agent-error.ts';
import { explainConnectionText } from '../../base/errors/connection-failure.ts';
import { mismatchError } from '../../base/errors/key-mismatch.ts';
import type { MeshPeer, MeshSettings } from '../mesh-options.ts';
import { expectPeer, OTHER_KEY } from '../peer-certificate.ts';
import { readTlsMaterial } from '../tls-material.ts';
import { FrameSocket } from './frame-socket.ts';

export const MESH_PATH = '/v1/mesh';

const MAX_BODY_CHARS = 512;
/** How `allowedPeersOf` refuses a key that it does not know, in all releases. */
const UNKNOWN_KEY = /a client certificate .* is required/;

/**
 * Opens a WebSocket to a peer, without the greeting. Reads the certificates on each call, so that
 * renewed ones are used.
 *
 * @throws {AgentError} `PEER_UNREACHABLE`. `PEER_REFUSED` if one side rejects the certificate of
 *   the other. `FILE_UNREADABLE` and `CONFIG_INVALID` for the agent's own certificate. Also the
 *   reason of the signal.
 */
export async function dial(
  peer: MeshPeer,
  settings: MeshSettings,
  signal: AbortSignal,
): Promise<FrameSocket> {
  const options = await dialOptions(peer, settings);
  signal.throwIfAborted();
  const socket = new WebSocket(new URL(MESH_PATH, peer.url), options);
  const frames = new FrameSocket(socket, settings.clock, settings.limits.maxFrameBytes);
  const cut = (): void => {
    socket.terminate();
  };
  signal.addEventListener('abort', cut, { once: true });
  try {
    await Promise.race([once(socket, 'open'), rejectedUpgrade(peer, settings.self, socket)]);
    return frames;
  } catch (error) {
    socket.terminate();
    signal.throwIfAborted();
    throw hasOtherKey(peer, error)
      ? mismatchError({ reinstalled: peer.name, knownBy: settings.self }, peer.name, error)
      : dialError(peer, error);
  } finally {
    signal.removeEventListener('abort', cut);
  }
}

/** Each agent signs its own certificate, so OpenSSL reports an unknown key as self-signed. */
function hasOtherKey({ certificateSha256 }: MeshPeer, error: unknown): boolean {
  if (certificateSha256 === undefined) return false;
  const code = systemCodeOf(error);
  return (
    code === 'DEPTH_ZERO_SELF_SIGNED_CERT' || code === 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' || code === OTHER_KEY
  );
}

/** Converts a connection error to `PEER_REFUSED` (rejected certificate) or `PEER_UNREACHABLE`. */
export function dialError(peer: MeshPeer, error: unknown): AgentError {
  if (error instanceof AgentError) return error;
  const code = systemCodeOf(error) ?? '';
  const refused = /^(ERR_SSL|ERR_TLS|EPROTO|CERT_|UNABLE_TO_|SELF_SIGNED|DEPTH_ZERO)/.test(code);
  // The error for a name with several addresses has only a code.
  const raw = error instanceof Error ? error.message || code : String(error);
  const text = `${peer.name} at ${peer.url}: ${explainConnectionText(raw)}`;
  return new AgentError(refused ? 'PEER_REFUSED' : 'PEER_UNREACHABLE', text, {
    cause: error,
    details: { peer: peer.name },
  });
}

/**
 * `as object`: ws declares a different type for checkServerIdentity than node:tls, which calls it.
 */
async function dialOptions(peer: MeshPeer, { limits, self, tls }: MeshSettings): Promise<ClientOptions> {
  return {
    perMessageDeflate: false,
    followRedirects: false,
    maxPayload: limits.maxFrameBytes,
    handshakeTimeout: limits.helloTimeoutMs,
    ...(tls === undefined ? {} : { ...(await readTlsMaterial(tls, self)), ...(expectPeer(peer) as object) }),
  };
}

async function rejectedUpgrade(peer: MeshPeer, self: string, socket: WebSocket): Promise<never> {
  const [request, response] = (await once(socket, 'unexpected-response')) as [ClientRequest, IncomingMessage];
  const status = response.statusCode ?? 0;
  const body = await startOfBody(response);
  request.destroy();
  if (status === 403 && peer.certificateSha256 !== undefined && UNKNOWN_KEY.test(body))
    throw mismatchError({ reinstalled: self, knownBy: peer.name }, peer.name);
  const code = status === 401 || status === 403 ? 'PEER_REFUSED' : 'PEER_UNREACHABLE';
  throw new AgentError(code, `${peer.name} at ${peer.url} returned status ${status}: ${body}`, {
    details: { peer: peer.name, status },
  });
}

async function startOfBody(response: IncomingMessage): Promise<string> {
  let text = '';
  try {
    for await (const chunk of response.setEncoding('latin1') as AsyncIterable<string>) {
      text += chunk;
      if (text.length >= MAX_BODY_CHARS) break;
    }
  } catch {
    // The connection was closed. Return the text that arrived.
  }
  return asciiLine(text.slice(0, MAX_BODY_CHARS));
}

/** Reduces text from another host to one line of printable ASCII. */
export function asciiLine(text: string): string {
  return text.replace(/[^ -~]+/g, ' ').trim();
}
