import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Host } from '../hosts/host.ts';

const SOCKET = '/run/workload.sock';
const PATH = '/api/v1/namespaces/default/configmaps';
const WRITE_INTERVAL_MS = 100;
const WRITE_TIMEOUT_MS = 5000;
const RETRY_MS = 500;

interface ApiObject {
  readonly metadata: { readonly name: string; readonly resourceVersion: string };
}

/**
 * Two clients of one API server, through `kubectl proxy`. One creates ConfigMaps. The other follows them as the
 * informers of Kubernetes do: it resumes its watch where it ended, and lists again only if the server refuses that.
 */
export class Workload implements AsyncDisposable {
  /** When the server acknowledged each name, by `performance.now()`. */
  readonly acknowledged = new Map<string, number>();
  /** The names that the follower believes to exist. */
  followed = new Set<string>();
  readonly #node: Host;
  readonly #endsWrites = new AbortController();
  readonly #endsWatch = new AbortController();
  #writer: Promise<void> | undefined;
  #follower: Promise<void> | undefined;

  constructor(node: Host) {
    this.#node = node;
  }

  async start(): Promise<void> {
    const proxy = [
      'kubectl',
      'proxy',
      `--server=https://${this.#node.address}:6443`,
      `--unix-socket=${SOCKET}`,
    ];
    await this.#node.run('systemd-run', '--collect', '--unit=workload', '--setenv=HOME=/root', ...proxy);
    this.#writer = this.#write();
    this.#follower = this.#follow();
  }

  async stopWriting(): Promise<void> {
    this.#endsWrites.abort();
    await this.#writer;
  }

  async #write(): Promise<void> {
    const prefix = `written-${Date.now()}`;
    for (let count = 0; !this.#endsWrites.signal.aborted; count += 1) {
      const name = `${prefix}-${count}`;
      const sent = this.#send('', AbortSignal.timeout(WRITE_TIMEOUT_MS), { metadata: { name } });
      // A write that fails was not acknowledged.
      const response = await sent.catch(() => undefined);
      response?.on('error', () => undefined).resume();
      if (response?.statusCode === 201) this.acknowledged.set(name, performance.now());
      await sleep(response?.statusCode === 201 ? WRITE_INTERVAL_MS : RETRY_MS);
    }
  }

  async #follow(): Promise<void> {
    const position: { version?: string } = {};
    while (!this.#endsWatch.signal.aborted) {
      // The server can be down.
      await this.#watch(position).catch(() => undefined);
      await sleep(RETRY_MS);
    }
  }

  async #watch(position: { version?: string }): Promise<void> {
    const { signal } = this.#endsWatch;
    if (position.version === undefined) {
      const list = (await json(await this.#send('', signal))) as ApiObject & { items: ApiObject[] };
      this.followed = new Set(list.items.map(({ metadata }) => metadata.name));
      position.version = list.metadata.resourceVersion;
    }
    const events = await this.#send(`?watch=true&resourceVersion=${position.version}`, signal);
    if (events.statusCode !== 200) return void events.resume();
    for await (const line of createInterface(events)) {
      const { type, object } = JSON.parse(line) as { type: string; object: ApiObject & { code?: number } };
      if (type === 'ERROR') {
        if (object.code === 410) delete position.version;
        return;
      }
      if (type === 'DELETED') this.followed.delete(object.metadata.name);
      else this.followed.add(object.metadata.name);
      position.version = object.metadata.resourceVersion;
    }
  }

  async #send(query: string, signal: AbortSignal, body?: object): Promise<IncomingMessage> {
    const sent = request({
      socketPath: this.#node.path(SOCKET),
      path: `${PATH}${query}`,
      method: body === undefined ? 'GET' : 'POST',
      headers: { 'content-type': 'application/json' },
      signal,
    });
    // After the response has begun, its reader gets the error.
    sent.on('error', () => undefined).end(JSON.stringify(body));
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    return response;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#endsWatch.abort();
    await this.#node.try('systemctl', 'stop', 'workload');
    await Promise.all([this.stopWriting(), this.#follower]);
  }
}
