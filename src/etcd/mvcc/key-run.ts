import type { KeyState } from './live-key.ts';

/** The memory that Node.js needs for one state besides its texts (measured). */
const STATE_BYTES = 170;

/** The newest state of each key so far, in memory. */
export class KeyRun {
  readonly #states = new Map<string, KeyState>();
  #sizeBytes = 0;

  /** The approximate memory use. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  set(state: KeyState): void {
    const { size } = this.#states;
    this.#states.set(state.key, state);
    if (this.#states.size > size) this.#sizeBytes += sizeOf(state);
  }

  forget(key: string): void {
    const state = this.#states.get(key);
    if (state === undefined) return;
    this.#states.delete(key);
    this.#sizeBytes -= sizeOf(state);
  }

  /** Returns the states in key order. */
  *sorted(): Generator<KeyState> {
    for (const key of [...this.#states.keys()].sort()) {
      const state = this.#states.get(key);
      if (state !== undefined) yield state;
    }
  }
}

function sizeOf({ key, valueHash }: KeyState): number {
  return STATE_BYTES + key.length + valueHash.length;
}
