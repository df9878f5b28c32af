import { withVerification } from '../../../src/backup/catalog/verify/grade.ts';
import type { FileVerification } from '../../../src/backup/catalog/verify/verifier.ts';
import { checkStoredFile } from '../../../src/backup/catalog/verify/verify-file.ts';
import { AgentError } from '../../../src/base/errors/agent-error.ts';
import type { RestorePlan } from '../../../src/formats/recovery/plan.ts';
import type { SnapshotManifest } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import { isPlannedFile } from '../../../src/recovery/restore/plan/choose-snapshot.ts';
import { CallFailed } from '../accidents.ts';

/** The content of a file. The SHA-256 stands for the bytes. */
export interface Bytes {
  readonly sha256: string;
  readonly revision: number;
  /** Whether the trailer matches the content. */
  readonly trailerFits: boolean;
}

interface Copy {
  readonly manifest: SnapshotManifest;
  readonly bytes: Bytes;
}

/** The snapshots on one host's disk, with their manifests. Changes are durable immediately. */
export class SimulatedSnapshots {
  readonly #copies = new Map<string, Copy>();
  /** The next download sends these bytes instead of the file. */
  sendsOtherBytes: Bytes | undefined;

  store(manifest: SnapshotManifest, bytes: Bytes = bytesOf(manifest)): void {
    this.#copies.set(manifest.id, { manifest, bytes });
  }

  list(): SnapshotManifest[] {
    return [...this.#copies.values()].map(({ manifest }) => manifest);
  }

  get(id: string): Copy | undefined {
    return this.#copies.get(id);
  }

  /**
   * Finds the plan's snapshot by its manifest, without reading the file. Like `planSnapshotSource`.
   */
  locate({ id, sha256 }: RestorePlan['decided']['snapshot']): Copy | undefined {
    const copy = this.#copies.get(id);
    return isPlannedFile(copy?.manifest, { sha256 }) ? copy : undefined;
  }

  /**
   * Like `Catalog.verify`.
   *
   * @throws {CallFailed} If the file does not match its manifest. The grade is `failed` then.
   */
  verify(id: string): SnapshotManifest {
    const copy = this.#copies.get(id);
    if (copy === undefined) throw new CallFailed('SNAPSHOT_UNKNOWN', `no snapshot ${id}`);
    const verdict = checkStoredFile(readAll(copy), copy.manifest);
    if ('refusal' in verdict) {
      this.fail(id);
      throw new CallFailed(verdict.refusal.code, verdict.refusal.message);
    }
    const grade = copy.manifest.hasTrailer ? 'hashed' : 'raw';
    return this.#amend(copy, { ...copy, manifest: withVerification(copy.manifest, { grade, at: AT }) })
      .manifest;
  }

  /** Records a failed verification of this copy. */
  fail(id: string, extent: { readonly ofContent?: true } = {}): void {
    const copy = this.#copies.get(id);
    if (copy === undefined) return;
    const manifest = withVerification(copy.manifest, {
      grade: 'failed',
      at: AT,
      by: 'simulation',
      ...extent,
    });
    this.#amend(copy, { ...copy, manifest });
  }

  /**
   * Damages the file on the disk.
   *
   * @returns `false` if the file is missing or already damaged.
   */
  rot(id: string): boolean {
    const copy = this.#copies.get(id);
    if (copy?.bytes.trailerFits !== true) return false;
    this.#amend(copy, { ...copy, bytes: { ...copy.bytes, sha256: ROTTEN, trailerFits: false } });
    return true;
  }

  /** Replaces the file with a valid snapshot of the same revision from another member. */
  replace(id: string): boolean {
    const copy = this.#copies.get(id);
    if (copy === undefined || copy.bytes.sha256 !== copy.manifest.sha256) return false;
    this.#amend(copy, { ...copy, bytes: { ...copy.bytes, sha256: OF_ANOTHER_MEMBER } });
    return true;
  }

  /** Returns the bytes that a downloading peer receives. */
  serve({ bytes }: Copy): Bytes {
    const other = this.sendsOtherBytes;
    this.sendsOtherBytes = undefined;
    return other ?? bytes;
  }

  erase(): void {
    this.#copies.clear();
  }

  #amend({ manifest: { id } }: Copy, copy: Copy): Copy {
    this.#copies.set(id, copy);
    return copy;
  }
}

const AT = '2026-11-23T15:00:00.000Z';
export const ROTTEN = 'ee'.repeat(32);
export const OF_ANOTHER_MEMBER = 'dd'.repeat(32);

/** Returns the content of a file that matches its manifest. */
function bytesOf({ sha256, revision }: SnapshotManifest): Bytes {
  return { sha256, revision, trailerFits: true };
}

/** Returns the result of a verification. */
function readAll({ bytes: { sha256, revision, trailerFits }, manifest }: Copy): FileVerification {
  const { sizeBytes, hasTrailer, keyCount = 0, alarms } = manifest;
  const sums = { bodySha256: sha256, trailer: trailerFits ? sha256 : '' };
  return {
    bytes: { sizeBytes, sha256, hasTrailerSize: hasTrailer, trailerFits, ...sums },
    keyspace: trailerFits
      ? {
          findings: [],
          findingCount: 0,
          sizeBytes,
          pageSizeBytes: 4096,
          pages: 1,
          pagesInUse: 1,
          keyCount,
          hashKv: { hash: 7, revision, compactRevision: 1 },
          facts: {
            revision,
            lastEntryRevision: revision,
            compactRevision: 1,
            alarms,
            authEnabled: false,
            auth: { enabled: false, revision: 1, users: 0, roles: 0, digest: '0'.repeat(64) },
          },
        }
      : new AgentError('SNAPSHOT_DAMAGED', 'the file is damaged'),
  };
}
