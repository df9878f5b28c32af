import type { LogFollower } from './log-summary.ts';
import type { RaftEntry } from './record-data.ts';
import { keyOfPut, writeKindOf } from './write-kind.ts';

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
  /** False if other writes can have changed more keys. */
  isComplete = true;
  #puts: { readonly index: number; readonly key: Uint8Array }[] = [];
  #acceptsPuts: boolean;
  #skippedWrites: number;
  readonly #appliedIndex: number;

  constructor({ appliedIndex, acceptsPuts, skippedWrites }: PutsToCollect) {
    this.#appliedIndex = appliedIndex;
    this.#acceptsPuts = acceptsPuts;
    this.#skippedWrites = skippedWrites;
  }

  get keys(): Uint8Array[] {
    return this.#puts.map(({ key }) => key);
  }

  entry({ index, changesMembers, payload }: RaftEntry): void {
    if (index <= this.#appliedIndex || changesMembers) return;
    // A repeated index replaces the earlier entry and all entries after it.
    while ((this.#puts.at(-1)?.index ?? 0) >= index) this.#puts.pop();
    const kind = writeKindOf(payload);
    if (kind === 'restriction') this.#acceptsPuts = false;
    if (kind === 'put' || kind === 'maybe')
      this.#addWrite(index, kind === 'put' ? keyOfPut(payload) : undefined);
  }

  #addWrite(index: number, key: Uint8Array | undefined): void {
    this.#skippedWrites -= 1;
    if (this.#skippedWrites >= 0) return;
    const isKnown = key !== undefined && this.#acceptsPuts && this.#puts.length < MAX_KEYS;
    if (isKnown) this.#puts.push({ index, key: Uint8Array.from(key) });
    else this.isComplete = false;
  }

  commit(): void {
    // Entries count whether they are known to be committed or not.
  }

  snapshot(): void {
    // A snapshot contains no single writes.
  }
}
