import type { CopyManifest } from '../../formats/offsite/copy-manifest.ts';

/** The cluster that uses the store. See `StoreMarker`. */
export const MARKER_NAME = 'lifeboat.json';

/** A store has a directory for each snapshot, with the stored file, its manifest and marks. */
export const COPIES_PREFIX = 'snapshots/';
export const MANIFEST_NAME = 'manifest.json';
/** No rule keeps the copy. `prune` removes it a day later. */
export const EXPIRED_NAME = 'expired.json';
/** An operator pinned the copy. */
export const PIN_NAME = 'pinned.json';
/** A test restore booted the snapshot after its upload. */
export const BOOTED_NAME = 'booted.json';
export const MARK_NAMES = [BOOTED_NAME, PIN_NAME, EXPIRED_NAME];

const EXTENSIONS = { zstd: 'zst', gzip: 'gz' } as const;

/** Each agent key has a directory with its endorsements. Earlier releases list only `COPIES_PREFIX`. */
export function endorsementsPrefixOf(certificateSha256: string): string {
  return `signers/${certificateSha256}/`;
}

export function manifestNameOf(id: string): string {
  return nameIn(id, MANIFEST_NAME);
}

/** Returns the name of a file in the directory of a snapshot. */
export function nameIn(id: string, file: string): string {
  return `${COPIES_PREFIX}${id}/${file}`;
}

/** Returns the name of the `UploadRecord`. It belongs to one stored file: see `dataNameOf`. */
export function recordNameOf({ id, stored }: Pick<CopyManifest, 'id' | 'stored'>): string {
  return nameIn(id, `${stored.sha256.slice(0, 16)}.json`);
}

/**
 * Returns the name of the stored file. Its SHA-256 is in the name: encrypted again, the same snapshot
 * has other bytes, and two hosts can upload it at the same time.
 */
export function dataNameOf({ id, stored }: Pick<CopyManifest, 'id' | 'stored'>): string {
  const [compression, encryption] = stored.encoding;
  const extension = [EXTENSIONS[compression], ...(encryption === undefined ? [] : [encryption])].join('.');
  return `${COPIES_PREFIX}${id}/${stored.sha256.slice(0, 16)}.db.${extension}`;
}
