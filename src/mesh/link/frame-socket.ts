import type { RawData, WebSocket } from 'ws';
import { AgentError } from '../../base/errors/agent-error.ts';
import { explainConnectionText } from '../../base/errors/connection-failure.ts';
import type { Clock } from '../../base/time/clock.ts';
import {
  decodeFrame,
  encodeFrame,
  type DecodedFrame,
  type MeshFrame,
} from '../../formats/agents/mesh-frame.ts';

/** Why a socket was closed. `refused` is true if the peer rejected this agent. */
export interface SocketEnd {
  readonly reason: string;
  readonly refused: boolean;
}

/** WebSocket close codes (RFC 6455, 7.4.1). */
export const CLOSE = {
  done: 1000,
  goingAway: 1001,
  unsupported: 1003,
  badText: 1007,
  refused: 1008,
} as const;

/** Timeout for the peer to confirm a close. */
const CLOSE_GRACE_MS = 1000;
/** Maximum frames in the queue. A greeting has two frames in each direction. */
const MAX_WAITING = 16;

/**
 * A WebSocket that sends and receives frames. Invalid messages close it. ws rejects long ones
 * (`maxPayload`).
 */
export class FrameSocket {
  readonly ended: Promise<SocketEnd>;
  readonly #socket: WebSocket;
  readonly #clock: Clock;
  readonly #maxFrameBytes: number;
  readonly #waiting: DecodedFrame[] = [];
  #consumer: ((frame: DecodedFrame) => void) | undefined;
  #ownReason: string | undefined;
  #activity = 0;

  /** @param socket - An open socket without event listeners. */
  constructor(socket: WebSocket, clock: Clock, maxFrameBytes: number) {
    this.#socket = socket;
    this.#clock = clock;
    this.#maxFrameBytes = maxFrameBytes;
    socket.on('message', (data, isBinary) => {
      this.#receive(data, isBinary);
    });
    for (const sign of ['ping', 'pong'] as const) {
      socket.on(sign, () => {
        this.#activity += 1;
      });
    }
    socket.on('error', (error) => {
      this.#ownReason ??= explainConnectionText(error.message);
    });
    this.ended = new Promise((resolve) => {
      socket.once('close', (code, reason) => {
        resolve(this.#endOf(code, reason.toString()));
      });
    });
  }

  get isOpen(): boolean {
    return this.#socket.readyState === this.#socket.OPEN;
  }

  /** Bytes that are sent but still in memory. */
  get bufferedBytes(): number {
    return this.#socket.bufferedAmount;
  }

  /** Grows with every message, ping and pong from the peer. */
  get activity(): number {
    return this.#activity;
  }

  /**
   * Sends one frame. Does nothing if the socket is closing, because `ended` then rejects all
   * pending requests.
   *
   * @param onSent - Called when the frame has left the memory of this process, or was dropped.
   * @throws {AgentError} `FRAME_TOO_LARGE`. Also a `TypeError` for values that JSON does not
   *   support.
   */
  send(frame: MeshFrame, onSent: () => void = () => undefined): void {
    const text = encodeFrame(frame);
    const sizeBytes = Buffer.byteLength(text);
    if (sizeBytes > this.#maxFrameBytes) {
      throw new AgentError(
        'FRAME_TOO_LARGE',
        `the ${frame.kind} frame has ${sizeBytes} bytes, the limit is ${this.#maxFrameBytes}`,
        { details: { sizeBytes, maxFrameBytes: this.#maxFrameBytes } },
      );
    }
    if (this.isOpen) this.#socket.send(text, onSent);
    else onSent();
  }

  ping(): void {
    if (this.isOpen) this.#socket.ping();
  }

  onPong(listener: () => void): void {
    this.#socket.on('pong', listener);
  }

  /** Passes all frames to `consumer`, starting with the queued ones. */
  consume(consumer: (frame: DecodedFrame) => void): void {
    this.#consumer = consumer;
    for (const frame of this.#waiting.splice(0)) consumer(frame);
  }

  /**
   * Returns the next frame. Call it only before `consume`.
   *
   * @throws {AgentError} `PEER_REFUSED` or `PEER_UNREACHABLE` if the socket is closed first. Also
   *   the reason of the signal.
   */
  async next(signal: AbortSignal): Promise<DecodedFrame> {
    signal.throwIfAborted();
    const waiting = this.#waiting.shift();
    if (waiting !== undefined) return waiting;
    let stop: (() => void) | undefined;
    try {
      return await new Promise((resolve, reject) => {
        stop = () => {
          reject(signal.reason as Error);
        };
        signal.addEventListener('abort', stop, { once: true });
        this.ended.then(({ reason, refused }) => {
          reject(new AgentError(refused ? 'PEER_REFUSED' : 'PEER_UNREACHABLE', reason));
        }, reject);
        this.#consumer = (frame) => {
          this.#consumer = undefined;
          resolve(frame);
        };
      });
    } finally {
      this.#consumer = undefined;
      if (stop !== undefined) signal.removeEventListener('abort', stop);
    }
  }

  /**
   * Sends a close frame. Terminates the connection if the peer does not confirm within a second.
   */
  close(code: number, reason: string): void {
    this.#ownReason ??= reason;
    // The reason in a close frame is limited to 123 bytes.
    this.#socket.close(
      code,
      Buffer.from(reason)
        .subarray(0, 120)
        .toString('utf8')
        .replace(/\uFFFD$/, ''),
    );
    const closed = new AbortController();
    this.#socket.once('close', () => {
      closed.abort();
    });
    this.#clock.sleep(CLOSE_GRACE_MS, closed.signal).then(
      () => {
        this.#socket.terminate();
      },
      () => undefined,
    );
  }

  /** Terminates the connection without a close frame. */
  cut(reason: string): void {
    this.#ownReason ??= reason;
    this.#socket.terminate();
  }

  #receive(data: RawData, isBinary: boolean): void {
    this.#activity += 1;
    if (isBinary) {
      this.close(CLOSE.unsupported, 'received a binary frame');
      return;
    }
    const frame = decodeFrame((data as Buffer).toString('utf8'));
    if (frame.fault === 'not-json') {
      this.close(CLOSE.badText, 'received a frame that is not JSON');
      return;
    }
    if (this.#consumer !== undefined) this.#consumer(frame);
    else if (this.#waiting.push(frame) > MAX_WAITING)
      this.cut('received too many frames before the greeting');
  }

  #endOf(code: number, reason: string): SocketEnd {
    if (this.#ownReason !== undefined) return { reason: this.#ownReason, refused: false };
    const suffix = reason === '' ? '' : `: ${reason}`;
    if (code === 1006) return { reason: 'the connection was lost', refused: false };
    return { reason: `the peer closed the link (${code}${suffix})`, refused: code === CLOSE.refused };
  }
}
