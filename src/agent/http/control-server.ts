import { once } from 'node:events';
import { createServer } from 'node:http';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import { systemClock, type Clock } from '../../base/time/clock.ts';
import { unlessLate } from '../../base/time/within-time.ts';
import type { ControlHandlers } from './control-handlers.ts';
import { handleControlRequest } from './control-request.ts';
import { listenOnSocketFile } from './control-socket-file.ts';

export interface ControlServerOptions {
  /** An absolute path of at most 107 bytes (unix(7)). */
  readonly socketPath: string;
  /** The group that may use the socket. Default: the group of the agent. */
  readonly group?: string;
  readonly handlers: ControlHandlers;
  readonly log: Log;
  readonly clock?: Clock;
}

export interface ControlServer {
  /** The methods of the open requests. */
  readonly runningMethods: readonly string[];

  /**
   * Aborts open requests, closes the server and removes the socket file. Resolves within a second.
   */
  close(): Promise<void>;
}

const MAX_CONNECTIONS = 64;
const HEADERS_TIMEOUT_MS = 5_000;
const MAX_HEADER_BYTES = 8 * 1024;
/** Time for aborted handlers to send their error. */
const CLOSE_GRACE_MS = 500;

/**
 * Opens the Unix socket for the `lifeboat` command: `POST /v1/<method>`, see formats/methods/control.ts.
 * Access is controlled only by the permissions of the socket file. Every user with access can call
 * all methods.
 *
 * @throws {AgentError} `AGENT_ALREADY_RUNNING`, `CONFIG_INVALID`: see `listenOnSocketFile`.
 */
export async function openControlServer(options: ControlServerOptions): Promise<ControlServer> {
  const { handlers, log, clock = systemClock } = options;
  const stop = new AbortController();
  const open = new Map<Promise<void>, string>();
  const server = createServer({
    headersTimeout: HEADERS_TIMEOUT_MS,
    // A file can take any time. `readJson` limits the time for the parameters.
    requestTimeout: 0,
    connectionsCheckingInterval: 1_000,
    maxHeaderSize: MAX_HEADER_BYTES,
  });
  server.maxConnections = MAX_CONNECTIONS;
  server.on('request', (request, response) => {
    const handling = handleControlRequest(request, response, {
      handlers,
      log,
      clock,
      stopping: stop.signal,
    })
      .catch((error: unknown) => {
        log.error({ err: error }, 'control response failed');
        response.destroy();
      })
      .finally(() => {
        open.delete(handling);
      });
    open.set(handling, (request.url ?? '').replace('/v1/', ''));
  });
  await listenOnSocketFile(server, options);
  server.on('error', (error) => {
    log.warn({ err: error }, 'cannot accept a connection on the control socket');
  });
  return {
    get runningMethods() {
      return [...open.values()];
    },
    close: async () => {
      const closed = once(server, 'close');
      server.close();
      stop.abort(new AgentError('CANCELLED', 'the agent is stopping'));
      await unlessLate(Promise.all(open.keys()), clock, CLOSE_GRACE_MS);
      server.closeAllConnections();
      await closed;
    },
  };
}
