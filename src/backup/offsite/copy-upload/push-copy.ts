import { randomBytes } from 'node:crypto';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import { formatCopyManifest, textToSign, type CopyManifest } from '../../../formats/offsite/copy-manifest.ts';
import type { StoredFiles } from '../../../formats/offsite/upload-record.ts';
import type { IncludedFiles } from '../../../formats/snapshot/included-files.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { canSign, signText } from '../../../mesh/agent-signature.ts';
import { isSameButForEnding, withOtherEnding } from '../../catalog/storage/snapshot-id.ts';
import { isVerified } from '../../catalog/verify/grade.ts';
import { claimStore } from '../owner/claim-store.ts';
import { lookBeforeWriting, recordClaim } from '../owner/look-at-store.ts';
import { dataNameOf, filesNameOf, manifestNameOf, recordNameOf } from '../store/copy-names.ts';
import { isForRecipients } from '../store/copy-recipients.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';
import type { OffsiteCopy } from '../store/offsite-copy.ts';
import { threadOptions, type TransferOptions } from '../store/transfer-options.ts';
import { filesToStore, sealFiles } from '../stored-copies/copy-files.ts';
import { isTrusted, listCopies, type OffsiteCopies } from '../stored-copies/list-copies.ts';
import { findPreparedId, prepareUpload, removePrepared } from './prepared-upload.ts';

export interface PushedCopy {
  readonly manifest: CopyManifest;
  /** False if the store already had a copy of the snapshot. */
  readonly isNew: boolean;
}

interface PushOptions extends Omit<TransferOptions, 'throttle'> {
  /** Do not throttle this upload, or those for which it waits. Default: false. */
  readonly fullSpeed?: boolean | undefined;
  /** From `lookBeforeWriting`, if the caller has just called it. */
  readonly listed?: OffsiteCopies;
  /** Store the snapshot again, although it has a copy. */
  readonly again?: boolean;
}

interface WithFiles {
  /** From `filesToStore`. */
  readonly included: IncludedFiles | undefined;
}

/** Two uploads of the same snapshot would write the same file. */
const uploads = new OneAtATime();
/** Running and waiting calls with `fullSpeed`. */
let fullSpeedCalls = 0;

/**
 * Stores a copy of a snapshot off-site: compressed, encrypted, and signed by this host.
 * The copy is listed when it is complete, with its included files. After a failure or a crash, the same call continues the
 * upload. Waits for other uploads of this process.
 *
 * No host can replace a copy. If the one with the ID of the snapshot is for other keys, expired, of no use
 * or lacks the included files, the new copy gets an ID with another ending.
 *
 * @param which - An ID, or `latest` for the newest verified snapshot.
 * @throws {AgentError} `SNAPSHOT_UNVERIFIED`, `NO_SPACE`, and the errors of `Catalog.get`,
 *   `lookBeforeWriting`, `sealFile` and `RemoteCalls`.
 */
export async function pushCopy(
  context: OffsiteContext,
  which: string,
  { fullSpeed = false, ...options }: PushOptions,
): Promise<PushedCopy> {
  options.onProgress({ phase: 'waiting for another upload' });
  if (fullSpeed) fullSpeedCalls += 1;
  try {
    return await uploads.run(async () => {
      await using writes = context.openThrottle?.(() => fullSpeedCalls > 0);
      return await pushNow(context, which, { ...options, throttle: writes?.throttle });
    });
  } finally {
    if (fullSpeed) fullSpeedCalls -= 1;
  }
}

/** Removes what interrupted uploads left on this host, when no other upload runs. */
export async function forgetInterrupted(context: OffsiteContext): Promise<void> {
  await uploads.run(() => removePrepared(context));
}

