import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';

/**
 * The stored snapshots whose comparison with the other members still runs. They must not leave this host
 * yet, because a copy keeps its manifest for good.
 */
export class HeldBack {
  readonly #holds = new Map<string, Promise<void>>();

  /** @param ended - Must have a time limit, and never reject. */
  hold(id: string, ended: Promise<void>): void {
    this.#holds.set(
      id,
      ended.finally(() => {
        this.#holds.delete(id);
      }),
    );
  }

  /** Returns the manifests from `list` that were not held back while it ran. */
  async without(list: () => Promise<SnapshotManifest[]>): Promise<SnapshotManifest[]> {
    const before = new Set(this.#holds.keys());
    return (await list()).filter(({ id }) => !before.has(id) && !this.#holds.has(id));
  }

  /**
   * Returns the manifest from `read`. If it is held back, waits and reads again.
   *
   * @throws The reason of `signal`, and the errors of `read`.
   */
  async waitFor(read: () => Promise<SnapshotManifest>, signal: AbortSignal): Promise<SnapshotManifest> {
    for (;;) {
      const before = new Map(this.#holds);
      const manifest = await read();
      const hold = before.get(manifest.id) ?? this.#holds.get(manifest.id);
      if (hold === undefined) return manifest;
      await untilEnded(hold, signal);
      signal.throwIfAborted();
    }
  }

  /** Waits until the present holds have ended, or `signal` aborts. */
  async untilReleased(signal: AbortSignal): Promise<void> {
    await untilEnded(Promise.all(this.#holds.values()), signal);
  }
}

async function untilEnded(work: Promise<unknown>, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return;
  await new Promise<void>((resolve) => {
    const end = (): void => {
      signal.removeEventListener('abort', end);
      resolve();
    };
    signal.addEventListener('abort', end);
    work.then(end, end);
  });
}
