import { randomFillSync, randomInt } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectEtcd, type EtcdClient } from '../../src/etcd/client/client.ts';
import { objectValue } from './object-values.ts';

/** Returns the put with this number. */
type NextPut = (number: number) => { readonly key: string; readonly value: Buffer };

/** 1,000 keys with 256 bytes. */
const smallPut: NextPut = (number) => ({
  key: `/load/${number % 1000}/`.padEnd(64, 'k'),
  value: objectValue(256),
});

/** 5,000 objects of 1 to 5 kB. */
export const ordinaryPut: NextPut = () => {
  const value = Buffer.alloc(randomInt(1000, 5000));
  randomFillSync(value, 0, value.length >> 2);
  return { key: `/registry/pods/team-${randomInt(50)}/p${randomInt(100)}`, value };
};
export const ORDINARY_PUTS_PER_SECOND = 200;

const WRITES_PER_COMPACTION = 10_000;
const CLIENTS = 64;

/** Puts the same keys again and again through all members, and compacts regularly. */
export class SameKeysLoad implements Disposable {
  /** The highest one that etcd acknowledged. */
  revision = 0;
  readonly #members: readonly EtcdClient[];
  readonly #signal = sharedSignal();
  readonly #nextPut: NextPut;
  #written = 0;

  constructor(endpoints: readonly string[], nextPut = smallPut) {
    this.#nextPut = nextPut;
    this.#members = endpoints.map((endpoint) => connectEtcd({ endpoint, requestTimeoutMs: 60_000 }));
  }

  /** @param perSecond - Default: as fast as etcd can. */
  async write(count: number, perSecond = Infinity): Promise<void> {
    const startedMs = performance.now();
    let next = 0;
    const client = async (): Promise<void> => {
      for (let index = next++; index < count; index = next++) {
        const waitMs = startedMs + (index * 1000) / perSecond - performance.now();
        if (waitMs > 0) await sleep(waitMs);
        await this.#put((this.#written += 1));
      }
    };
    await Promise.all(Array.from({ length: CLIENTS }, client));
  }

  [Symbol.dispose](): void {
    for (const member of this.#members) member.close();
  }

  async #put(number: number): Promise<void> {
    const member = this.#members[number % this.#members.length];
    if (member === undefined) throw new Error('the load needs a member');
    const { revision } = await member.put(this.#nextPut(number), this.#signal);
    this.revision = Math.max(this.revision, revision);
    if (number % WRITES_PER_COMPACTION === 0) await member.compact({ revision }, this.#signal);
  }
}

/** Each request in flight listens to it. */
function sharedSignal(): AbortSignal {
  const { signal } = new AbortController();
  setMaxListeners(0, signal);
  return signal;
}
