import { readdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { readTextIfPresent, removeDurably, writeTextDurably } from '../../../base/files/durable-file.ts';
import { sizeOf } from '../../../base/files/if-present.ts';
import { canonicalSha256 } from '../../../formats/fields/canonical-json.ts';
import {
  formatCopyManifest,
  parseCopyManifest,
  textToSign,
  type CopyManifest,
} from '../../../formats/offsite/copy-manifest.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { signText } from '../../../mesh/agent-signature.ts';
import { canBeLatest } from '../../catalog/verify/grade.ts';
import { hashSealed, sealFile } from '../../sealing/sealed-file.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';
import { threadOptions, type TransferOptions } from '../store/transfer-options.ts';

/** A file of `prepareUpload`, of its record, or an incomplete one of them. */
const FILE = /\.upload(\.json)?(\.partial)?$/;

/** An encrypted copy on this host, until the store has it. */
export interface PreparedUpload {
  readonly path: string;
  readonly copy: CopyManifest;
}

/**
 * Encrypts the snapshot, or returns the result from before a crash: encrypted again, it would have other
 * bytes, and the upload would start anew. Removes the files of all other uploads. So only one upload
 * may run at a time.
 *
 * @param manifest - Of the copy. Its ID can differ from `id`: see `pushCopy`.
 */
export async function prepareUpload(
  context: OffsiteContext,
  { id, manifest }: { readonly id: string; readonly manifest: SnapshotManifest },
  options: TransferOptions,
): Promise<PreparedUpload> {
  const { catalog, clock, identity, recipients, threadProgram } = context;
  const path = pathOf(context, id);
  await removePrepared(context, id);
  const earlier = await readPrepared(path);
  if (earlier?.id === manifest.id) {
    // A power failure can have damaged it: see `sealFile`.
    const found = await hashSealed(
      threadProgram,
      { path, sizeBytes: earlier.stored.sizeBytes },
      options.signal,
    );
    if (found === earlier.stored.sha256) return { path, copy: earlier };
  }
  await catalog.requireSpace(manifest.sizeBytes);
  const { sizeBytes, sha256 } = manifest;
  const file = {
    from: catalog.pathOf(id),
    content: { sizeBytes, sha256 },
    to: path,
    recipients,
    throttle: options.throttle,
  };
  const sealed = await sealFile(threadProgram, file, threadOptions(options, 'encrypting', sizeBytes));
  const stored = { ...sealed, by: identity.self, at: new Date(clock.now()).toISOString() };
  const signature = await signText(textToSign({ ...manifest, stored }), identity);
  const copy = { ...manifest, stored, ...(signature === undefined ? {} : { signature }) };
  await writeTextDurably(recordOf(path), formatCopyManifest(copy));
  return { path, copy };
}

/** Returns the ID of the copy that an interrupted upload of this snapshot began. */
export async function findPreparedId(context: OffsiteContext, id: string): Promise<string | undefined> {
  return (await readPrepared(pathOf(context, id)))?.id;
}

/** Returns the newest snapshot that is encrypted, but not completely uploaded. */
export async function findInterrupted(context: OffsiteContext): Promise<SnapshotManifest | undefined> {
  for (const manifest of (await context.catalog.list()).filter(canBeLatest)) {
    if ((await readPrepared(pathOf(context, manifest.id))) !== undefined) return manifest;
  }
  return undefined;
}

/**
 * Removes the files of interrupted uploads, also those of snapshots that are no longer stored. Each one takes up to
 * the space of a snapshot.
 *
 * @param exceptId - Keeps those of this snapshot.
 */
export async function removePrepared(context: OffsiteContext, exceptId?: string): Promise<void> {
  const directory = context.catalog.incomingDirectory;
  const kept = exceptId === undefined ? undefined : basename(pathOf(context, exceptId));
  for (const name of await readdir(directory)) {
    if (!FILE.test(name) || (kept !== undefined && name.startsWith(kept))) continue;
    await removeDurably(join(directory, name));
  }
}

function pathOf({ catalog, recipients }: OffsiteContext, id: string): string {
  // With other recipients, the file must be encrypted again.
  return `${catalog.incomingPath(id)}.${canonicalSha256(recipients).slice(0, 8)}.upload`;
}

function recordOf(path: string): string {
  return `${path}.json`;
}

async function readPrepared(path: string): Promise<CopyManifest | undefined> {
  const text = await readTextIfPresent(recordOf(path));
  const parsed = text === undefined ? undefined : parseCopyManifest(text);
  if (parsed?.ok !== true) return undefined;
  return (await sizeOf(path)) === parsed.manifest.stored.sizeBytes ? parsed.manifest : undefined;
}
