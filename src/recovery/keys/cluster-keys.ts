import { hash } from 'node:crypto';
import { messageOf } from '../../base/errors/agent-error.ts';
import type {
  RangeQuery,
  RangeResult,
  KeyValuePair,
} from '../../etcd/client/grpc-calls/key-value-messages.ts';
import { signedIdOf } from '../../etcd/client/grpc-calls/wire-numbers.ts';
import type { KeyRange } from '../../etcd/mvcc/changes/key-range.ts';
import type { LiveKey } from '../../etcd/mvcc/live-keys/live-key.ts';
import type { KeyClient } from './compare-keys.ts';
import { rangesOf, type Selection } from './selection.ts';

interface KeysToRead {
  /** Sorted, and without overlap. */
  readonly ranges: readonly KeyRange[];
  /** Default: each page has the newest revision. */
  readonly revision?: number;
  readonly keysOnly?: boolean;
}

/** etcd limits a page only by its keys, so the size of the last page decides their number. */
const PAGE = { fewestKeys: 16, mostKeys: 4096, bytes: 2 << 20 };

/** Returns the revision that has all acknowledged writes. Needs read access only to the range. */
export async function presentRevision(
  etcd: KeyClient,
  [range]: readonly KeyRange[],
  signal: AbortSignal,
): Promise<number> {
  return (await etcd.range({ key: firstKeyOf(range), countOnly: true }, signal)).revision;
}

/** Yields the keys of the running cluster as `liveKeys` does those of a file, but without `sub`. */
export async function* clusterKeys(
  etcd: KeyClient,
  { ranges, ...query }: KeysToRead,
  signal: AbortSignal,
): AsyncGenerator<LiveKey> {
  for (const range of ranges) {
    const rangeEnd = range.end ?? Buffer.of(0);
    for (let [key, limit] = [firstKeyOf(range), PAGE.fewestKeys]; ;) {
      const { keyValues, more } = await readPage(etcd, { ...query, key, rangeEnd, limit }, signal);
      yield* keyValues.map(liveKeyOfPair);
      const last = keyValues.at(-1);
      if (!more || last === undefined) break;
      const sizeBytes = keyValues.reduce((sum, each) => sum + each.key.length + each.value.length, 0);
      limit = Math.min(PAGE.mostKeys, 4 * limit, Math.ceil((keyValues.length * PAGE.bytes) / sizeBytes));
      key = Buffer.concat([last.key, Buffer.of(0)]);
    }
  }
}

/** Large values after small ones can exceed the limit of an answer. */
async function readPage(
  etcd: KeyClient,
  query: RangeQuery & { readonly limit: number },
  signal: AbortSignal,
): Promise<RangeResult> {
  return await etcd.range(query, signal).catch((error: unknown) => {
    if (query.limit <= PAGE.fewestKeys) throw error;
    return etcd.range({ ...query, limit: PAGE.fewestKeys }, signal);
  });
}

/** etcd refuses an empty key. */
function firstKeyOf(range: KeyRange | undefined): Buffer {
  return range === undefined || range.start.length === 0 ? Buffer.of(0) : range.start;
}

function liveKeyOfPair({ value, lease, ...pair }: KeyValuePair): LiveKey {
  return {
    ...pair,
    sub: 0,
    lease: lease === undefined ? 0n : signedIdOf(lease),
    valueSizeBytes: value.length,
    valueHash: hash('sha256', value, 'binary'),
  };
}

/** Counts the keys that the cluster has and a snapshot lacks, while a plan reads that snapshot. */
export class NewerKeys {
  /** Why the count is too low. */
  problem: string | undefined;
  readonly #keys: AsyncGenerator<LiveKey>;
  #next: Buffer | undefined;
  #count = 0;

  constructor(etcd: KeyClient, { prefixes }: Selection, signal: AbortSignal) {
    this.#keys = clusterKeys(etcd, { ranges: rangesOf({ keys: [], prefixes }), keysOnly: true }, signal);
  }

  /** Takes the next key of the snapshot, or none after the last one. Returns the count so far. */
  async pass(key?: Buffer): Promise<number> {
    while ((this.#next ??= await this.#read()) !== undefined) {
      const order = key === undefined ? -1 : this.#next.compare(key);
      if (order > 0) break;
      this.#count += Number(order < 0);
      this.#next = undefined;
    }
    return this.#count;
  }

  /** The count is only a note, so a user who may read just single keys can still restore them. */
  async #read(): Promise<Buffer | undefined> {
    const result = await this.#keys.next().catch((error: unknown) => {
      this.problem = messageOf(error);
      return undefined;
    });
    return result?.done === false ? result.value.key : undefined;
  }
}
