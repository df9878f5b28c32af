import { AgentError } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { Clock } from '../../base/time/clock.ts';
import { sleepUnlessAborted } from '../../base/time/time-limit.ts';
import type { DecodedFrame, MeshFrame } from '../../formats/agents/mesh-frame.ts';
import type { MeshLimits, RequestHandler } from '../mesh-options.ts';
import type { Slots } from '../slots.ts';
import { CLOSE, type FrameSocket, type SocketEnd } from './frame-socket.ts';
import type { LinkParty } from './handshake.ts';
import { errorFromPeer } from './peer-failure.ts';
import { PendingRequests, type OutgoingRequest } from './pending-requests.ts';
import { RequestServer } from './request-server.ts';

interface LinkOptions {
  readonly party: LinkParty;
  readonly direction: 'dialled' | 'accepted';
  readonly clock: Clock;
  readonly heartbeatMs: number;
  readonly limits: MeshLimits;
  /** Shared by all links with this peer. */
  readonly slots: { readonly outgoing: Slots; readonly incoming: Slots };
  readonly handle: RequestHandler;
  readonly log: Log | undefined;
}

/** An authenticated connection to a peer. Both sides can send requests. */
export class Link {
  readonly party: LinkParty;
  readonly direction: 'dialled' | 'accepted';
  /** Resolves when the connection is closed. */
  readonly ended: Promise<SocketEnd>;
  /** Resolves when the connection is closed and all requests of the peer have ended. */
  readonly finished: Promise<void>;
  roundTripMs: number | undefined;
  readonly #socket: FrameSocket;
  readonly #pending: PendingRequests;
  readonly #server: RequestServer;
  readonly #log: Log | undefined;

  constructor(socket: FrameSocket, options: LinkOptions) {
    const { party, clock, limits, slots, handle, log } = options;
    const { maxBufferedBytes, maxFrameBytes, maxRequestsInFlight } = limits;
    this.party = party;
    this.direction = options.direction;
    this.#socket = socket;
    this.ended = socket.ended;
    this.#log = log;
    this.#pending = new PendingRequests(socket, {
      peer: party.name,
      clock,
      slots: slots.outgoing,
      maxBufferedBytes,
    });
    this.#server = new RequestServer(socket, {
      peer: party.name,
      clock,
      slots: slots.incoming,
      // Requests and responses share the buffer, so the limit includes all allowed responses.
      maxBufferedBytes: maxBufferedBytes + maxRequestsInFlight * maxFrameBytes,
      handle,
      log,
    });
    this.finished = this.#run(options);
    socket.consume((frame) => {
      this.#receive(frame);
    });
  }

  get isOpen(): boolean {
    return this.#socket.isOpen;
  }

  /** See `PendingRequests.request`. */
  async request(request: OutgoingRequest): Promise<unknown> {
    return await this.#pending.request(request);
  }

  close(reason: string): void {
    this.#socket.close(CLOSE.goingAway, reason);
  }

  cut(reason: string): void {
    this.#socket.cut(reason);
  }

  async #run({ clock, heartbeatMs }: LinkOptions): Promise<void> {
    const over = new AbortController();
    const heartbeats = sendHeartbeats(this.#socket, {
      clock,
      heartbeatMs,
      signal: over.signal,
      onRoundTrip: (ms) => {
        this.roundTripMs = ms;
      },
    });
    const end = await this.#socket.ended;
    over.abort();
    this.#pending.rejectAll(end.reason);
    await Promise.all([heartbeats, this.#server.close(end.reason)]);
  }

  #receive(decoded: DecodedFrame): void {
    if (decoded.fault === undefined) this.#handleFrame(decoded.frame);
    else if (decoded.fault !== 'not-json') this.#reportFault(decoded);
  }

  #handleFrame(frame: MeshFrame): void {
    switch (frame.kind) {
      case 'request':
        this.#server.accept(frame);
        return;
      case 'cancel':
        this.#server.cancel(frame.id);
        return;
      case 'response':
        this.#pending.resolve(frame.id, frame.result);
        return;
      case 'failure': {
        const error = errorFromPeer(this.party.name, frame);
        if (frame.id === undefined) this.#log?.warn({ err: error }, 'a peer rejected a frame of this agent');
        else this.#pending.reject(frame.id, error);
        return;
      }
      case 'hello':
      case 'proof':
      case 'welcome':
        this.#server.refuse(
          undefined,
          new AgentError('FRAME_INVALID', `received ${frame.kind} after the greeting`),
        );
        return;
    }
  }

  #reportFault(decoded: Extract<DecodedFrame, { kind: string }>): void {
    const { fault, kind, id, problem } = decoded;
    const error = new AgentError('FRAME_INVALID', problem);
    // Never respond to a response. Otherwise, two agents could exchange errors endlessly.
    if (kind === 'response' || kind === 'failure') {
      if (id !== undefined) this.#pending.reject(id, error);
      return;
    }
    if (kind === 'cancel') return;
    this.#server.refuse(id, fault === 'unknown-kind' ? new AgentError('METHOD_UNKNOWN', problem) : error);
  }
}

interface HeartbeatOptions {
  readonly clock: Clock;
  readonly heartbeatMs: number;
  /** Aborted when the socket is closed. */
  readonly signal: AbortSignal;
  readonly onRoundTrip: (ms: number) => void;
}

/** A host without power does not close its connections. Only missing replies show the failure. */
const MAX_MISSED_HEARTBEATS = 2;

/**
 * Sends a ping at every heartbeat, and terminates the connection after two heartbeats without a
 * reply.
 */
async function sendHeartbeats(socket: FrameSocket, options: HeartbeatOptions): Promise<void> {
  const { clock, heartbeatMs, signal } = options;
  let sentAt = 0;
  socket.onPong(() => {
    options.onRoundTrip(Math.max(0, clock.now() - sentAt));
  });
  for (let missed = 0; ;) {
    const before = socket.activity;
    sentAt = clock.now();
    socket.ping();
    if (!(await sleepUnlessAborted(clock, heartbeatMs, signal))) return;
    missed = socket.activity === before ? missed + 1 : 0;
    if (missed >= MAX_MISSED_HEARTBEATS) socket.cut(`no reply for ${missed * heartbeatMs} ms`);
  }
}
