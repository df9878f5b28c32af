import type { WebSocket } from 'ws';
import { AgentError, messageOf } from '../base/errors/agent-error.ts';
import type { Log } from '../base/log/log.ts';
import { repeat } from '../base/tasks/repeat.ts';
import type { Clock } from '../base/time/clock.ts';
import { ticketParams, ticketResult } from '../formats/agents/mesh-frame.ts';
import { parseMessage } from '../formats/fields/parse-message.ts';
import { downloadFile, type Download } from './files/download.ts';
import { isFileId } from './files/file-request.ts';
import { FileServer } from './files/file-server.ts';
import { DownloadTickets } from './files/file-ticket.ts';
import { authenticateFileRequest } from './identify-peer.ts';
import { LinkTable, type LinkState } from './link-table.ts';
import { Greeter } from './link/greeter.ts';
import type { Link } from './link/link.ts';
import { keepDialling } from './link/reconnect.ts';
import { readSecret } from './link/shared-secret.ts';
import { Listener } from './listener.ts';
import {
  resolveOptions,
  type MeshOptions,
  type MeshPeer,
  type MeshSettings,
  type MeshTls,
  type RequestHandler,
} from './mesh-options.ts';
import { RefusalLog } from './refusal-log.ts';
import { TaskSet } from './task-set.ts';
import { readTlsMaterial, sameMaterial, type TlsMaterial } from './tls-material.ts';
import { UnauthenticatedConnections, type Connection } from './unauthenticated-connections.ts';

/** The connections to all other agents of the etcd cluster. Transports requests and files. */
export interface Mesh {
  /** The port of the listener. */
  readonly port: number;

  /**
   * Calls a method of a peer. Requests are never queued or resent. If the connection is missing or
   * lost, the call fails immediately, and the caller decides about a retry.
   *
   * @param options - `timeoutMs`: default `requestTimeoutMs`. After this time, the peer also aborts
   *   the request.
   * @throws {AgentError} `PEER_UNKNOWN`, `PEER_UNREACHABLE` (with `details.underWay` if the peer
   *   can have executed the request), `PEER_TIMEOUT`, `TOO_MANY_REQUESTS`, `FRAME_TOO_LARGE`,
   *   `CANCELLED`. Errors from the peer have `details.answeredBy`. Their unknown codes become
   *   `PEER_REFUSED`.
   */
  request(
    peer: string,
    method: string,
    params: unknown,
    options: { readonly timeoutMs?: number; readonly signal: AbortSignal },
  ): Promise<unknown>;

  /** Returns the connection state of each configured peer. */
  links(): LinkState[];

  /**
   * Calls `listener` when the `state` of a peer changes. @returns A function that removes the
   * listener.
   */
  onLinkChange(listener: () => void): () => void;

  /** Downloads a file. See `downloadFile`. @throws {AgentError} Also `PEER_UNKNOWN`. */
  download(download: Download): Promise<void>;

  /** Closes all links and transfers, waits for running requests of peers, and frees the port. */
  close(): Promise<void>;
}

const TICKET_METHOD = 'mesh.ticket';

/**
 * Opens the listener and connects to all peers. Reconnects until `close`.
 *
 * @throws {AgentError} `CONFIG_INVALID` or `FILE_UNREADABLE`. Nothing stays open then.
 */
export async function openMesh(options: MeshOptions): Promise<Mesh> {
  const settings = resolveOptions(options);
  // Reads the secret only to report problems early. Each greeting reads the file again.
  if (settings.tls === undefined && settings.secretFile !== undefined) await readSecret(settings.secretFile);
  const material =
    settings.tls === undefined ? undefined : await readTlsMaterial(settings.tls, settings.self);
  const mesh = new PeerMesh(settings, material);
  await mesh.start();
  return mesh;
}

class PeerMesh implements Mesh {
  readonly #settings: MeshSettings;
  readonly #material: TlsMaterial | undefined;
  readonly #table: LinkTable;
  readonly #greeter: Greeter;
  readonly #listener: Listener;
  readonly #unauthenticated: UnauthenticatedConnections;
  readonly #tickets: DownloadTickets;
  readonly #tasks: TaskSet;
  readonly #closing = new AbortController();
  readonly #targets = new Set<string>();
  #port = 0;

