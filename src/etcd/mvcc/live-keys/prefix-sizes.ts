/** The total size of all changes to keys with one prefix. */
export interface PrefixSize {
  readonly prefix: Buffer;
  /** The size of keys and values. */
  readonly bytes: number;
  readonly revisions: number;
}

export interface LargestPrefixes {
  readonly byBytes: readonly PrefixSize[];
  readonly byRevisions: readonly PrefixSize[];
  /** The maximum error of the values above. 0 unless the number of prefixes exceeded the limit. */
  readonly missingBytes: number;
  readonly missingRevisions: number;
}

interface Sum {
  bytes: number;
  revisions: number;
}

const SLASH = 0x2f;
/** A longer prefix ends at an earlier slash. */
const MAX_PREFIX_BYTES = 256;
const MAX_PREFIXES = 50_000;

/**
 * Sums up the sizes of changes by key prefix. A prefix ends at a slash, like a directory. Stores a
 * limited number of prefixes: above the limit, it discards the small ones and records the possible
 * error.
 */
export class PrefixSizes {
  readonly #depth: number;
  readonly #maxPrefixes: number;
  #sums = new Map<string, Sum>();
  #missingBytes = 0;
  #missingRevisions = 0;

  /** @param depth - The maximum number of slashes in a prefix, without a slash at its beginning. */
  constructor(depth: number, maxPrefixes = MAX_PREFIXES) {
    this.#depth = depth;
    this.#maxPrefixes = maxPrefixes;
  }

  /** @param key - The key is from `start` to `end` in `bytes`. */
  add(key: { readonly bytes: Buffer; readonly start: number; readonly end: number }, bytes: number): void {
    const prefix = key.bytes.toString('latin1', key.start, this.#prefixEnd(key.bytes, key.start, key.end));
    const sum = this.#sums.get(prefix);
    if (sum !== undefined) {
      sum.bytes += bytes;
      sum.revisions += 1;
      return;
    }
    if (this.#sums.size >= this.#maxPrefixes) this.#discardSmall();
    this.#sums.set(prefix, { bytes, revisions: 1 });
  }

  largest(count: number): LargestPrefixes {
    const all = [...this.#sums].map(([prefix, sum]) => ({ prefix: Buffer.from(prefix, 'latin1'), ...sum }));
    const byName = all.sort((a, b) => a.prefix.compare(b.prefix));
    return {
      byBytes: byName.toSorted((a, b) => b.bytes - a.bytes).slice(0, count),
      byRevisions: byName.toSorted((a, b) => b.revisions - a.revisions).slice(0, count),
      missingBytes: this.#missingBytes,
      missingRevisions: this.#missingRevisions,
    };
  }

  #prefixEnd(bytes: Buffer, start: number, end: number): number {
    const limit = Math.min(end, start + MAX_PREFIX_BYTES);
    let prefixEnd = start;
    let slashes = bytes[start] === SLASH ? -1 : 0;
    for (let at = start; at < limit && slashes < this.#depth; at += 1) {
      if (bytes[at] !== SLASH) continue;
      slashes += 1;
      prefixEnd = at + 1;
    }
    return prefixEnd;
  }

  /** Keeps the quarter with the most bytes and the quarter with the most revisions. */
  #discardSmall(): void {
    const quarter = Math.floor(this.#maxPrefixes / 4);
    const sums = [...this.#sums];
    const kept = new Map([
      ...sums.toSorted(([, a], [, b]) => b.bytes - a.bytes).slice(0, quarter),
      ...sums.toSorted(([, a], [, b]) => b.revisions - a.revisions).slice(0, quarter),
    ]);
    const discarded = sums.filter(([prefix]) => !kept.has(prefix)).map(([, sum]) => sum);
    this.#missingBytes += discarded.reduce((most, { bytes }) => Math.max(most, bytes), 0);
    this.#missingRevisions += discarded.reduce((most, { revisions }) => Math.max(most, revisions), 0);
    this.#sums = kept;
  }
}
