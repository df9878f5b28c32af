import { AgentError } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { Clock } from '../../base/time/clock.ts';
import { withTimeLimit } from '../../base/time/time-limit.ts';
import type { MeshFrame, RequestFrame } from '../../formats/agents/mesh-frame.ts';
import type { RequestHandler } from '../mesh-options.ts';
import type { Slots } from '../slots.ts';
import { TaskSet } from '../task-set.ts';
import { CLOSE, type FrameSocket } from './frame-socket.ts';
import { failureFrame } from './peer-failure.ts';

interface RequestServerOptions {
  readonly peer: string;
  readonly clock: Clock;
  readonly slots: Slots;
  /** If more bytes wait in memory, the peer does not read its responses, and the link is closed. */
  readonly maxBufferedBytes: number;
  readonly handle: RequestHandler;
  readonly log: Log | undefined;
}

/** Handles the requests of the peer. Each request occupies a slot until its response is sent. */
export class RequestServer {
  readonly #socket: FrameSocket;
  readonly #options: RequestServerOptions;
  readonly #running = new Map<number, AbortController>();
  readonly #tasks: TaskSet;

  constructor(socket: FrameSocket, options: RequestServerOptions) {
    this.#socket = socket;
    this.#options = options;
    this.#tasks = new TaskSet((error) =>
      options.log?.error({ err: error }, 'cannot send a response to a peer'),
    );
  }

  accept(frame: RequestFrame): void {
    if (this.#running.has(frame.id)) {
      this.refuse(frame.id, new AgentError('FRAME_INVALID', `request ${frame.id} is already running`));
      return;
    }
    const release = this.#options.slots.take();
    if (release === undefined) {
      const { slots } = this.#options;
      const message = `${slots.limit} requests from ${this.#options.peer} are already running`;
      this.refuse(frame.id, new AgentError('TOO_MANY_REQUESTS', message));
      return;
    }
    const controller = new AbortController();
    this.#running.set(frame.id, controller);
    this.#tasks.run(() => this.#serve(frame, controller, release));
  }

  /** Aborts a request. Its response is still sent, and the peer ignores it. */
  cancel(id: number): void {
    this.#running.get(id)?.abort(new AgentError('CANCELLED', `${this.#options.peer} cancelled the request`));
  }

  /** Sends an error. Closes the link if the peer does not read its responses. */
  refuse(id: number | undefined, error: unknown): void {
    if (this.#socket.bufferedBytes > this.#options.maxBufferedBytes) {
      this.#socket.close(CLOSE.refused, `${this.#options.peer} does not read its responses`);
      return;
    }
    this.#socket.send(failureFrame(id, error));
  }

  /** Aborts all requests and waits until they have ended. */
  async close(reason: string): Promise<void> {
    for (const controller of this.#running.values()) {
      controller.abort(
        new AgentError('PEER_UNREACHABLE', `lost the connection to ${this.#options.peer}: ${reason}`),
      );
    }
    await this.#tasks.settled();
  }

  async #serve(frame: RequestFrame, controller: AbortController, release: () => void): Promise<void> {
    try {
      const answer = await this.#answer(frame, controller.signal);
      this.#running.delete(frame.id);
      this.#send(frame.id, answer, release);
    } catch (error) {
      release();
      throw error;
    }
  }

  async #answer(frame: RequestFrame, signal: AbortSignal): Promise<MeshFrame> {
    const { id, method, params, timeoutMs } = frame;
    const { peer, handle, clock, log } = this.#options;
    const late = (): AgentError =>
      new AgentError(
        'TIMED_OUT',
        `${method} did not complete within ${timeoutMs} ms, the timeout of ${peer}`,
      );
    try {
      const result = await withTimeLimit({ clock, timeoutMs, signal, late }, (limited) =>
        handle(peer, method, params, limited),
      );
      return { kind: 'response', id, result };
    } catch (error) {
      // Log unexpected errors here, because the peer receives only the message.
      if (!(error instanceof AgentError))
        log?.error({ err: error, peer, method }, 'a request from a peer failed unexpectedly');
      return failureFrame(id, error);
    }
  }

  #send(id: number, answer: MeshFrame, release: () => void): void {
    try {
      this.#socket.send(answer, release);
    } catch (error) {
      this.#socket.send(failureFrame(id, error), release);
    }
  }
}