  constructor(settings: MeshSettings, material: TlsMaterial | undefined) {
    const { clock, log, peers } = settings;
    const names = peers.map(({ name }) => name);
    this.#settings = settings;
    this.#material = material;
    this.#table = new LinkTable(names, clock, log);
    this.#tickets = new DownloadTickets(clock);
    this.#tasks = new TaskSet((error) => log?.error({ err: error }, 'a mesh task failed unexpectedly'));
    this.#greeter = new Greeter(settings, this.#table, (...request) => this.#answer(...request));
    const refusals = new RefusalLog({ clock, log, signal: this.#closing.signal });
    const unauthenticated = new UnauthenticatedConnections(settings.limits.maxUnauthenticated, refusals);
    this.#unauthenticated = unauthenticated;
    const known = { peers, tickets: this.#tickets };
    const files = new FileServer({
      settings,
      unauthenticated,
      signal: this.#closing.signal,
      identify: (request, fileId) => authenticateFileRequest(request, fileId, known),
    });
    this.#listener = new Listener({
      settings,
      material,
      files,
      unauthenticated,
      onSocket: (socket, allowed, connection) => {
        this.#tasks.run(() => this.#accept(socket, allowed, connection));
      },
    });
  }

  get port(): number {
    return this.#port;
  }

  async start(): Promise<void> {
    this.#port = await this.#listener.listen();
    for (const peer of this.#settings.peers) this.#tasks.run(() => this.#keepDialling(peer));
    this.#tasks.run(() => this.#followCertificates());
  }

  async request(
    peer: string,
    method: string,
    params: unknown,
    options: { readonly timeoutMs?: number; readonly signal: AbortSignal },
  ): Promise<unknown> {
    const { signal, timeoutMs = this.#settings.requestTimeoutMs } = options;
    return await this.#table.choose(peer).request({ method, params, timeoutMs, signal });
  }

  links(): LinkState[] {
    return this.#table.states();
  }

  onLinkChange(listener: () => void): () => void {
    return this.#table.onChange(listener);
  }

  async download(download: Download): Promise<void> {
    const { fileId, toPath } = download;
    const peer = this.#settings.peers.find(({ name }) => name === download.peer);
    if (peer === undefined)
      throw new AgentError('PEER_UNKNOWN', `${download.peer} is not a peer of this agent`);
    if (!isFileId(fileId))
      throw new AgentError('STORAGE_ABSENT', `${JSON.stringify(fileId)} is not a valid file ID`);
    if (this.#targets.has(toPath)) {
      throw new AgentError('TRANSFER_FAILED', `another download to ${toPath} is already running`);
    }
    this.#targets.add(toPath);
    try {
      await downloadFile(download, {
        peer,
        settings: this.#settings,
        ticket: (signal) => this.#ticket(peer.name, fileId, signal),
      });
    } finally {
      this.#targets.delete(toPath);
    }
  }

  async close(): Promise<void> {
    this.#closing.abort(new AgentError('CANCELLED', 'the mesh is closing'));
    for (const link of this.#table.all()) link.close(`${this.#settings.self} is closing`);
    await Promise.all([this.#listener.close(), this.#tasks.settled()]);
  }

  async #keepDialling(peer: MeshPeer): Promise<void> {
    const { clock, reconnect } = this.#settings;
    const { signal } = this.#closing;
    await keepDialling({
      clock,
      reconnect,
      signal,
      connect: async () => {
        await this.#keepLink(await this.#greeter.dialPeer(peer, signal));
      },
      onFailure: (error) => {
        this.#table.noteFailure(peer.name, error);
      },
    });
  }

  async #accept(socket: WebSocket, names: ReadonlySet<string>, connection: Connection): Promise<void> {
    let link: Link;
    try {
      link = await this.#greeter.acceptPeer(socket, names, this.#closing.signal);
    } catch (error) {
      this.#unauthenticated.report(connection, messageOf(error));
      return;
    }
    this.#unauthenticated.admit(connection);
    await this.#keepLink(link);
  }

  /** Registers a link and waits until it is closed. */
  async #keepLink(link: Link): Promise<void> {
    this.#table.add(link);
    if (this.#closing.signal.aborted) link.close(`${this.#settings.self} is closing`);
    const { reason } = await link.ended;
    this.#table.remove(link, reason);
    await link.finished;
  }

  async #followCertificates(): Promise<void> {
    const { clock, log, self, tls } = this.#settings;
    if (tls === undefined || this.#material === undefined) return;
    await followCertificates(this.#material, {
      files: tls,
      self,
      clock,
      log,
      signal: this.#closing.signal,
      onChange: (material) => {
        this.#listener.setMaterial(material);
        // A peer that the new CA does not accept must not keep its link.
        for (const link of this.#table.all()) link.close('the certificates were changed');
      },
    });
  }

  async #answer(...[peer, method, params, signal]: Parameters<RequestHandler>): Promise<unknown> {
    if (method === TICKET_METHOD) {
      const { fileId } = parseMessage(ticketParams, params, `parameters of ${TICKET_METHOD}`);
      return { ticket: this.#tickets.issue(peer, fileId) };
    }
    if (method.startsWith('mesh.')) throw new AgentError('METHOD_UNKNOWN', `unknown method ${method}`);
    return await this.#settings.onRequest(peer, method, params, signal);
  }

  async #ticket(peer: string, fileId: string, signal: AbortSignal): Promise<string | undefined> {
    if (this.#settings.tls !== undefined) return undefined;
    const result = await this.request(peer, TICKET_METHOD, { fileId }, { signal });
    return parseMessage(ticketResult, result, `result of ${TICKET_METHOD} from ${peer}`).ticket;
  }
}

interface FollowOptions {
  readonly files: MeshTls;
  readonly self: string;
  readonly clock: Clock;
  readonly log: Log | undefined;
  readonly signal: AbortSignal;
  onChange(material: TlsMaterial): void;
}

const CHECK_INTERVAL_MS = 60_000;

/**
 * Checks every minute whether the certificate files have changed, and passes new certificates to
 * `onChange`. During a renewal, certificate and key can be inconsistent. The listener then keeps
 * the old ones, and the agent logs that.
 */
async function followCertificates(current: TlsMaterial, options: FollowOptions): Promise<void> {
  const { clock, files, log, self, signal } = options;
  let used = current;
  const step = async (): Promise<void> => {
    const found = await readTlsMaterial(files, self);
    if (sameMaterial(found, used)) return;
    options.onChange(found);
    used = found;
    log?.info({ certFile: files.certFile }, 'mesh listener uses the new certificate');
  };
  const job = { what: 'use the new mesh certificate files', everyMs: CHECK_INTERVAL_MS, step };
  await repeat({ ...job, firstWaitMs: CHECK_INTERVAL_MS }, { clock, log }, signal).ended;
}
