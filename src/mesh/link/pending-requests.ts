import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { Slots } from '../slots.ts';
import type { FrameSocket } from './frame-socket.ts';

export interface OutgoingRequest {
  readonly method: string;
  readonly params: unknown;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

interface Pending {
  readonly method: string;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: Error) => void;
}

interface PendingOptions {
  readonly peer: string;
  readonly clock: Clock;
  readonly slots: Slots;
  readonly maxBufferedBytes: number;
}

/** The requests of this agent that wait for a response. Requests are never queued or resent. */
export class PendingRequests {
  readonly #socket: FrameSocket;
  readonly #options: PendingOptions;
  readonly #pending = new Map<number, Pending>();
  #lastId = 0;

  constructor(socket: FrameSocket, options: PendingOptions) {
    this.#socket = socket;
    this.#options = options;
  }

  /**
   * Sends a request and returns the result.
   *
   * @throws {AgentError} `PEER_TIMEOUT` and `CANCELLED` (the peer then receives a cancel frame),
   *   `PEER_UNREACHABLE`, `TOO_MANY_REQUESTS`, `FRAME_TOO_LARGE`, and errors from the peer.
   */
  async request(request: OutgoingRequest): Promise<unknown> {
    const { method, signal, timeoutMs } = request;
    if (signal.aborted) throw this.#cancelled(request);
    const release = this.#takeSlot(method);
    const id = (this.#lastId += 1);
    const timer = new AbortController();
    const onAbort = (): void => {
      this.#giveUp(id, this.#cancelled(request));
    };
    try {
      return await new Promise((resolve, reject) => {
        this.#socket.send({ kind: 'request', id, method, params: request.params, timeoutMs });
        this.#pending.set(id, { method, resolve, reject });
        signal.addEventListener('abort', onAbort, { once: true });
        this.#options.clock.sleep(timeoutMs, timer.signal).then(
          () => {
            this.#giveUp(id, this.#late(request));
          },
          () => undefined,
        );
      });
    } finally {
      timer.abort();
      signal.removeEventListener('abort', onAbort);
      this.#pending.delete(id);
      release();
    }
  }

  resolve(id: number, result: unknown): void {
    this.#pending.get(id)?.resolve(result);
  }

  reject(id: number, error: Error): void {
    this.#pending.get(id)?.reject(error);
  }

  /**
   * Rejects all requests, because the link is closed. It is unknown whether the peer has executed
   * them.
   */
  rejectAll(reason: string): void {
    const { peer } = this.#options;
    for (const { method, reject } of this.#pending.values()) {
      reject(
        new AgentError('PEER_UNREACHABLE', `lost the connection to ${peer} during ${method}: ${reason}`, {
          details: { peer, method, underWay: true },
        }),
      );
    }
  }

  #takeSlot(method: string): () => void {
    const { peer, slots, maxBufferedBytes } = this.#options;
    if (this.#socket.bufferedBytes > maxBufferedBytes) {
      throw new AgentError(
        'TOO_MANY_REQUESTS',
        `${method} was not sent: ${this.#socket.bufferedBytes} bytes to ${peer} are still in the send buffer`,
        { details: { peer, method } },
      );
    }
    const release = slots.take();
    if (release !== undefined) return release;
    throw new AgentError(
      'TOO_MANY_REQUESTS',
      `${method} was not sent: ${slots.limit} requests to ${peer} are already running`,
      { details: { peer, method } },
    );
  }

  #giveUp(id: number, error: AgentError): void {
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    this.#socket.send({ kind: 'cancel', id });
    pending.reject(error);
  }

  #cancelled({ method, signal }: OutgoingRequest): AgentError {
    const { peer } = this.#options;
    const reason = messageOf(signal.reason);
    return new AgentError('CANCELLED', `${method} to ${peer} was cancelled: ${reason}`, {
      cause: signal.reason,
    });
  }

  #late({ method, timeoutMs }: OutgoingRequest): AgentError {
    const { peer } = this.#options;
    return new AgentError('PEER_TIMEOUT', `${peer} did not respond to ${method} within ${timeoutMs} ms`, {
      details: { peer, method, timeoutMs },
    });
  }
}
