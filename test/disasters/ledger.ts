/** A request that makes one revision. */
export interface Write {
  /** A put creates the keys `/written/ID` and `/data/ID`. A removal deletes only the second. */
  readonly kind: 'put' | 'removal';
  readonly id: number;
  /** `unknown`: the client got no answer, or an error that etcd can also return after the write. */
  readonly outcome: 'acknowledged' | 'unknown';
  /** When the client got the answer. */
  readonly atMs?: number;
}

/** The true number of lost revisions is in this range. */
export interface TrueLoss {
  readonly atLeast: number;
  readonly atMost: number;
  /** When the first lost write was acknowledged. */
  readonly firstMs?: number | undefined;
}

/** What a client knows about the writes in the present cluster. Pure. */
export class Ledger {
  #writes: Write[] = [];

  record(write: Write): void {
    this.#writes.push(write);
  }

  get acknowledged(): number {
    return this.#writes.filter(({ outcome }) => outcome === 'acknowledged').length;
  }

  /** Returns the IDs whose data key exists for sure. */
  removable(): number[] {
    return this.#writes
      .filter(
        ({ id, kind, outcome }) => kind === 'put' && outcome === 'acknowledged' && !this.#hasRemoval(id),
      )
      .map(({ id }) => id);
  }

  /** Compares the writes with all keys of a cluster, and continues with the writes that it has. */
  continueWith(keys: ReadonlySet<string>): TrueLoss {
    const ids = [...keys].flatMap((key) => /^\/written\/(\d+)$/.exec(key)?.[1] ?? []).map(Number);
    const present = ids.flatMap((id): Write[] => [
      { kind: 'put', id, outcome: 'acknowledged' },
      ...(keys.has(`/data/${id}`) ? [] : [{ kind: 'removal', id, outcome: 'acknowledged' } as const]),
    ]);
    const missing = this.#writes.filter(
      ({ kind, id }) => !present.some((one) => one.kind === kind && one.id === id),
    );
    this.#writes = present;
    const acknowledged = missing.filter(({ outcome }) => outcome === 'acknowledged');
    return { atLeast: acknowledged.length, atMost: missing.length, firstMs: acknowledged[0]?.atMs };
  }

  #hasRemoval(id: number): boolean {
    return this.#writes.some((write) => write.kind === 'removal' && write.id === id);
  }
}
