import type { CopyManifest } from '../../../formats/offsite/copy-manifest.ts';
import type { StoredFiles, UploadRecord } from '../../../formats/offsite/upload-record.ts';

/** A copy in a list of the store. */
export interface OffsiteCopy {
  /** Its grade includes a later test restore: see `markBooted`. */
  readonly manifest: CopyManifest;
  /** When the manifest was stored, by the clock of the store. */
  readonly storedAtMs: number;
  /**
   * Why nothing proves that a host of this cluster made the copy. Whoever can write to the store can
   * have made it, and a restore of it would give that person the cluster.
   */
  readonly signatureProblem?: string;
  /** When a host marked the copy as expired, by the clock of the store. See `markExpired`. */
  readonly expiredAtMs?: number;
  /** Why an operator pinned the copy after it was stored. */
  readonly pinReason?: string;
  /** From the `UploadRecord`, if the host that signed the manifest also signed it. 0.1.0 writes none. */
  readonly upload?: Pick<UploadRecord, 'recipients' | 'clusterId'>;
  /** The included files, if a trusted record names them and the store lists them. */
  readonly files?: StoredFiles;
  /** Why the included files cannot be used. This does not affect the snapshot. */
  readonly filesProblem?: string;
  /** It is dated over an hour after the present time of the store. */
  readonly isFutureDated?: true;
  /** Its stored file is in an archive. Only a list of one ID has such a copy, so that a fetch can try it. */
  readonly isArchived?: true;
  /** Its stored file is younger than its manifest, which a host stores last. */
  readonly isRewritten?: true;
  /** Set if the store has the mark of a test restore, valid or not. */
  readonly bootedMark?: 'read' | 'unreadable';
}
