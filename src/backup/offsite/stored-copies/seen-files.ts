import type { RemoteFile } from '../../stores/remote/remote-store.ts';
import type { ReadFailure } from '../../stores/thread/remote-job-types.ts';
import type { StoreSession } from '../../stores/thread/store-session.ts';

/** Manifests and records of 30,000 copies, about 50 MiB. Rules that keep more are a mistake. */
const MAX_FILES = 60_000;

/** What a file says, after the check of its signature. Or why it cannot be read. */
export type FileFinding<T> = { readonly value: T } | { readonly failure: ReadFailure };

interface Seen extends Pick<RemoteFile, 'sizeBytes' | 'storedAtMs'> {
  readonly finding: FileFinding<unknown>;
  /** The number of the last list that needed the file. */
  list: number;
}

/** The small files of a store that this agent has read. No host changes a file, so once is enough. */
export class SeenFiles {
  /** See `CopyTrust`. With another one, the findings are not valid. */
  readonly fingerprint: string;
  readonly #files = new Map<string, Seen>();
  #lastList = 0;

  constructor(fingerprint: string) {
    this.fingerprint = fingerprint;
  }

  get<T>({ name, sizeBytes, storedAtMs }: RemoteFile): FileFinding<T> | undefined {
    const seen = this.#files.get(name);
    if (seen?.sizeBytes !== sizeBytes || seen.storedAtMs !== storedAtMs) return undefined;
    seen.list = this.#lastList;
    return seen.finding as FileFinding<T>;
  }

  set({ name, sizeBytes, storedAtMs }: RemoteFile, finding: FileFinding<unknown>): void {
    if (this.#files.size >= MAX_FILES && !this.#files.has(name)) return;
    this.#files.set(name, { sizeBytes, storedAtMs, finding, list: this.#lastList });
  }

  /** Runs a list of all live copies, and then forgets the files that it did not need. */
  async keepOnlyUsed<T>(list: () => Promise<T>): Promise<T> {
    const number = (this.#lastList += 1);
    const result = await list();
    for (const [name, seen] of this.#files) if (seen.list < number) this.#files.delete(name);
    return result;
  }

  /**
   * Forgets the failures that have ended. Stops at the first file that still fails, and asks for it last
   * the next time. So any number of unreadable files costs one request.
   */
  async retryFailures(session: Pick<StoreSession, 'readText'>): Promise<void> {
    for (const [name, seen] of this.#files) {
      if (!('failure' in seen.finding)) continue;
      const found = await session.readText(name);
      this.#files.delete(name);
      if (found === undefined || 'text' in found) continue;
      this.#files.set(name, { ...seen, finding: found });
      return;
    }
  }
}
