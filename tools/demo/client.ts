import type { LabHost } from '../../test/support/lab-cluster.ts';

export function keyName(index: number): string {
  return `key-${String(index).padStart(6, '0')}`;
}

/**
 * Writes one key after the other to one member, until it is stopped.
 *
 * A member acknowledges a write after it applied it. So this member has every acknowledged key.
 */
export class Client {
  #keys: number;
  readonly #stop = new AbortController();
  readonly #stopped: Promise<void>;

  /** @param firstIndex - The number of the first key. All keys before it exist already. */
  constructor(host: LabHost, firstIndex: number) {
    this.#keys = firstIndex;
    this.#stopped = this.#write(host.clientUrl);
  }

  /** The number of acknowledged keys, with those before the first index. */
  get acknowledgedKeys(): number {
    return this.#keys;
  }

  /** Cancels the current write. Returns the number of acknowledged keys. */
  async stop(): Promise<number> {
    this.#stop.abort();
    await this.#stopped;
    return this.#keys;
  }

  async #write(endpoint: string): Promise<void> {
    while (await put(endpoint, keyName(this.#keys), this.#stop.signal)) this.#keys += 1;
  }
}

async function put(endpoint: string, key: string, signal: AbortSignal): Promise<boolean> {
  try {
    const body = JSON.stringify({ key: Buffer.from(key).toString('base64'), value: '' });
    const response = await fetch(`${endpoint}/v3/kv/put`, { method: 'POST', body, signal });
    return response.ok;
  } catch {
    return false;
  }
}
