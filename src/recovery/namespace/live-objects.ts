import type { KeyValuePair } from '../../etcd/client/grpc-calls/key-value-messages.ts';
import { keyOfObject, parseObjectKey, type ObjectKey } from '../../etcd/kubernetes/object-key.ts';
import { encryptionKeyOf, readObject, type StoredObject } from '../../etcd/kubernetes/stored-object.ts';
import { rangeOfPrefix } from '../../etcd/mvcc/changes/key-range.ts';
import { batchesOf, requestBytes } from '../keys/batches.ts';
import { compareKeys, type KeyClient } from '../keys/compare-keys.ts';

/** So many values of 1.5 MiB fit into one response. */
const PAGE_SIZE = 32;

export interface LiveObject extends ObjectKey {
  readonly createRevision: number;
  /** `undefined` if the value is encrypted or unreadable. */
  readonly object: StoredObject | undefined;
  readonly encryptionKey: string | undefined;
}

/** Reads objects from the running cluster, linearizably. All methods throw the errors of `EtcdClient`. */
export class LiveObjects {
  readonly #etcd: KeyClient;
  readonly #prefix: string;
  readonly #signal: AbortSignal;

  constructor(etcd: KeyClient, prefix: string, signal: AbortSignal) {
    this.#etcd = etcd;
    this.#prefix = prefix;
    this.#signal = signal;
  }

  async get({ path, namespace, name }: ObjectKey): Promise<LiveObject | undefined> {
    const key = keyOfObject({ path, namespace, name }, this.#prefix);
    const [found] = (await this.#etcd.range({ key }, this.#signal)).keyValues;
    return found && liveObject({ path, namespace, name }, found);
  }

  /** Returns those of `wanted` that exist. */
  async *existing(wanted: readonly ObjectKey[]): AsyncGenerator<ObjectKey> {
    const keys = wanted.map((named) => ({
      named,
      key: keyOfObject(named, this.#prefix),
      value: () => Buffer.of(),
    }));
    for await (const batch of batchesOf(keys, ({ key }) => requestBytes(key.length, 0))) {
      const found = await compareKeys(this.#etcd, batch, this.#signal);
      yield* batch.filter((_, index) => found[index]?.kind === 'present').map(({ named }) => named);
    }
  }

  async *list(path: string): AsyncGenerator<LiveObject> {
    const { start, end: rangeEnd = '\0' } = rangeOfPrefix(Buffer.from(`${this.#prefix}${path}/`, 'latin1'));
    for (let key = start, more = true; more;) {
      const page = await this.#etcd.range({ key, rangeEnd, limit: PAGE_SIZE }, this.#signal);
      more = page.more;
      for (const found of page.keyValues) {
        const named = parseObjectKey(found.key.toString('latin1'), this.#prefix);
        if (named !== undefined) yield liveObject(named, found);
        key = Buffer.concat([found.key, Buffer.of(0)]);
      }
    }
  }
}

function liveObject(key: ObjectKey, { value, createRevision }: KeyValuePair): LiveObject {
  return { ...key, createRevision, object: readObject(value), encryptionKey: encryptionKeyOf(value) };
}
