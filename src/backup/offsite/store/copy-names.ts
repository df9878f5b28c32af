import type { CopyEncoding, CopyManifest } from '../../../formats/offsite/copy-manifest.ts';
import type { StoredFiles } from '../../../formats/offsite/upload-record.ts';

/** The cluster that uses the store. See `StoreMarker`. */
export const MARKER_NAME = 'lifeboat.json';

/** A store has a directory for each snapshot, with the stored file, its manifest and marks. */
export const COPIES_PREFIX = 'snapshots/';
export const MANIFEST_NAME = 'manifest.json';
/** No rule keeps the copy. `prune` removes it a day later. */
export const EXPIRED_NAME = 'expired.json';
/** How long a copy stays after it got that mark. */
export const MARKED_MS = 86_400_000;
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
  return nameIn(id, `${stored.sha256.slice(0, 16)}.db.${extensionOf(stored.encoding)}`);
}

/** Returns how the names of a copy's included files begin. Earlier releases leave such files alone. */
export function filesPrefixOf({ id, stored }: Pick<CopyManifest, 'id' | 'stored'>): string {
  return nameIn(id, `${stored.sha256.slice(0, 16)}.files.`);
}

/** An upload that continues encrypts the included files again. So the name also has their SHA-256. */
export function filesNameOf(copy: Pick<CopyManifest, 'id' | 'stored'>, { stored }: StoredFiles): string {
  return `${filesPrefixOf(copy)}${stored.sha256.slice(0, 16)}.${extensionOf(stored.encoding)}`;
}

function extensionOf([compression, encryption]: CopyEncoding): string {
  return [EXTENSIONS[compression], ...(encryption === undefined ? [] : [encryption])].join('.');
}

/** Whether a name is that of the copy's stored file, of its record or of its included files. */
export function isOfStoredFile(copy: Pick<CopyManifest, 'id' | 'stored'>, name: string): boolean {
  return name === dataNameOf(copy) || name === recordNameOf(copy) || name.startsWith(filesPrefixOf(copy));
}
