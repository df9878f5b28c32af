import { AgentError } from '../base/errors/agent-error.ts';
import type { Log } from '../base/log/log.ts';
import { isLoopbackAddress } from '../base/text/loopback.ts';
import type { Clock } from '../base/time/clock.ts';
import type { Admission, NewHostRequest } from '../formats/agents/new-host.ts';

export interface MeshPeer {
  /** The agent name of the peer. With TLS, a DNS name in its certificate. */
  readonly name: string;
  /** With TLS: `wss://host:port`. Without TLS: `ws://` and a loopback address. */
  readonly url: string;
  /**
   * SHA-256 of the peer's certificate, in lower-case hex. If set, the mesh accepts no other certificate for this name,
   * also not one that a CA or another peer signed.
   */
  readonly certificateSha256?: string;
}

export interface MeshTls {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
  /** `caFile` contains the certificates of the agents themselves, and no CA. */
  readonly isPinned?: boolean;
}

/** Limits for peers. */
export interface MeshLimits {
  readonly maxFrameBytes: number;
  /** Per peer and direction. */
  readonly maxRequestsInFlight: number;
  /** Maximum bytes in the send buffer of a link. Further requests fail. */
  readonly maxBufferedBytes: number;
  /** Maximum connections whose client is not authenticated yet. */
  readonly maxUnauthenticated: number;
  /** Maximum concurrent file transfers to peers. */
  readonly maxTransfers: number;
  /** Timeout for each of the TLS handshake, the HTTP request and the greeting. */
  readonly helloTimeoutMs: number;
  /** Either side closes a file transfer if no data moves for this time. */
  readonly stallMs: number;
  /** Maximum time that a download waits for a peer with `maxTransfers` running transfers. */
  readonly busyWaitMs: number;
}

export interface LocatedFile {
  readonly path: string;
  readonly sizeBytes: number;
  readonly sha256: string;
}

/**
 * Handles a request from a peer. The peer receives code, message and details of an `AgentError`.
 */
export type RequestHandler = (
  peer: string,
  method: string,
  params: unknown,
  signal: AbortSignal,
) => Promise<unknown>;

/**
 * Admits a new host. `certificate` is the PEM of its TLS connection, so the host has its key.
 * `address` is the source of that connection.
 *
 * @throws {AgentError} `JOIN_REFUSED` with the reason.
 */
export type AdmitHost = (
  host: NewHostRequest & { readonly certificate: string; readonly address: string },
) => Promise<Admission>;

export interface MeshOptions {
  /** The name of this agent. */
  readonly self: string;
  readonly release: string;
  readonly journalId: string;
  /** Port 0 selects a free port. */
  readonly listen: { readonly host: string; readonly port: number };
  readonly peers: readonly MeshPeer[];
  readonly tls?: MeshTls;
  /** The file with the shared secret of all agents, at least 16 bytes. Used only without TLS. */
  readonly secretFile?: string;
  readonly limits?: Partial<MeshLimits>;
  /** A link is closed after two heartbeats without a reply. */
  readonly heartbeatMs?: number;
  readonly requestTimeoutMs?: number;
  readonly reconnect?: { readonly firstMs: number; readonly longestMs: number };
  readonly clock: Clock;
  readonly log?: Log;
  readonly onRequest: RequestHandler;
  /** Admits new hosts. If missing, TLS refuses every client without a certificate from `tls.caFile`. */
  readonly admit?: AdmitHost;
  /**
   * Returns the file with this ID for a download, or `damaged` if peers must not use it. The ID
   * contains only letters, digits, `.`, `_` and `-`, and does not start with a dot.
   */
  locateFile(fileId: string, peer: string): Promise<LocatedFile | 'damaged' | undefined>;
}

/** `MeshOptions` with all defaults. */
export type MeshSettings = MeshOptions &
  Required<Pick<MeshOptions, 'heartbeatMs' | 'requestTimeoutMs' | 'reconnect'>> & {
    readonly limits: MeshLimits;
  };

const DEFAULT_LIMITS: MeshLimits = {
  maxFrameBytes: 1024 * 1024,
  maxRequestsInFlight: 32,
  maxBufferedBytes: 8 * 1024 * 1024,
  maxUnauthenticated: 32,
  maxTransfers: 4,
  helloTimeoutMs: 5000,
  stallMs: 30_000,
  busyWaitMs: 900_000,
};

/**
 * Adds the defaults and rejects unsafe options. Without TLS, all addresses must be on loopback, and
 * a shared secret is required. This agent must not be its own peer.
 *
 * @throws {AgentError} `CONFIG_INVALID`.
 */
export function resolveOptions(options: MeshOptions): MeshSettings {
  checkPeers(options);
  if (options.tls === undefined) checkWithoutTls(options);
  return {
    ...options,
    limits: { ...DEFAULT_LIMITS, ...options.limits },
    heartbeatMs: options.heartbeatMs ?? 5000,
    requestTimeoutMs: options.requestTimeoutMs ?? 10_000,
    reconnect: options.reconnect ?? { firstMs: 250, longestMs: 10_000 },
  };
}

function checkPeers({ self, peers, tls }: MeshOptions): void {
  const seen = new Set<string>();
  for (const { name, url } of peers) {
    if (name === self) throw invalid(`peer ${name} is this agent. List only the other agents`);
    if (seen.has(name)) throw invalid(`peer ${name} is listed twice`);
    // Many certificates are also valid for localhost, so the name would not identify an agent.
    if (name === 'localhost')
      throw invalid('a peer must not have the name localhost, because it does not identify an agent');
    if (!URL.canParse(url)) throw invalid(`the URL of peer ${name} is invalid: ${url}`);
    const { protocol } = new URL(url);
    const wanted = tls === undefined ? 'ws:' : 'wss:';
    if (protocol !== wanted)
      throw invalid(`the URL of peer ${name} must start with ${wanted}//, found ${url}`);
    seen.add(name);
  }
}

function checkWithoutTls({ listen, peers, secretFile }: MeshOptions): void {
  if (!isLoopbackAddress(listen.host)) {
    throw invalid(`without TLS, the listen address must be in 127.0.0.0/8 or ::1, found ${listen.host}`);
  }
  for (const { name, url } of peers) {
    if (isLoopbackAddress(new URL(url).hostname)) continue;
    throw invalid(`without TLS, peer ${name} must be in 127.0.0.0/8 or [::1], found ${url}`);
  }
  if (peers.length > 0 && secretFile === undefined) {
    throw invalid('without TLS, the agents need a file with a shared secret');
  }
}

function invalid(message: string): AgentError {
  return new AgentError('CONFIG_INVALID', `mesh: ${message}`);
}
