import type { IncomingMessage } from 'node:http';
import { TLSSocket } from 'node:tls';
import type { FileClient } from './files/file-server.ts';
import type { DownloadTickets } from './files/file-ticket.ts';
import type { MeshPeer } from './mesh-options.ts';
import { hasDnsName, identifies } from './peer-certificate.ts';

/** The peer names that a client may use, or the reason of the rejection. */
export type AllowedPeers =
  { readonly names: ReadonlySet<string>; readonly reason?: never } | { readonly reason: string };

/**
 * Returns the peer names that a client may use. With TLS, these are the configured peers in its
 * certificate. The TLS handshake has already verified the CA. Without TLS, these are all peers, and
 * the greeting verifies the name.
 */
export function allowedPeersOf(request: IncomingMessage, peers: readonly MeshPeer[]): AllowedPeers {
  const { socket } = request;
  if (peers.length === 0) return { reason: 'this agent has no peers' };
  if (!(socket instanceof TLSSocket)) return { names: new Set(peers.map(({ name }) => name)) };
  const certificate = socket.authorized ? socket.getPeerX509Certificate() : undefined;
  if (certificate === undefined)
    return { reason: 'a client certificate from the CA of the agents is required' };
  const found = peers.filter((peer) => identifies(certificate, peer));
  const names = new Set(found.map(({ name }) => name));
  if (names.size > 0) return { names };
  const named = peers.find(({ name }) => hasDnsName(certificate, name));
  if (named !== undefined) return { reason: `${named.name} has another key than before` };
  return {
    reason: `the certificate contains no peer of this agent: ${certificate.subjectAltName ?? 'no alternative name'}`,
  };
}

/** Authenticates a file request: with TLS by certificate, otherwise by ticket. */
export function authenticateFileRequest(
  request: IncomingMessage,
  fileId: string,
  known: { readonly peers: readonly MeshPeer[]; readonly tickets: DownloadTickets },
): FileClient {
  if (request.socket instanceof TLSSocket) {
    const allowed = allowedPeersOf(request, known.peers);
    if (allowed.reason !== undefined) return { status: 403, reason: allowed.reason };
    const [peer = ''] = allowed.names;
    return { peer };
  }
  const ticket = /^Bearer ([0-9a-f]{64})$/.exec(request.headers.authorization ?? '')?.[1];
  if (ticket === undefined) return { status: 401, reason: 'a ticket is required' };
  const peer = known.tickets.redeem(ticket, fileId);
  return peer === undefined ? { status: 403, reason: 'the ticket is not valid for this file' } : { peer };
}
