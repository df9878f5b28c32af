import { once } from 'node:events';
import { connect, type ClientHttp2Session } from 'node:http2';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectEtcd, type EtcdClient } from '../../src/etcd/client/client.ts';
import { probeUrls } from '../../src/recovery/restore/gate/probe-urls.ts';

const READ_INTERVAL_MS = 20;
/** etcd opens its port before it loads its data, so this interval does not delay the first read. */
const PORT_INTERVAL_MS = 200;
const REQUEST_TIMEOUT_MS = 1000;
const TIMEOUT_MS = 10 * 60_000;

/**
 * Measures the downtime of a cluster during a restore, on its own connections. It sends no requests while the old cluster
 * serves or while the ports are closed. With a request every 20 ms, it used 7 % of the CPU time of a restore.
 */
export class AvailabilityProbe implements Disposable {
  readonly #members: readonly { readonly url: string; readonly etcd: EtcdClient }[];
  readonly #sessions: ClientHttp2Session[] = [];
  readonly #disposed = new AbortController();
  readonly #signal = AbortSignal.any([this.#disposed.signal, AbortSignal.timeout(TIMEOUT_MS)]);
  #downtimeMs: Promise<number> | undefined;

  constructor(urls: readonly string[]) {
    this.#members = urls.map((url) => ({
      url,
      etcd: connectEtcd({ endpoint: url, requestTimeoutMs: REQUEST_TIMEOUT_MS }),
    }));
  }

  /** Waits until every member has answered a linearizable read. */
  async untilAllRead(): Promise<void> {
    await this.#firstReads();
  }

  /** Waits until all members serve. From then on, another cluster ID means the new cluster. */
  async untilServing(): Promise<void> {
    const [old] = await this.#firstReads();
    this.#sessions.push(...this.#members.map(({ url }) => connect(url).on('error', () => undefined)));
    await Promise.all(this.#sessions.map((session) => once(session, 'remoteSettings')));
    this.#downtimeMs = this.#measure(old?.clusterId);
    // `untilNewClusterServes` throws the error.
    this.#downtimeMs.catch(() => undefined);
  }

  /**
   * Waits until every member has answered for the new cluster.
   *
   * @returns The time in milliseconds from the stop of the first member to the first answer of the new cluster.
   */
  async untilNewClusterServes(): Promise<number> {
    if (this.#downtimeMs === undefined) throw new Error('call untilServing first');
    return await this.#downtimeMs;
  }

  [Symbol.dispose](): void {
    this.#disposed.abort();
    for (const session of this.#sessions) session.destroy();
    for (const { etcd } of this.#members) etcd.close();
  }

  async #measure(oldClusterId: string | undefined): Promise<number> {
    // etcd sends GOAWAY when it closes its port.
    await new Promise((resolve) => {
      for (const session of this.#sessions) session.once('goaway', resolve).once('close', resolve);
    });
    const stoppedMs = performance.now();
    const reads = await this.#firstReads(oldClusterId);
    return Math.min(...reads.map(({ atMs }) => atMs)) - stoppedMs;
  }

  /** Returns the first linearizable read from each member in a cluster other than `oldClusterId`. */
  async #firstReads(oldClusterId?: string): Promise<{ clusterId: string; atMs: number }[]> {
    const signal = this.#signal;
    return await Promise.all(
      this.#members.map(async ({ url, etcd }) => {
        for (;;) {
          const isOpen = (await probeUrls([url], signal)).length > 0;
          const clusterId = isOpen ? await readLinearizably(etcd, this.#members.length) : undefined;
          if (clusterId !== undefined && clusterId !== oldClusterId)
            return { clusterId, atMs: performance.now() };
          await sleep(isOpen ? READ_INTERVAL_MS : PORT_INTERVAL_MS, undefined, { signal });
        }
      }),
    );
  }
}

/**
 * Returns the ID of the cluster that answered. Returns `undefined` without an answer, or until a leader has committed an entry:
 * etcd 3.4 drops an earlier read, and answers no other one for 6 s.
 */
async function readLinearizably(etcd: EtcdClient, members: number): Promise<string | undefined> {
  const { signal } = new AbortController();
  try {
    const { clusterId, leaderId, raftIndex } = await etcd.status(signal);
    // A restore writes one entry for each member.
    if (leaderId === undefined || raftIndex <= members) return undefined;
    await etcd.range({ key: 'probe' }, signal);
    return clusterId;
  } catch {
    // etcd is stopping or starting.
    return undefined;
  }
}