async function pushNow(
  context: OffsiteContext,
  which: string,
  { listed: given, again = false, ...options }: PushOptions & TransferOptions,
): Promise<PushedCopy> {
  const { catalog } = context;
  const { signal } = options;
  options.onProgress({ phase: 'listing the copies' });
  const snapshot = await catalog.heldBack.waitFor(() => catalog.get(which), signal);
  if (!isVerified(snapshot)) {
    throw new AgentError('SNAPSHOT_UNVERIFIED', `${snapshot.id} is not verified (${snapshot.grade})`);
  }
  using _lock = catalog.use(snapshot.id);
  const listed = given ?? (await lookBeforeWriting(context, signal));
  await claimStore(context, listed, signal);
  await recordClaim(context, signal);
  const wantedId = (await findPreparedId(context, snapshot.id)) ?? snapshot.id;
  // Ask again for this ID. `listed` lacks the marked copies, and those that were stored since.
  const { copies, unusable } = await listCopies(context, signal, wantedId);
  const included = await filesToStore(context, snapshot.id);
  // A host that cannot sign has no trusted files, also in a second copy.
  const needsFiles = included !== undefined && canSign(context.identity);
  const present = [...copies, ...listed.copies].find(
    (copy) =>
      !copy.isArchived && (!needsFiles || copy.files !== undefined) && isCopyOf(snapshot, copy, context),
  );
  if (present !== undefined && !again) return { manifest: present.manifest, isNew: false };
  const isTaken = copies.length + unusable.length > 0;
  const id = isTaken ? withOtherEnding(snapshot.id, randomBytes(3)) : wantedId;
  // These fields keep a copy for ever. Only the first copy of a snapshot needs them.
  const { pin: _pin, endsHistory: _endsHistory, ...ordinary } = snapshot;
  const manifest = { ...(present === undefined ? snapshot : ordinary), id };
  return await upload(context, { id: snapshot.id, manifest, included }, options);
}

/** Whether the copy makes another upload of the snapshot unnecessary. */
function isCopyOf(snapshot: SnapshotManifest, copy: OffsiteCopy, context: OffsiteContext): boolean {
  const { id, sha256, stored } = copy.manifest;
  if (sha256 !== snapshot.sha256 || !isSameButForEnding(id, snapshot.id)) return false;
  // A second copy from this host would not be signed either.
  if (!canSign(context.identity)) return true;
  // If the clock of this host is wrong, a second copy would have a wrong date, too.
  const isCredible = copy.isFutureDated !== true || stored.by === context.identity.self;
  const stays = copy.expiredAtMs === undefined || copy.pinReason !== undefined;
  return isTrusted(copy) && isCredible && stays && isForRecipients(copy, context.recipients);
}

async function upload(
  context: OffsiteContext,
  snapshot: { readonly id: string; readonly manifest: SnapshotManifest } & WithFiles,
  options: TransferOptions,
): Promise<PushedCopy> {
  const { store, claim, clock } = context;
  const { path, copy } = await prepareUpload(context, snapshot, options);
  const sealed = snapshot.included && (await sealFiles(context, snapshot.included, options.signal));
  const files = {
    data: { name: dataNameOf(copy), path, throttle: options.throttle },
    attachment: sealed && { name: filesNameOf(copy, sealed.files), path: sealed.path },
    texts: [
      { name: recordNameOf(copy), text: await formatRecord(context, copy, sealed?.files) },
      { name: manifestNameOf(copy.id), text: formatCopyManifest(copy) },
    ],
  };
  const uploading = threadOptions(options, 'uploading', copy.stored.sizeBytes);
  const [, isNew = false] = await store.publishFiles(files, uploading);
  await removePrepared(context);
  await claim.extend({ clusterIds: [], uploadedAt: new Date(clock.now()).toISOString() });
  if (isNew) return { manifest: copy, isNew };
  // Another host has stored the same snapshot meanwhile.
  const [winner] = (await listCopies(context, options.signal, copy.id)).copies;
  if (winner !== undefined && isTrusted(winner)) return { manifest: winner.manifest, isNew };
  const found = `somebody stored another manifest for ${copy.id} during the upload`;
  throw new AgentError('COPY_UNSIGNED', `${found}: ${winner?.signatureProblem ?? 'it cannot be used'}`);
}

/** Returns the text of the `UploadRecord`. */
async function formatRecord(
  { recipients, cluster, identity }: OffsiteContext,
  { stored: { sha256, by, at } }: CopyManifest,
  files: StoredFiles | undefined,
): Promise<string> {
  const { id: clusterId } = cluster();
  const record = {
    format: 1,
    storedSha256: sha256,
    recipients,
    ...(clusterId && { clusterId }),
    ...(files && { files }),
    by,
    at,
  };
  const signature = await signText(textToSign(record), identity);
  return `${JSON.stringify({ ...record, signature }, undefined, 2)}\n`;
}
