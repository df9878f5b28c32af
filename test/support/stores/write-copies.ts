import { createHash } from 'node:crypto';
import { mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  dataNameOf,
  EXPIRED_NAME,
  manifestNameOf,
  nameIn,
  recordNameOf,
} from '../../../src/backup/offsite/store/copy-names.ts';
import {
  formatCopyManifest,
  textToSign,
  type AgentSignature,
  type CopyManifest,
} from '../../../src/formats/offsite/copy-manifest.ts';
import type { SnapshotManifest } from '../../../src/formats/snapshot/snapshot-manifest.ts';

const DATA = 'not a snapshot';

interface CopyOptions {
  readonly sign: (text: string) => Promise<AgentSignature | undefined> | AgentSignature;
  readonly isMarked: boolean;
  readonly recipients: readonly string[];
}

/** Returns the manifest of a small copy that this host stored at this time. */
export function copyAt(snapshot: SnapshotManifest, by: string, atMs: number): CopyManifest {
  const at = new Date(atMs).toISOString();
  const sha256 = createHash('sha256').update(at).digest('hex');
  const id = `${at.replaceAll(/[-:]|\.\d+/g, '')}-${by}-r${snapshot.revision}-${sha256.slice(0, 6)}`;
  const stored: CopyManifest['stored'] = {
    sizeBytes: DATA.length,
    sha256,
    encoding: ['zstd', 'age'],
    by,
    at,
  };
  return { ...snapshot, id, takenAt: at, stored };
}

/**
 * Writes the files of a copy with the date of its snapshot, much faster than an upload.
 *
 * @param root - A store in a directory, or the directory in which the S3 server keeps a bucket.
 */
export async function writeCopy(
  root: string,
  manifest: CopyManifest,
  { sign, isMarked, recipients }: CopyOptions,
): Promise<void> {
  const { by, at, sha256 } = manifest.stored;
  const signed = async <T extends Record<string, unknown>>(document: T) => {
    const signature = await sign(textToSign(document));
    return { ...document, ...(signature === undefined ? {} : { signature }) };
  };
  const write = (name: string, text: string): void => {
    writeFileSync(join(root, name), text);
    utimesSync(join(root, name), new Date(manifest.takenAt), new Date(manifest.takenAt));
  };
  mkdirSync(dirname(join(root, dataNameOf(manifest))), { recursive: true });
  write(dataNameOf(manifest), DATA);
  const record = { format: 1, storedSha256: sha256, recipients, clusterId: manifest.clusterId, by, at };
  write(recordNameOf(manifest), JSON.stringify(await signed(record)));
  write(manifestNameOf(manifest.id), formatCopyManifest(await signed(manifest)));
  if (isMarked) write(nameIn(manifest.id, EXPIRED_NAME), JSON.stringify({ by, at }));
}
