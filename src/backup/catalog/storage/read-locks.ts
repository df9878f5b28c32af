import { AgentError } from '../../../base/errors/agent-error.ts';

/** Shared locks on snapshots, so that none is removed while it is read. */
export class ReadLocks {
  readonly #lockCounts = new Map<string, number>();
  readonly #removing = new Set<string>();

  /**
   * Locks a snapshot until the result is disposed.
   *
   * @throws {AgentError} `SNAPSHOT_UNKNOWN` while the snapshot is being removed.
   */
  lock(id: string): Disposable {
    if (this.#removing.has(id)) throw new AgentError('SNAPSHOT_UNKNOWN', `${id} is being removed`);
    this.#lockCounts.set(id, (this.#lockCounts.get(id) ?? 0) + 1);
    let released = false;
    return {
      [Symbol.dispose]: () => {
        if (released) return;
        released = true;
        this.#release(id);
      },
    };
  }

  lockedIds(): ReadonlySet<string> {
    return new Set(this.#lockCounts.keys());
  }

  /**
   * Runs `remove`, and refuses new locks on the snapshot until it ends.
   *
   * @throws {AgentError} `SNAPSHOT_IN_USE`
   */
  async removeUnlessLocked(id: string, remove: () => Promise<void>): Promise<void> {
    const lockCount = this.#lockCounts.get(id) ?? 0;
    if (lockCount > 0) {
      throw new AgentError('SNAPSHOT_IN_USE', `${id} is in use by ${lockCount} operation(s)`);
    }
    this.#removing.add(id);
    try {
      await remove();
    } finally {
      this.#removing.delete(id);
    }
  }

  #release(id: string): void {
    const remaining = (this.#lockCounts.get(id) ?? 0) - 1;
    if (remaining > 0) this.#lockCounts.set(id, remaining);
    else this.#lockCounts.delete(id);
  }
}
