import { stat } from 'node:fs/promises';
import { lookAt } from '../../../base/disks/directory-access.ts';
import { fileFingerprint } from '../../../base/files/file-fingerprint.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';

/** A disk can change bytes without changing the times of the file. So an older verification does not count. */
const MAX_AGE_MS = 60 * 60_000;

/** A verification of a stored file that has passed. */
interface FileVerification {
  /** Device, inode, size and times of the file before it was read. */
  readonly identity: string;
  readonly sha256: string;
  /** The start of the verification, in milliseconds since the epoch. */
  readonly atMs: number;
}

type Snapshot = Pick<SnapshotManifest, 'id' | 'sha256'>;

interface Directory {
  readonly path: string;
  pathOf(id: string): string;
}

/**
 * Remembers which stored files this agent has verified, so that a restore need not verify them
 * again. Only in memory: anyone who can replace a snapshot could also forge a record next to it.
 */
export class VerifiedFiles {
  readonly #directory: Directory;
  readonly #clock: Clock;
  readonly #verifications = new Map<string, FileVerification>();

  constructor(directory: Directory, clock: Clock) {
    this.#directory = directory;
    this.#clock = clock;
  }

  /** Call this before a verification reads the file. Returns a function to call after the verification has passed. */
  async begin({ id, sha256 }: Snapshot): Promise<() => void> {
    for (const [old, verification] of this.#verifications)
      if (!this.#isRecent(verification)) this.forget(old);
    const atMs = this.#clock.now();
    const identity = await this.#identityOf(id);
    return () => {
      if (identity !== undefined) this.#verifications.set(id, { identity, sha256, atMs });
    };
  }

  /**
   * Call this for a new snapshot, whose SHA-256 and structure were verified just before it was
   * published.
   */
  async addPublished(snapshot: Snapshot): Promise<void> {
    (await this.begin(snapshot))();
  }

  /** Returns the verification that found this SHA-256 within the last hour, if the file has not changed since. */
  async findRecent({ id, sha256 }: Snapshot): Promise<FileVerification | undefined> {
    const found = this.#verifications.get(id);
    if (found?.sha256 !== sha256 || !this.#isRecent(found)) return undefined;
    return found.identity === (await this.#identityOf(id)) ? found : undefined;
  }

  forget(id: string): void {
    this.#verifications.delete(id);
  }

  #isRecent({ atMs }: FileVerification): boolean {
    const ageMs = this.#clock.now() - atMs;
    return ageMs >= 0 && ageMs < MAX_AGE_MS;
  }

  /** Returns `undefined` if the file cannot be examined. The ctime shows a write even if the mtime was set back. */
  async #identityOf(id: string): Promise<string | undefined> {
    try {
      const stats = await lookAt(this.#directory.path, () =>
        stat(this.#directory.pathOf(id), { bigint: true }),
      );
      return `${fileFingerprint(stats)}, ctime ${stats.ctimeNs} ns`;
    } catch {
      return undefined;
    }
  }
}
