import { canonicalSha256 } from '../../../formats/fields/canonical-json.ts';
import type { CopyManifest } from '../../../formats/offsite/copy-manifest.ts';
import type { UploadRecord } from '../../../formats/offsite/upload-record.ts';
import { describeIncludedFiles, type IncludedFiles } from '../../../formats/snapshot/included-files.ts';
import type { RemoteFile } from '../../stores/remote/remote-store.ts';
import { filesNameOf, filesPrefixOf, recordNameOf } from '../store/copy-names.ts';
import type { OffsiteCopy } from '../store/offsite-copy.ts';

/**
 * Finds the included files of a copy in the list of its directory. Only a signed record makes them trusted: whoever
 * knows the public keys can encrypt a CA of their own.
 *
 * @param record - `undefined` if the copy has no trusted one.
 */
export function findListedFiles(
  copy: CopyManifest,
  record: Pick<UploadRecord, 'files'> | undefined,
  listed: readonly RemoteFile[],
): Pick<OffsiteCopy, 'files' | 'filesProblem'> {
  if (record === undefined) {
    const hasFiles = listed.some(({ name }) => name.startsWith(filesPrefixOf(copy)));
    return hasFiles ? { filesProblem: `${recordNameOf(copy)} is missing, unreadable or not trusted` } : {};
  }
  const { files } = record;
  if (files === undefined) return {};
  const name = filesNameOf(copy, files);
  const found = listed.find((file) => file.name === name);
  if (found === undefined) return { filesProblem: `${name} is missing` };
  if (found.sizeBytes === files.stored.sizeBytes) return { files };
  return { filesProblem: `${name} has ${found.sizeBytes} bytes, expected ${files.stored.sizeBytes}` };
}

export function digestOfFiles(included: IncludedFiles): string {
  return canonicalSha256(describeIncludedFiles(included));
}

/**
 * Whether the files can have changed since the copy. Those of two hosts always differ, so only a later snapshot
 * counts: otherwise the hosts would upload the same data in turns.
 */
export function hasOlderFiles(
  { manifest, files }: OffsiteCopy,
  included: IncludedFiles | undefined,
): boolean {
  if (included === undefined || files?.fingerprint === digestOfFiles(included)) return false;
  return (
    Date.parse(included.readAt) > Date.parse(manifest.stored.at) || included.agent === manifest.stored.by
  );
}
