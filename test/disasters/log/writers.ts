import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { SeededRandom } from '../../simulation/seeded-random.ts';
import { until } from '../../support/until.ts';
import { base64, ROOT_PASSWORD, type Answer } from '../gateway.ts';
import type { Site } from '../site.ts';
import { ALL_KEYS, entryOf, readState, type AnsweredKey } from './read-state.ts';
import { keyOfLease, SHORT_TTL_SECONDS, WriteRecord, type Span } from './write-record.ts';

const CLIENTS = 16;
const KEYS = 500;
/** Each client pauses up to this long, so that a small machine has time for the agents. */
const MOST_PAUSE_MS = { burst: 20, steady: 120, slow: 600 };
const LONG_TTL_SECONDS = 36_000;
/** Of each kind of name, a client removes one if it has more. */
const KEPT_NAMES = 2;

interface Watched {
  readonly result?: {
    readonly canceled?: boolean;
    readonly events?: readonly { readonly type?: string; readonly kv: AnsweredKey }[];
  };
}

interface Writer {
  readonly random: SeededRandom;
  readonly leases: number[];
  readonly users: string[];
}

interface Load {
  readonly clients?: number | undefined;
  /** Without them, nothing changes while the clients pause. */
  readonly hasShortLeases?: boolean;
}

/** Clients and a watch. They record what etcd says, and share no code with the product. */
export class Writers implements AsyncDisposable {
  readonly record: WriteRecord;
  readonly #site: Site;
  readonly #writers: readonly Writer[];
  readonly #ended = new AbortController();
  readonly #watching: Promise<void>;
  readonly #hasShortLeases: boolean;
  #watchPaused = new AbortController();

