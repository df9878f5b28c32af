import { connect as connectTcp, type Socket } from 'node:net';
import { connect as connectTls, type ConnectionOptions } from 'node:tls';
import { AgentError } from '../../base/errors/agent-error.ts';

export interface ResponseHead {
  readonly status: number;
  /** The names are in lower case. */
  readonly headers: ReadonlyMap<string, string>;
}

export interface BodyReceiver {
  /**
   * Returns memory for the next bytes, so that they need no copy. It must not be empty, and must stay
   * unused until the next `take`.
   */
  readonly space?: (() => Buffer) | undefined;
  /**
   * Must copy bytes that are not in `space` before it returns, because their buffer is reused. Reading
   * pauses until its promise resolves.
   */
  readonly take: (bytes: Buffer) => Promise<void> | undefined;
}

interface Consumer extends BodyReceiver {
  readonly isDone: () => boolean;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/** For the head, and for the first bytes after a pause. */
const OWN_BUFFER_BYTES = 64 * 1024;
const MAX_HEAD_BYTES = 16_384;

/**
 * One HTTP/1.1 request and its response, read into the memory of the receiver. The HTTP client of
 * Node.js needs a third more CPU time for a transfer, most of it in its parser.
 * Supports only the responses of file-server.ts: a head, and a body with a Content-Length.
 */
export class HttpExchange {
  readonly #socket: Socket;
  /**
   * Copies of bytes that arrived while reading was paused. TLS still delivers the rest of a packet
   * then.
   */
  readonly #waiting: Buffer[] = [];
  #consumer: Consumer | undefined;
  #busy = false;
  #failure: Error | undefined;

  /**
   * @param request - The complete request, sent when the connection is open.
   * @param tls - The TLS options. Without them, the connection uses plain TCP.
   */
  constructor(target: URL, request: string, tls: ConnectionOptions | undefined) {
    const own = Buffer.allocUnsafeSlow(OWN_BUFFER_BYTES);
    const onread = {
      // Node calls this after each read. After a pause, waiting bytes fill the receiver's memory first.
      buffer: (): Buffer => (this.#wantsMore() ? this.#consumer?.space?.() : undefined) ?? own,
      callback: (count: number, buffer: Uint8Array): boolean =>
        this.#receive(Buffer.from(buffer.buffer, buffer.byteOffset, count)),
    };
    const host = target.hostname.replace(/^\[(.*)\]$/, '$1');
    const where = { host, port: Number(target.port), onread };
    this.#socket = tls === undefined ? connectTcp(where) : connectTls({ ...tls, ...where });
    this.#socket.on('error', (error) => {
      this.#fail(error);
    });
    this.#socket.on('close', () => {
      if (this.#waiting.length === 0 && !this.#busy) this.#fail(new Error('the connection was closed'));
      else this.#failure ??= new Error('the connection was closed');
    });
    this.#socket.write(request);
  }

  /** Closes the connection with `error` if no data moves for `stallMs`. */
  failOnStall(stallMs: number, error: AgentError): void {
    this.#socket.setTimeout(stallMs, () => {
      this.#socket.destroy(error);
    });
  }

  close(reason?: Error): void {
    this.#socket.destroy(reason);
  }

  /** Reads the status line and the headers. Throws on connection errors and invalid responses. */
  async readHead(): Promise<ResponseHead> {
    let seen = Buffer.alloc(0);
    let end = -1;
    const take = (bytes: Buffer): undefined => {
      seen = Buffer.concat([seen, bytes]);
      end = seen.indexOf('\r\n\r\n');
      if (end < 0 && seen.length > MAX_HEAD_BYTES) throw new Error('the response headers are too long');
    };
    await this.#consume({ take }, () => end >= 0);
    if (end + 4 < seen.length) this.#waiting.unshift(seen.subarray(end + 4));
    return parseHead(seen.toString('latin1', 0, end));
  }

  /**
   * Passes exactly `lengthBytes` of the body to the receiver.
   *
   * @throws {AgentError} `STORAGE_CORRUPTED` if more arrives. Also errors from the receiver and from
   *   the connection.
   */
  async readBody(lengthBytes: number, receiver: BodyReceiver): Promise<void> {
    let received = 0;
    const take: BodyReceiver['take'] = (bytes) => {
      received += bytes.length;
      if (received <= lengthBytes) return receiver.take(bytes);
      throw new AgentError('STORAGE_CORRUPTED', `received more than the announced ${lengthBytes} bytes`);
    };
    await this.#consume({ space: receiver.space, take }, () => received === lengthBytes);
  }

  /** Reads up to `maxBytes` of the body, for an error message. */
  async readText(maxBytes: number): Promise<string> {
    let text = '';
    const take = (bytes: Buffer): undefined => {
      text += bytes.toString('latin1');
    };
    try {
      await this.#consume({ take }, () => text.length >= maxBytes);
    } catch {
      // The connection was closed. Return the text that arrived.
    }
    return text.slice(0, maxBytes);
  }

  async #consume(receiver: BodyReceiver, isDone: () => boolean): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.#consumer = { ...receiver, isDone, resolve, reject };
      this.#drain();
    });
  }

  #receive(bytes: Buffer): boolean {
    if (this.#consumer === undefined || this.#busy) {
      this.#waiting.push(Buffer.from(bytes));
      return false;
    }
    this.#step(this.#consumer, bytes);
    return this.#wantsMore();
  }

  #wantsMore(): boolean {
    return this.#consumer !== undefined && !this.#busy;
  }

  #step(consumer: Consumer, bytes: Buffer): void {
    try {
      const taken = consumer.take(bytes);
      if (taken === undefined) {
        this.#finishIfDone(consumer);
        return;
      }
      this.#busy = true;
      taken.then(
        () => {
          this.#busy = false;
          this.#finishIfDone(consumer);
          this.#drain();
        },
        (error: unknown) => {
          this.#fail(error as Error);
        },
      );
    } catch (error) {
      this.#fail(error as Error);
    }
  }

  #drain(): void {
    while (this.#consumer !== undefined && !this.#busy) {
      const bytes = this.#waiting.shift();
      if (bytes === undefined) break;
      this.#step(this.#consumer, bytes);
    }
    if (this.#consumer === undefined || this.#busy) return;
    if (this.#failure === undefined) this.#socket.resume();
    else this.#fail(this.#failure);
  }

  #finishIfDone(consumer: Consumer): void {
    if (!consumer.isDone()) return;
    this.#consumer = undefined;
    consumer.resolve();
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    const consumer = this.#consumer;
    this.#consumer = undefined;
    this.#socket.destroy();
    consumer?.reject(this.#failure);
  }
}

function parseHead(text: string): ResponseHead {
  const [first = '', ...lines] = text.split('\r\n');
  const status = /^HTTP\/1\.1 (\d{3})(?: |$)/.exec(first)?.[1];
  if (status === undefined) throw new Error('the response is not HTTP/1.1');
  const headers = new Map<string, string>();
  for (const line of lines) {
    const parts = /^([!#$%&'*+.^_`|~0-9A-Za-z-]+):[ \t]*(.*?)[ \t]*$/.exec(line);
    if (parts === null) throw new Error('the response has an invalid header');
    headers.set((parts[1] ?? '').toLowerCase(), parts[2] ?? '');
  }
  if (headers.has('transfer-encoding')) throw new Error('the response has no Content-Length');
  return { status: Number(status), headers };
}
