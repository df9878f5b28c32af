import { constants } from 'node:crypto';
import { once } from 'node:events';
import { createServer as createHttpServer, type IncomingMessage, type Server } from 'node:http';
import { createServer as createHttpsServer, Server as HttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { WebSocketServer, type WebSocket } from 'ws';
import { AgentError, messageOf } from '../base/errors/agent-error.ts';
import { refuse, type FileServer } from './files/file-server.ts';
import { allowedPeersOf } from './identify-peer.ts';
import { MESH_PATH } from './link/dial.ts';
import type { MeshSettings } from './mesh-options.ts';
import { JOIN_PATH, serveJoin } from './serve-join.ts';
import { TaskSet } from './task-set.ts';
import type { TlsMaterial } from './tls-material.ts';
import type { Connection, UnauthenticatedConnections } from './unauthenticated-connections.ts';

interface ListenerOptions {
  readonly settings: MeshSettings;
  readonly material: TlsMaterial | undefined;
  readonly files: FileServer;
  readonly unauthenticated: UnauthenticatedConnections;
  /**
   * Receives a socket before the greeting, and the peer names that the client may use. `connection`
   * must be admitted after the greeting.
   */
  onSocket(socket: WebSocket, names: ReadonlySet<string>, connection: Connection): void;
}

const KEEP_ALIVE_MS = 5000;
const MAX_HEADER_BYTES = 16_384;

/** The mesh listener. Accepts WebSocket connections and file requests from peers. */
export class Listener {
  readonly #options: ListenerOptions;
  readonly #server: Server;
  readonly #sockets: WebSocketServer;
  readonly #tasks: TaskSet;

  constructor(options: ListenerOptions) {
    this.#options = options;
    const { settings, material, unauthenticated } = options;
    this.#tasks = new TaskSet((error) =>
      settings.log?.error({ err: error }, 'a file request from a peer failed'),
    );
    this.#server = createServer(settings, material);
    this.#sockets = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      perMessageDeflate: false,
      maxPayload: settings.limits.maxFrameBytes,
    });
    this.#server.on('upgrade', (request, socket, head) => {
      this.#upgrade(request, socket, head);
    });
    this.#server.on('request', (request, response) => {
      this.#tasks.run(async () => {
        const { admit } = settings;
        try {
          if (admit !== undefined && request.url === JOIN_PATH)
            await serveJoin(request, response, { admit, unauthenticated });
          else await options.files.handle(request, response);
        } catch (error) {
          if (response.headersSent) response.destroy();
          else refuse(response, 500, 'an internal error');
          throw error;
        }
      });
    });
    this.#server.on('connection', (socket: Connection) => {
      unauthenticated.add(socket);
    });
    this.#server.on('clientError', (error, socket) => {
      unauthenticated.report(socket, error.message);
      socket.destroy();
    });
    this.#server.on('tlsClientError', (error: Error, socket: Connection) => {
      unauthenticated.report(socket, `the TLS handshake failed: ${messageOf(error)}`);
    });
  }

  /**
   * Starts to listen and returns the port. @throws {AgentError} `CONFIG_INVALID` if the address is
   * not usable.
   */
  async listen(): Promise<number> {
    const { host, port } = this.#options.settings.listen;
    try {
      this.#server.listen(port, host);
      await once(this.#server, 'listening');
    } catch (cause) {
      throw new AgentError(
        'CONFIG_INVALID',
        `mesh.listen: cannot listen on ${host}:${port}: ${messageOf(cause)}`,
        {
          cause,
        },
      );
    }
    this.#server.on('error', (error) => {
      this.#options.settings.log?.warn({ err: error }, 'cannot accept a connection on the mesh port');
    });
    return (this.#server.address() as AddressInfo).port;
  }

  /** Replaces the certificates for new connections. Open connections stay. */
  setMaterial(material: TlsMaterial): void {
    if (this.#server instanceof HttpsServer) this.#server.setSecureContext(withoutResumption(material));
  }

  /** Closes the listener and all connections that are not links. Resolves when the port is free. */
  async close(): Promise<void> {
    const closed = once(this.#server, 'close');
    this.#server.close();
    this.#server.closeAllConnections();
    this.#sockets.close();
    await this.#tasks.settled();
    await closed;
  }

  #upgrade(request: IncomingMessage, socket: Connection, head: Buffer): void {
    socket.on('error', () => {
      socket.destroy();
    });
    const allowed = allowedPeersOf(request, this.#options.settings.peers);
    if (allowed.reason !== undefined) {
      this.#options.unauthenticated.report(socket, allowed.reason);
      refuseUpgrade(socket, 403, allowed.reason);
    } else if (request.headers.origin !== undefined) {
      // Browsers always send an Origin header, agents never do. This blocks web pages in a browser
      // on this host.
      refuseUpgrade(socket, 403, 'connections from browsers are not allowed');
    } else if (request.url !== MESH_PATH) {
      refuseUpgrade(socket, 404, 'unknown path');
    } else {
      this.#sockets.handleUpgrade(request, socket, head, (opened) => {
        this.#options.onSocket(opened, allowed.names, socket);
      });
    }
  }
}

function createServer({ admit, limits }: MeshSettings, material: TlsMaterial | undefined): Server {
  const options = {
    headersTimeout: limits.helloTimeoutMs,
    requestTimeout: limits.helloTimeoutMs,
    // The interval at which Node.js checks the two timeouts above.
    connectionsCheckingInterval: Math.min(1000, limits.helloTimeoutMs),
    keepAliveTimeout: KEEP_ALIVE_MS,
    maxHeaderSize: MAX_HEADER_BYTES,
  };
  const server =
    material === undefined
      ? createHttpServer(options)
      : createHttpsServer({
          ...options,
          ...withoutResumption(material),
          requestCert: true,
          // New hosts have no known certificate yet. Every other request requires `socket.authorized`.
          rejectUnauthorized: admit === undefined,
          handshakeTimeout: limits.helloTimeoutMs,
        });
  return server;
}

/**
 * Disables session resumption, which would skip the check of the client certificate after a change
 * of the CA.
 */
function withoutResumption(material: TlsMaterial): TlsMaterial & { secureOptions: number } {
  return { ...material, secureOptions: constants.SSL_OP_NO_TICKET };
}

function refuseUpgrade(socket: Duplex, status: 403 | 404, reason: string): void {
  const body = `${reason}\n`;
  socket.once('finish', () => {
    socket.destroy();
  });
  socket.end(
    [
      `HTTP/1.1 ${status} ${status === 403 ? 'Forbidden' : 'Not Found'}`,
      'Connection: close',
      'Content-Type: text/plain; charset=utf-8',
      `Content-Length: ${Buffer.byteLength(body)}`,
      '',
      body,
    ].join('\r\n'),
  );
}
