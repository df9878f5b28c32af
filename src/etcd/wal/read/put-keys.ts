import type { LogFollower } from '../records/log-summary.ts';
import type { RaftEntry } from '../records/record-data.ts';
import { keyOfPut, writeKindOf } from '../requests/write-kind.ts';

interface PutsToCollect {
  /** Earlier entries are ignored. */
  readonly appliedIndex: number;
  /** False if etcd can refuse puts. */
  readonly acceptsPuts: boolean;
  /** The number of writes to ignore after the applied index. */
  readonly skippedWrites: number;
}

const MAX_KEYS = 50_000;

/** Collects the keys of the puts in a log. */
export class PutKeys implements LogFollower {
  /** Skipped writes, and writes with unknown keys, have no key. */
  readonly #writes: { readonly index: number; readonly key: Uint8Array | undefined }[] = [];
  /** The entry after which etcd can refuse puts. */
  #restrictedAt: number;
  /** The first write that was left out, because there are too many. */
  #fullAt = Infinity;
  readonly #skippedWrites: number;
  readonly #appliedIndex: number;

  constructor({ appliedIndex, acceptsPuts, skippedWrites }: PutsToCollect) {
    this.#appliedIndex = appliedIndex;
    this.#restrictedAt = acceptsPuts ? Infinity : -1;
    this.#skippedWrites = skippedWrites;
  }

  get keys(): Uint8Array[] {
    return this.#writes.flatMap(({ key }) => (key === undefined ? [] : [key]));
  }

  /** False if other writes can have changed more keys. */
  get isComplete(): boolean {
    const wanted = this.#writes.slice(this.#skippedWrites);
    return this.#fullAt === Infinity && wanted.every(({ key }) => key !== undefined);
  }

  entry({ index, changesMembers, payload }: RaftEntry): void {
    if (index <= this.#appliedIndex || changesMembers) return;
    const kind = writeKindOf(payload);
    if (kind === 'restriction') this.#restrictedAt = Math.min(this.#restrictedAt, index);
    if (kind === 'put' || kind === 'maybe')
      this.#addWrite(index, kind === 'put' && index < this.#restrictedAt ? keyOfPut(payload) : undefined);
  }

  #addWrite(index: number, key: Uint8Array | undefined): void {
    const position = this.#writes.length - this.#skippedWrites;
    if (position >= MAX_KEYS) this.#fullAt = Math.min(this.#fullAt, index);
    else this.#writes.push({ index, key: position < 0 ? undefined : key && Uint8Array.from(key) });
  }

  discardFrom(index: number): void {
    while ((this.#writes.at(-1)?.index ?? -1) >= index) this.#writes.pop();
    if (this.#restrictedAt >= index) this.#restrictedAt = Infinity;
    if (this.#fullAt >= index) this.#fullAt = Infinity;
  }

  commit(): void {
    // Entries count whether they are known to be committed or not.
  }

  snapshot(): void {
    // A snapshot contains no single writes.
  }
}
