import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';

export interface CopiedDatabase {
  readonly method: Extract<SnapshotManifest['method'], 'plain-copy' | 'offline-copy'>;
  readonly reflinked: boolean;
  /** Why a copy from a running member was not pinned. */
  readonly note?: string;
}