  private constructor(
    site: Site,
    seed: number,
    record: WriteRecord,
    { clients = CLIENTS, hasShortLeases = true }: Load,
  ) {
    this.#hasShortLeases = hasShortLeases;
    this.record = record;
    this.#site = site;
    this.#writers = Array.from({ length: clients }, (_, index) => ({
      random: SeededRandom.of(seed, 100 + index),
      leases: [],
      users: [],
    }));
    this.#watching = this.#watch(SeededRandom.of(seed, 99));
  }

  /** Begins a record with the present state. A restore or an undo needs a new one. */
  static async open(site: Site, seed: number, load: Load = {}): Promise<Writers> {
    const first = await readState(site.client.gateway, site.connected()[0]?.clientUrl ?? '');
    return new Writers(site, seed, new WriteRecord(first), load);
  }

  /** Writes until `work` ends. */
  async during<T>(work: () => Promise<T>, pace: keyof typeof MOST_PAUSE_MS = 'steady'): Promise<T> {
    const done = new AbortController();
    setMaxListeners(CLIENTS, done.signal);
    const writing = this.#writers.map(async (writer) => {
      while (!done.signal.aborted && !this.#ended.signal.aborted) {
        // The record already allows for a request without an answer.
        await this.#act(writer).catch(() => undefined);
        await sleep(writer.random.below(MOST_PAUSE_MS[pace]), undefined, { signal: done.signal }).catch(
          () => undefined,
        );
      }
    });
    try {
      return await work();
    } finally {
      done.abort();
      await Promise.all(writing);
    }
  }

  /** Waits until etcd has acknowledged more writes. */
  async untilWritten(count: number): Promise<void> {
    const goal = this.record.acknowledged.length + count;
    await until(`${count} writes`, () => Promise.resolve(this.record.acknowledged.length >= goal));
  }

  /** Writes at least `count` times. Returns the last revision. */
  async write(count = 40): Promise<number> {
    await this.during(() => this.untilWritten(count), 'burst');
    return await this.catchUp();
  }

  /** Waits until the record has the present revision of the cluster, and returns that. */
  async catchUp(): Promise<number> {
    const { header } = await this.#site.client.ask('kv/range', { key: base64('/') });
    const revision = Number(header?.revision);
    await until(`a watch at revision ${revision}`, () => Promise.resolve(this.record.revision >= revision));
    return revision;
  }

  /** The record gets the events of this time afterwards. */
  async withoutWatch(work: () => Promise<void>): Promise<void> {
    this.#watchPaused.abort();
    await work();
    this.#watchPaused = new AbortController();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.abort();
    this.#watchPaused.abort();
    await this.#watching;
  }

  async #watch(random: SeededRandom): Promise<void> {
    while (!this.#ended.signal.aborted) {
      await this.#watchOnce(random).catch(() => undefined);
      await sleep(100);
    }
  }

  async #watchOnce(random: SeededRandom): Promise<void> {
    const { clientUrl } = random.pick(this.#site.connected());
    const request = { ...ALL_KEYS, start_revision: this.record.revision + 1 };
    const messages = this.#site.client.gateway.watch<Watched>(clientUrl, request, this.#watchPaused.signal);
    for await (const { result } of messages) {
      if (result === undefined || result.canceled === true) return;
      for (const { type, kv } of result.events ?? []) {
        const [name, key] = entryOf(kv);
        this.record.addEvent(key.modRevision, name, type === 'DELETE' ? undefined : key);
      }
    }
  }

  async #act(writer: Writer): Promise<void> {
    const { random } = writer;
    const share = random.next();
    const key = base64(`/app/${random.below(KEYS)}`);
    if (share < 0.55) await this.#put(writer, 'kv/put', { key, value: this.#value(random) });
    else if (share < 0.8) await this.#compareAndSwap(writer, key);
    // Some delete nothing, and raise no revision.
    else if (share < 0.88) await this.#call(writer, 'kv/deleterange', { key });
    else if (share < 0.96) await this.#changeLeases(writer);
    else if (share < 0.997) await this.#changeUsers(writer);
    // The watch can still continue from its revision.
    else await this.#call(writer, 'kv/compaction', { revision: Math.max(1, this.record.revision - 10) });
  }

  /** As Kubernetes writes. A replay with other revisions would take the other branch. */
  async #compareAndSwap(writer: Writer, key: string): Promise<void> {
    const { random } = writer;
    const { kvs = [] } = await this.#call<{ kvs?: AnsweredKey[] }>(writer, 'kv/range', { key });
    const known = Number(kvs[0]?.mod_revision ?? 0) + Number(random.chance(0.2));
    await this.#put(writer, 'kv/txn', {
      compare: [{ key, target: 'MOD', result: 'EQUAL', mod_revision: known }],
      success: [
        { request_put: { key, value: this.#value(random) } },
        { request_put: { key: base64(`/swapped/${random.below(10)}`), value: key } },
      ],
    });
  }

  async #changeLeases(writer: Writer): Promise<void> {
    const { random, leases } = writer;
    if (leases.length > KEPT_NAMES) {
      const ID = leases.shift();
      await this.#changeName(writer, this.record.removed, `lease ${ID ?? 0}`, ['lease/revoke', { ID }]);
      return;
    }
    const isShort = random.chance(0.3) && this.#hasShortLeases;
    const ID = 2 * this.#site.client.nextId() + Number(isShort);
    const TTL = isShort ? SHORT_TTL_SECONDS : LONG_TTL_SECONDS;
    await this.#changeName(writer, this.record.added, `lease ${ID}`, ['lease/grant', { ID, TTL }]);
    if (!isShort) leases.push(ID);
    if (isShort || random.chance(0.6))
      await this.#put(writer, 'kv/put', { key: base64(keyOfLease(ID)), lease: ID });
  }

  async #changeUsers(writer: Writer): Promise<void> {
    const { added, removed } = this.record;
    const old = writer.users.length > KEPT_NAMES ? writer.users.shift() : undefined;
    if (old !== undefined) {
      await this.#changeName(writer, removed, `user ${old}`, ['auth/user/delete', { name: old }]);
      return;
    }
    const name = `u${this.#site.client.nextId()}`;
    await this.#changeName(writer, added, `user ${name}`, [
      'auth/user/add',
      { name, password: ROOT_PASSWORD },
    ]);
    writer.users.push(name);
  }

  /** The answer has the revision at which etcd applied the change. */
  async #changeName(
    writer: Writer,
    spans: Map<string, Span>,
    name: string,
    [path, body]: readonly [string, object],
  ): Promise<void> {
    spans.set(name, { from: this.record.revision, to: Infinity });
    const revision = Number((await this.#call(writer, path, body)).header?.revision);
    if (revision > 0) spans.set(name, { from: revision, to: revision });
  }

  async #put(writer: Writer, path: 'kv/put' | 'kv/txn', body: object): Promise<void> {
    const sentMs = Date.now();
    const { header, succeeded } = await this.#call<{ succeeded?: boolean }>(writer, path, body);
    if (path === 'kv/put' || succeeded === true)
      this.record.acknowledged.push({ revision: Number(header?.revision), sentMs, answeredMs: Date.now() });
  }

  async #call<T>({ random }: Writer, path: string, body: object): Promise<T & Answer> {
    return await this.#site.client.gateway.call<T>(random.pick(this.#site.connected()).clientUrl, path, body);
  }

  #value(random: SeededRandom): string {
    return base64(String(this.#site.client.nextId()).padEnd(random.below(100), '.'));
  }
}
