import { rm } from 'node:fs/promises';
import { AgentError } from '../../base/agent-error.ts';
import { OneAtATime } from '../../base/one-at-a-time.ts';
import type { CopyManifest } from '../../formats/offsite/copy-manifest.ts';
import { isSnapshotId, type SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { openSealed } from '../sealing/sealed-file.ts';
import { chooseCopy, findHigherRevision, findNewerUnusable } from './choose-copy.ts';
import { dataNameOf } from './copy-names.ts';
import { isUsable, listCopies, type OffsiteCopies } from './list-copies.ts';
import type { OffsiteContext } from './offsite-context.ts';
import { threadOptions, type TransferOptions } from './transfer-options.ts';

export interface CopyToFetch {
  /** See `chooseCopy`. */
  readonly which: string;
  /** From `readIdentities`. */
  readonly identities: readonly string[];
}

export interface FetchedCopy {
  readonly manifest: SnapshotManifest;
  /** For `latest`: see `findHigherRevision`. */
  readonly higherId?: string;
  /** For `latest`: see `findNewerUnusable`. */
  readonly unusableId?: string;
}

/** Two downloads of the same copy would write the same file. */
const downloads = new OneAtATime();

/**
 * Downloads a copy, decrypts it, and adds it to the snapshots of this host. Does nothing if the host
 * has the snapshot. Checks the signature of the copy, and the SHA-256 of the stored file and of the
 * snapshot. Waits for other downloads of this process.
 *
 * After a failure, the download stays for a day, and the next call continues it. A damaged one is removed.
 *
 * @throws {AgentError} The errors of `listCopies`, `chooseCopy`, `openSealed` and `Catalog.adoptFile`;
 *   `NO_SPACE`.
 */
export async function fetchCopy(
  context: OffsiteContext,
  { which, identities }: CopyToFetch,
  options: TransferOptions,
): Promise<FetchedCopy> {
  const listed = await listCopies(context, options.signal, isSnapshotId(which) ? which : undefined);
  const copy = chooseCopy(listed, which);
  const isLatest = which === 'latest';
  const higherId = isLatest ? findHigherRevision(listed, copy) : undefined;
  const unusableId = isLatest ? findNewerUnusable(listed, copy) : undefined;
  options.onProgress({ phase: 'waiting for another download' });
  try {
    const manifest = await downloads.run(() => fetchUnlessPresent(context, { copy, identities }, options));
    return {
      manifest,
      ...(higherId === undefined ? {} : { higherId }),
      ...(unusableId === undefined ? {} : { unusableId }),
    };
  } catch (error) {
    throw withOtherCopy(error, listed, copy.id);
  }
}

/** The next call would choose the same damaged copy. So the error names the best other one. */
function withOtherCopy(error: unknown, { copies }: OffsiteCopies, damagedId: string): unknown {
  if (!(error instanceof AgentError) || error.code !== 'SNAPSHOT_DAMAGED') return error;
  const other = copies.find((copy) => isUsable(copy) && copy.manifest.id !== damagedId)?.manifest;
  if (other === undefined) return error;
  const found = `fetch the copy with revision ${other.revision}, taken at ${other.takenAt}`;
  const proposals = [`${found}: lifeboat snapshot fetch ${other.id} --identity-file PATH`];
  const message = `the copy of ${damagedId}: ${error.message}`;
  return new AgentError(error.code, message, { cause: error, details: { ...error.details, proposals } });
}

async function fetchUnlessPresent(
  context: OffsiteContext,
  { copy, identities }: { readonly copy: CopyManifest; readonly identities: readonly string[] },
  options: TransferOptions,
): Promise<SnapshotManifest> {
  const { catalog, store } = context;
  const present = (await catalog.list()).find(({ id, grade }) => id === copy.id && grade !== 'failed');
  if (present !== undefined) return present;
  await catalog.requireSpace(copy.stored.sizeBytes + copy.sizeBytes);
  const sealedPath = `${catalog.incomingPath(copy.id)}.download`;
  const name = dataNameOf(copy);
  const { sizeBytes } = copy.stored;
  const download = { name, sizeBytes, to: sealedPath };
  await store.downloadFile(download, threadOptions(options, 'downloading', sizeBytes));
  return await adopt(context, { copy, sealedPath, identities }, options);
}

async function adopt(
  { catalog, threadProgram }: OffsiteContext,
  { copy, sealedPath, identities }: { copy: CopyManifest; sealedPath: string; identities: readonly string[] },
  options: TransferOptions,
): Promise<SnapshotManifest> {
  const { stored, signature: _, ...manifest } = copy;
  const to = catalog.incomingPath(copy.id);
  const { sizeBytes, sha256 } = manifest;
  const file = { from: sealedPath, sealed: stored, to, content: { sizeBytes, sha256 }, identities };
  try {
    await openSealed(threadProgram, file, threadOptions(options, 'decrypting', stored.sizeBytes));
  } catch (error) {
    // Otherwise the next call would continue with this file.
    if (error instanceof AgentError && error.code === 'SNAPSHOT_DAMAGED')
      await rm(sealedPath, { force: true });
    throw error;
  }
  await rm(sealedPath, { force: true });
  return await catalog.adoptFile({ manifest, from: stored.by }, to, options.signal);
}
