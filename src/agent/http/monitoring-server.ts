import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { isIP } from 'node:net';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import { streamEvents } from './event-stream.ts';
import {
  EVENTS_PATH,
  handleMonitoringRequest,
  urlPathOf,
  type MonitoringView,
} from './monitoring-request.ts';

interface MonitoringServerOptions {
  readonly listen: { readonly host: string; readonly port: number };
  readonly view: MonitoringView;
  readonly log: Log;
}

export interface MonitoringServer {
  /** Closes all connections. Resolves when the port is free. */
  close(): Promise<void>;
}

/** Viewers of the page. */
const MAX_EVENT_STREAMS = 100;
const MAX_CONNECTIONS = MAX_EVENT_STREAMS + 32;
const MAX_HEADER_BYTES = 8 * 1024;
const HEADERS_TIMEOUT_MS = 5000;
/** Also applies to a client that does not read the response. */
const SOCKET_TIMEOUT_MS = 30_000;
const KEEP_ALIVE_MS = 5000;

/**
 * Opens the read-only listener for the web page, `/metrics`, `/healthz` and `/readyz`. It uses plain
 * HTTP without authentication and supports only GET and HEAD.
 *
 * @throws {AgentError} `MONITORING_UNAVAILABLE` if it cannot listen on the address. Nothing stays
 *   open then.
 */
export async function openMonitoringServer(options: MonitoringServerOptions): Promise<MonitoringServer> {
  const { host, port } = options.listen;
  const server = createServer({
    headersTimeout: HEADERS_TIMEOUT_MS,
    requestTimeout: HEADERS_TIMEOUT_MS,
    connectionsCheckingInterval: HEADERS_TIMEOUT_MS,
    keepAliveTimeout: KEEP_ALIVE_MS,
    maxHeaderSize: MAX_HEADER_BYTES,
  });
  server.maxConnections = MAX_CONNECTIONS;
  server.timeout = SOCKET_TIMEOUT_MS;
  const streams = { open: 0 };
  server.on('request', (request, response) => {
    serve(request, response, options, streams);
  });
  // Reject requests with a body immediately, without "100 Continue".
  server.on('checkContinue', (request, response) => {
    server.emit('request', request, response);
  });
  server.on('clientError', (_error, socket) => {
    socket.destroy();
  });
  try {
    server.listen(port, host);
    await once(server, 'listening');
  } catch (cause) {
    throw new AgentError(
      'MONITORING_UNAVAILABLE',
      `monitoring.listen: cannot listen on ${host}:${port}: ${messageOf(cause)}`,
      { cause },
    );
  }
  server.on('error', (error) => {
    options.log.warn({ err: error }, 'cannot accept a connection on the monitoring port');
  });
  return {
    close: async () => {
      const closed = once(server, 'close');
      server.close();
      server.closeAllConnections();
      await closed;
    },
  };
}

function serve(
  request: IncomingMessage,
  response: ServerResponse,
  options: MonitoringServerOptions,
  streams: { open: number },
): void {
  // A client that sends the next request before it reads this response could fill the memory.
  if (response.socket === null) {
    request.socket.destroy();
    return;
  }
  const { view, log } = options;
  const path = urlPathOf(request);
  if ((path === EVENTS_PATH || view.page.has(path)) && hasForeignName(request)) {
    response.writeHead(403, { 'content-type': 'text/plain', connection: 'close' });
    response.end('open this page by an IP address, or as localhost\n');
  } else if (request.method === 'GET' && path === EVENTS_PATH && streams.open < MAX_EVENT_STREAMS) {
    streams.open += 1;
    response.on('close', () => {
      streams.open -= 1;
    });
    streamEvents(request, response, view.subscribe);
  } else {
    respond(request, response, options).catch((error: unknown) => {
      log.error({ err: error }, 'monitoring response failed');
      response.destroy();
    });
  }
}

async function respond(
  request: IncomingMessage,
  response: ServerResponse,
  { view, log }: MonitoringServerOptions,
): Promise<void> {
  // Ignore errors from writing to a disconnected client.
  response.on('error', () => undefined);
  const { body, contentType, headers = {}, status } = await handleMonitoringRequest(request, view, log);
  const bytes = Buffer.from(body);
  response.writeHead(status, {
    'content-type': contentType,
    'content-length': bytes.length,
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
    // Close the connection, so that an unread body is not parsed as the next request.
    ...(status === 413 || status === 405 ? { connection: 'close' } : {}),
    ...headers,
  });
  response.end(request.method === 'HEAD' ? undefined : bytes);
}

const LOOPBACK = /^(::ffff:)?127\.|^::1$/;

/**
 * Whether a client on this host asks for another host's name. A web site could let its name lead to 127.0.0.1, and read the
 * page in the browser of an operator.
 */
function hasForeignName({
  headers: { host = '' },
  socket: { localAddress = '' },
}: Pick<IncomingMessage, 'headers' | 'socket'>): boolean {
  if (!LOOPBACK.test(localAddress)) return false;
  const url = `http://${host}`;
  const name = URL.canParse(url) ? new URL(url).hostname.replace(/^\[(.*)\]$/, '$1') : '';
  return name !== 'localhost' && isIP(name) === 0;
}
