import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdClient } from '../../../src/etcd/client/client.ts';

const KEYS = 128;
const VALUE_BYTES = 48 << 10;
const CLIENTS = 4;
const KEPT_REVISIONS = 20;
const NEVER = new AbortController().signal;

interface Change {
  readonly revision: number;
  readonly key: string;
  /** Missing for a deletion. */
  readonly label?: string;
}

/** Writes, deletes and compacts until it is stopped, and knows the content of each revision. */
export class RecordedWrites {
  readonly #etcd: EtcdClient;
  readonly #changes: Change[] = [];
  readonly #ended = new AbortController();
  #writing: Promise<unknown> = Promise.resolve();
  #count = 0;

  constructor(etcd: EtcdClient) {
    this.#etcd = etcd;
  }

  /** Writes each key once, waits until they are in the database, and continues in the background. */
  async start(): Promise<void> {
    for (let key = 0; key < KEYS; key += 1) await this.#put(`key-${key}`);
    while ((await this.#etcd.status(NEVER)).dbSizeBytes < KEYS * VALUE_BYTES) await sleep(20);
    const clients = Array.from({ length: CLIENTS }, (_, client) => this.#change(client));
    this.#writing = Promise.all(clients);
    this.#writing.catch(() => undefined);
  }

  async stop(): Promise<void> {
    this.#ended.abort();
    await this.#writing;
  }

  /** Returns the label of each key. Call it after `stop`, when all responses have arrived. */
  contentAt(revision: number): Record<string, string> {
    const content = new Map<string, string>();
    for (const change of this.#changes.sort((a, b) => a.revision - b.revision)) {
      if (change.revision > revision) break;
      if (change.label === undefined) content.delete(change.key);
      else content.set(change.key, change.label);
    }
    return Object.fromEntries([...content].sort());
  }

  async #change(client: number): Promise<void> {
    for (let round = 0; !this.#ended.signal.aborted; round += 1) {
      const key = `key-${(client + CLIENTS * round) % KEYS}`;
      const revision = round % 5 === 4 ? await this.#delete(key) : await this.#put(key);
      // Gives pages free, which etcd then uses again.
      if (client === 0 && round % 10 === 9)
        await this.#etcd.compact({ revision: revision - KEPT_REVISIONS, physical: true }, NEVER);
    }
  }

  async #put(key: string): Promise<number> {
    const label = `${key}#${(this.#count += 1)}`;
    const { revision } = await this.#etcd.put({ key, value: valueOf(label) }, NEVER);
    this.#changes.push({ revision, key, label });
    return revision;
  }

  async #delete(key: string): Promise<number> {
    const { revision, deleted } = await this.#etcd.deleteRange({ key }, NEVER);
    if (deleted > 0) this.#changes.push({ revision, key });
    return revision;
  }
}

/** Returns the label of each key that `etcd` serves, or `torn` if a value is not complete. */
export async function labelsIn(etcd: EtcdClient): Promise<Record<string, string>> {
  const { keyValues } = await etcd.range({ key: 'key-', rangeEnd: 'key.' }, NEVER);
  const labels = keyValues.map(({ key, value }) => [String(key), labelOf(String(value))] as const);
  return Object.fromEntries(labels.sort());
}

function valueOf(label: string): string {
  return `${label}|`.repeat(VALUE_BYTES / (label.length + 1));
}

function labelOf(value: string): string {
  const label = value.slice(0, value.indexOf('|'));
  return valueOf(label) === value ? label : 'torn';
}
