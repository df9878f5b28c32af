import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';

/** What happens to a request, and to everything after it on the same connection. */
export interface Fault {
  /** The answer of the proxy. The server does not get the request. */
  readonly status?: keyof typeof ERRORS;
  /** Changes one bit of the request, in the first data after this many bytes. */
  readonly damagedAfterBytes?: number;
  /** Closes the connection before it has forwarded more bytes, in both directions together. */
  readonly cutAfterBytes?: number;
  /** Forwards nothing more after this many bytes, and keeps the connection open. */
  readonly silentAfterBytes?: number;
  /** The speed of the data to the server. */
  readonly bytesPerSecond?: number;
  /** Called when the server responds. The client does not get the response. */
  readonly onLostResponse?: () => void;
}

export interface ProxyOptions {
  readonly targetPort: number;
  /** Called with the first line and the headers of each HTTP request. */
  readonly faultOf?: (head: string) => Fault | undefined;
  /** Changes the data from the server. */
  readonly change?: (bytes: Buffer) => Buffer;
}

const HEAD = /^[A-Z]+ \S+ HTTP\/1\.1\r\n.*?\r\n\r\n/s;
const MAX_HEAD_BYTES = 16_384;
/** The answers of S3. */
const ERRORS = { 400: 'InvalidRequest', 500: 'InternalError', 503: 'SlowDown' } as const;

/** A TCP proxy on loopback that simulates failures of a network and of an HTTP server. */
export class TcpProxy implements AsyncDisposable {
  /** The first line and the headers of each HTTP request. */
  readonly requests: string[] = [];
  /** All bytes from the clients to the server. */
  sentBytes = 0;
  readonly #options: ProxyOptions;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((client) => {
    this.#join(client, connect(this.#options.targetPort, '127.0.0.1'));
  });
  #bytesUntilSilence = Infinity;

  constructor(options: ProxyOptions) {
    this.#options = options;
  }

  /** @param port - Default: any free port. */
  async listen(port = 0): Promise<this> {
    this.#server.listen(port, '127.0.0.1').unref();
    await once(this.#server, 'listening');
    return this;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** For clients of an HTTP server without TLS. */
  get url(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  /** Closes all connections. New ones are accepted. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /**
   * Stops forwarding, like an unplugged cable. Connections stay open.
   *
   * @param afterBytes - Bytes to forward before that, in both directions together.
   */
  silence(afterBytes = 0): void {
    this.#bytesUntilSilence = afterBytes;
    if (afterBytes > 0) return;
    for (const socket of this.#sockets) socket.pause();
  }

  /** Forwards again, including the data that arrived meanwhile. */
  resume(): void {
    this.#bytesUntilSilence = Infinity;
    for (const socket of this.#sockets) socket.resume();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.cut();
    await once(this.#server.close(), 'close');
  }

  #join(client: Socket, server: Socket): void {
    let fault: Fault = {};
    let forwardedBytes = 0;
    const forward = (from: Socket, to: Socket, bytes: Buffer): void => {
      forwardedBytes += bytes.length;
      if (forwardedBytes > (fault.cutAfterBytes ?? Infinity)) {
        client.end(() => {
          client.destroy();
        });
        return;
      }
      to.write(bytes);
      if (forwardedBytes > (fault.silentAfterBytes ?? Infinity)) from.pause();
      this.#bytesUntilSilence -= bytes.length;
      if (this.#bytesUntilSilence <= 0) this.silence();
    };
    client.on('data', (bytes: Buffer) => {
      const head = HEAD.exec(bytes.toString('latin1', 0, MAX_HEAD_BYTES))?.[0];
      if (head !== undefined) {
        this.requests.push(head);
        fault = this.#options.faultOf?.(head) ?? {};
        forwardedBytes = 0;
        if (fault.status !== undefined) client.end(responseOf(fault.status));
      }
      if (fault.status !== undefined) return;
      if (forwardedBytes > (fault.damagedAfterBytes ?? Infinity)) {
        bytes.writeUInt8(bytes.readUInt8(0) ^ 1);
        fault = {};
      }
      this.sentBytes += bytes.length;
      forward(client, server, bytes);
      if (fault.bytesPerSecond !== undefined) pauseFor(client, bytes.length / fault.bytesPerSecond);
    });
    server.on('data', (bytes: Buffer) => {
      // The client waits for this before it sends a large body.
      const isContinue = bytes.toString('latin1', 0, 12) === 'HTTP/1.1 100';
      if (fault.onLostResponse === undefined || isContinue) {
        forward(server, client, this.#options.change?.(bytes) ?? bytes);
      } else fault.onLostResponse();
    });
    this.#closeTogether(client, server);
  }

  #closeTogether(client: Socket, server: Socket): void {
    for (const [socket, other] of [
      [client, server],
      [server, client],
    ] as const) {
      this.#sockets.add(socket);
      if (this.#bytesUntilSilence <= 0) socket.pause();
      socket.on('error', () => undefined);
      socket.on('close', () => {
        this.#sockets.delete(socket);
        other.destroy();
      });
    }
  }
}

function pauseFor(socket: Socket, seconds: number): void {
  socket.pause();
  setTimeout(() => {
    socket.resume();
  }, seconds * 1000).unref();
}

function responseOf(status: keyof typeof ERRORS): string {
  const body = `<Error><Code>${ERRORS[status]}</Code><Message>simulated by the test</Message></Error>`;
  const headers = `Content-Type: application/xml\r\nContent-Length: ${body.length}\r\nConnection: close`;
  return `HTTP/1.1 ${status} ${ERRORS[status]}\r\n${headers}\r\n\r\n${body}`;
}
