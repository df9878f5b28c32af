import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { writeTextDurably } from '../../../base/files/durable-file.ts';
import { readOrSetAside } from '../../../base/files/state-file.ts';
import type { Log } from '../../../base/log/log.ts';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import type { Clock } from '../../../base/time/clock.ts';
import {
  claimFile,
  MAX_CLAIMED_CLUSTERS,
  type ClaimFile,
  type StoreClaim,
} from '../../../formats/offsite/store-claim.ts';

interface ClaimOptions {
  readonly stateDir: string;
  /** The clusters of which this host has been a member. Empty on a new host. */
  readonly earlierClusterIds: readonly string[];
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * The proof that this host may write to an off-site store, in `<stateDir>/offsite.json`.
 *
 * Nothing in the store or in the configuration can be this proof. A practice restore has the same
 * settings, keys and data as a real one, and new hosts with the old URLs get the old cluster ID.
 */
export class OwnClaim {
  readonly #path: string;
  readonly #writes = new OneAtATime();
  #file: ClaimFile;
  #isBehind = false;

  private constructor(path: string, file: ClaimFile) {
    this.#path = path;
    this.#file = file;
  }

  /** Without a usable file, the host claims the copies of its earlier clusters: 0.1.0 kept no file. */
  static async open({ stateDir, earlierClusterIds, clock, log }: ClaimOptions): Promise<OwnClaim> {
    const path = join(stateDir, 'offsite.json');
    const { value, problem } = await readOrSetAside(path, claimFile);
    if (value !== undefined) return new OwnClaim(path, value);
    if (problem !== undefined) log.warn({ path, problem }, 'set an unusable file aside');
    const createdAt = new Date(clock.now()).toISOString();
    const file = { version: 1 as const, createdAt, clusterIds: newestIds(earlierClusterIds) };
    const claim = new OwnClaim(path, file);
    // The agent must also start on a full disk.
    await writeClaim(path, file).catch((error: unknown) => {
      claim.#isBehind = true;
      log.warn({ err: error, path }, 'cannot record which off-site copies belong to this host');
    });
    return claim;
  }

  get file(): ClaimFile {
    return this.#file;
  }

  /** Repeats the write of `open`, if that failed. */
  async writeIfBehind(): Promise<void> {
    await this.#writes.run(async () => {
      if (this.#isBehind) await writeClaim(this.#path, this.#file);
      this.#isBehind = false;
    });
  }

  /** Adds to the claim. Returns whether it has changed, after it is on disk. */
  async extend({ location, clusterIds, uploadedAt }: StoreClaim & { uploadedAt?: string }): Promise<boolean> {
    return await this.#writes.run(async () => {
      const before = this.#file;
      const file = {
        ...before,
        location: location ?? before.location,
        clusterIds: newestIds([...before.clusterIds, ...clusterIds]),
        uploadedAt: uploadedAt ?? before.uploadedAt,
      };
      if (isDeepStrictEqual(file, { location: undefined, uploadedAt: undefined, ...before })) return false;
      await writeClaim(this.#path, file);
      this.#file = file;
      return true;
    });
  }
}

function newestIds(clusterIds: readonly string[]): string[] {
  return [...new Set(clusterIds)].slice(-MAX_CLAIMED_CLUSTERS);
}

async function writeClaim(path: string, file: ClaimFile): Promise<void> {
  await writeTextDurably(path, `${JSON.stringify(file, undefined, 2)}\n`);
}
