import { until } from '../support/until.ts';
import { base64, NEEDS_LOGIN, type Answer, type Gateway } from './gateway.ts';
import { Ledger, type Write } from './ledger.ts';

/** `refused`: etcd has an alarm. `failed`: any other error. */
export type Outcome = 'acknowledged' | 'refused' | 'failed';

interface Extras {
  readonly lease?: string;
  readonly sizeBytes?: number;
}

const ALARM = /database space exceeded|corrupt cluster/;
/** After these errors, the request is in no log. */
const NEVER_PROPOSED = /ECONNREFUSED|no leader|auth\/authenticate/;
const ALL_KEYS = { key: base64('\0'), range_end: base64('\0'), keys_only: true };

/** An application: it writes, and records what etcd acknowledged. */
export class Client {
  readonly ledger = new Ledger();
  readonly gateway: Gateway;
  /** The users, roles and the switch of authentication, as last read. */
  access = '';
  /** Of the last write. */
  lastOutcome: Outcome | undefined;
  readonly #urls: () => string[];
  #lastId = 0;

  /** @param urls - Returns the members that can answer. */
  constructor(gateway: Gateway, urls: () => string[]) {
    this.gateway = gateway;
    this.#urls = urls;
  }

  nextId(): number {
    return (this.#lastId += 1);
  }

  /** Repeats a request until a member accepts it. An error that matches `done` counts as success. */
  async ask<T>(path: string, body: object = {}, done?: RegExp): Promise<Partial<T> & Answer> {
    let answer: Partial<T> & Answer = {};
    let attempt = 0;
    await until(`an answer to ${path}`, async () => {
      const urls = this.#urls();
      try {
        answer = await this.gateway.call<T>(urls[attempt++ % urls.length] ?? noMember(), path, body);
      } catch (error) {
        if (done?.test(String(error)) !== true) throw error;
      }
      return true;
    });
    return answer;
  }

  async put(url: string, { lease = '0', sizeBytes = 8 }: Extras = {}): Promise<Outcome> {
    const id = this.nextId();
    const success = [
      { request_put: { key: base64(`/written/${id}`) } },
      { request_put: { key: base64(`/data/${id}`), value: base64('v'.repeat(sizeBytes)), lease } },
    ];
    return await this.#record({ kind: 'put', id }, this.gateway.call(url, 'kv/txn', { success }));
  }

  /** Deletes the data key of a put, or revokes its lease. */
  async remove(url: string, id: number, lease?: string): Promise<Outcome> {
    const request =
      lease === undefined
        ? this.gateway.call(url, 'kv/deleterange', { key: base64(`/data/${id}`) })
        : this.gateway.call(url, 'lease/revoke', { ID: lease });
    return await this.#record({ kind: 'removal', id }, request);
  }

  /** Tries each member once. */
  async tryWrite(): Promise<Outcome> {
    for (const url of this.#urls()) {
      const outcome = await this.put(url);
      if (outcome !== 'failed') return outcome;
    }
    return 'failed';
  }

  /** Returns the revision from a linearizable read, or `undefined` if no member has quorum. */
  async tryRead(): Promise<number | undefined> {
    for (const url of this.#urls()) {
      const answer = await this.gateway.call(url, 'kv/range', { key: base64('/') }).catch(() => undefined);
      if (answer !== undefined) return Number(answer.header?.revision);
    }
    return undefined;
  }

  async readKeys(): Promise<{ keys: Set<string>; revision: number }> {
    const { kvs = [], header } = await this.ask<{ kvs: { key: string }[] }>('kv/range', ALL_KEYS);
    const keys = new Set(kvs.map(({ key }) => Buffer.from(key, 'base64').toString()));
    return { keys, revision: Number(header?.revision) };
  }

  /** Reads the users and roles, and whether etcd asks for a login. */
  async readAccess(): Promise<void> {
    const { users = [] } = await this.ask<{ users: string[] }>('auth/user/list');
    const { roles = [] } = await this.ask<{ roles: string[] }>('auth/role/list');
    let isEnabled = false;
    await until('the state of authentication', async () => {
      const [url = noMember()] = this.#urls();
      const error = await this.gateway
        .callAs(undefined, url, 'kv/range', { key: base64('/') })
        .then(() => '', String);
      isEnabled = NEEDS_LOGIN.test(error);
      return isEnabled || error === '';
    });
    this.access = JSON.stringify({ isEnabled, users, roles });
  }

  async #record(write: Omit<Write, 'outcome'>, request: Promise<unknown>): Promise<Outcome> {
    try {
      await request;
      this.ledger.record({ ...write, outcome: 'acknowledged', atMs: Date.now() });
      this.lastOutcome = 'acknowledged';
    } catch (error) {
      // etcd can apply the write that exceeds the quota, and still return the error.
      if (!NEVER_PROPOSED.test(String(error))) this.ledger.record({ ...write, outcome: 'unknown' });
      this.lastOutcome = ALARM.test(String(error)) ? 'refused' : 'failed';
    }
    return this.lastOutcome;
  }
}

function noMember(): never {
  throw new Error('no member runs');
}
