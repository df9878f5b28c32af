import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

/** A few entries in a second. etcd would replace a stream that is silent. */
const TRICKLE = { bytes: 50, everyMs: 100 };

/** Proxies in front of the peer ports. They delay the entries for one member, but not its heartbeats. */
export class SlowLinks implements AsyncDisposable {
  /** In hex. */
  slowMemberId: string | undefined;
  readonly #servers: Server[] = [];

  async open(port: number, targetPort: number): Promise<void> {
    const server = createServer({ noDelay: true }, (near) => {
      const far = connect({ port: targetPort, host: '127.0.0.1', noDelay: true });
      const end = (): void => {
        near.destroy();
        far.destroy();
      };
      near.on('error', end).on('close', end);
      this.#forward(near, far).then(end, end);
    });
    this.#servers.push(server);
    await once(server.listen(port, '127.0.0.1'), 'listening');
  }

  /** The members must have ended. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.slowMemberId = undefined;
    await Promise.all(this.#servers.map((server) => once(server.close(), 'close')));
  }

  async #forward(near: Socket, far: Socket): Promise<void> {
    let reader = '';
    near.on('data', (bytes: Buffer) => {
      reader = /^GET \/raft\/stream\/msgapp\/(\w+)/.exec(bytes.toString('latin1', 0, 64))?.[1] ?? reader;
      far.write(bytes);
    });
    for await (let bytes of far as AsyncIterable<Buffer>) {
      while (bytes.length > 0 && reader === this.slowMemberId) {
        near.write(bytes.subarray(0, TRICKLE.bytes));
        bytes = bytes.subarray(TRICKLE.bytes);
        await sleep(TRICKLE.everyMs);
      }
      near.write(bytes);
    }
  }
}
