import { rm } from 'node:fs/promises';
import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import type { CopyManifest } from '../../../formats/offsite/copy-manifest.ts';
import { isSnapshotId, type SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { commandText } from '../../../formats/status/next-command.ts';
import { offerOf } from '../../histories/choose-history.ts';
import { openSealed } from '../../sealing/sealed-file.ts';
import { dataNameOf } from '../store/copy-names.ts';
import { isForRecipients, recipientsOf, shownRecipient } from '../store/copy-recipients.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';
import type { OffsiteCopy } from '../store/offsite-copy.ts';
import { threadOptions, type TransferOptions } from '../store/transfer-options.ts';
import {
  chooseCopy,
  fetchCommand,
  findLatestCopy,
  findNewerUnusable,
  listedCopy,
  revisionInId,
  unreadCopiesIn,
} from './choose-copy.ts';
import { openFiles } from './copy-files.ts';
import { isUsable, listCopies, listCopiesForLatest, type OffsiteCopies } from './list-copies.ts';

export interface CopyToFetch {
  /** An ID, or `latest`. */
  readonly which: string;
  /** From `readIdentities`. */
  readonly identities: readonly string[];
}

export interface FetchedCopy {
  readonly manifest: SnapshotManifest;
  /** This host has the snapshot, and there was no key with which to check the copy. */
  readonly wasNotRead?: true;
  /** The number of included files that came with the copy. */
  readonly fileCount?: number;
  /** Why they did not come. */
  readonly filesProblem?: string;
  /**
   * For `latest`: the newest data, if the history of this host prefers another cluster with a lower
   * revision. For example, an empty one began after all hosts were lost.
   */
  readonly higherId?: string;
  /** For `latest`: see `findNewerUnusable`. */
  readonly unusableId?: string;
  /** For `latest`: another cluster that stored copies at the same time. */
  readonly otherClusterId?: string;
  /** For `latest`: the best copy of each other history that has writes. */
  readonly otherIds?: string[];
}

/** The list has worked, so an error of the store can be about this one file. */
const FAULTS_OF_ONE_COPY = ['SNAPSHOT_DAMAGED', 'IDENTITY_REJECTED', 'REMOTE_REFUSED', 'REMOTE_UNAVAILABLE'];

/** Two downloads of the same copy would write the same file. */
const downloads = new OneAtATime();

/**
 * Downloads a copy, decrypts it, and adds it to the snapshots of this host. If the host
 * has the snapshot, only checks the copy. Checks the signature of the copy, and the SHA-256 of the stored file and of the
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
  const isLatest = which === 'latest';
  const listed = await (isLatest
    ? listCopiesForLatest(context, options.signal)
    : listCopies(context, options.signal, isSnapshotId(which) ? which : undefined));
  const latest = isLatest
    ? findLatestCopy(listed, { ...context, alarms: await context.alarmsOfMember?.() })
    : undefined;
  const copy = latest?.manifest ?? chooseCopy(listed, which);
  if (isLatest) requireNoNewerUnread(listed, copy);
  options.onProgress({ phase: 'waiting for another download' });
  try {
    const fetched = await downloads.run(async () => {
      const snapshot = await download(context, { copy, identities }, options);
      if (snapshot.wasNotRead) return snapshot;
      return { ...snapshot, ...(await fetchFiles(context, listedCopy(listed, copy), identities, options)) };
    });
    return { ...fetched, ...(latest && notesOnLatest(context, listed, latest)) };
  } catch (error) {
    throw withOtherCopy(error, listed, copy.id);
  }
}

function requireNoNewerUnread(listed: OffsiteCopies, latest: SnapshotManifest): void {
  const newer = unreadCopiesIn(listed).find(({ id }) => id > latest.id && revisionInId(id) > latest.revision);
  if (newer === undefined) return;
  const way = `To go on with revision ${latest.revision}, run \`${commandText(fetchCommand(latest.id))}\``;
  throw new AgentError(
    'SOURCE_UNREADABLE',
    `the newer copy ${newer.id} cannot be read: ${newer.problem}. ${way}`,
  );
}

/** A restore needs only the snapshot, so a problem with the included files does not fail the fetch. */
async function fetchFiles(
  context: OffsiteContext,
  copy: OffsiteCopy,
  identities: readonly string[],
  { signal }: TransferOptions,
): Promise<Pick<FetchedCopy, 'fileCount' | 'filesProblem'>> {
  const { catalog } = context;
  const { id } = copy.manifest;
  try {
    const scratchPath = `${catalog.incomingPath(id)}.files`;
    const included = await openFiles(context, { copy, identities, scratchPath }, signal);
    if (included === undefined) return {};
    await catalog.addIncludedFiles(id, included);
    return { fileCount: included.files.length };
  } catch (error) {
    signal.throwIfAborted();
    return { filesProblem: asAgentError(error).message };
  }
}

function notesOnLatest(
  { lineage }: OffsiteContext,
  listed: OffsiteCopies,
  { manifest, choice }: ReturnType<typeof findLatestCopy>,
): Omit<FetchedCopy, 'manifest'> {
  const { higher, secondClusterId: otherClusterId, passedOver } = choice;
  const unusableId = findNewerUnusable(listed, manifest);
  const otherIds = passedOver
    .filter(({ clusterId }) => ![higher?.clusterId, otherClusterId].includes(clusterId))
    .flatMap((history) => offerOf(history, lineage)?.snapshot.id ?? []);
  return {
    ...(higher && { higherId: higher.id }),
    ...(unusableId && { unusableId }),
    ...(otherClusterId && { otherClusterId }),
    ...(otherIds.length > 0 && { otherIds }),
  };
}

/** The next call would choose the same copy. So the error names the best other one that can work. */
function withOtherCopy(error: unknown, { copies }: OffsiteCopies, failedId: string): unknown {
  const failed = copies.find(({ manifest }) => manifest.id === failedId);
  if (!(error instanceof AgentError) || failed === undefined || !FAULTS_OF_ONE_COPY.includes(error.code))
    return error;
  const recipients = error.code === 'IDENTITY_REJECTED' ? recipientsOf(failed) : undefined;
  if (error.code === 'IDENTITY_REJECTED' && recipients === undefined) return error;
  const proposals = proposeOther(copies, failed, recipients);
  const keys =
    recipients === undefined ? '' : `. Its recipients: ${recipients.map(shownRecipient).join(', ')}`;
  const details = { ...error.details, ...(proposals && { proposals }) };
  return new AgentError(error.code, `the copy of ${failedId}: ${error.message}${keys}`, {
    cause: error,
    details,
  });
}

/** @param recipients - Those of the failed copy, if no secret key fitted. */
function proposeOther(
  copies: readonly OffsiteCopy[],
  failed: OffsiteCopy,
  recipients: readonly string[] | undefined,
): string[] | undefined {
  const other = copies
    .filter((copy) => copy !== failed && copy.manifest.clusterId === failed.manifest.clusterId)
    .find((copy) => isUsable(copy) && !(recipients && isForRecipients(copy, recipients)))?.manifest;
  if (other === undefined) return undefined;
  const what = recipients === undefined ? 'the copy' : 'the copy for other keys,';
  return [
    `fetch ${what} with revision ${other.revision}, taken at ${other.takenAt}: ${commandText(fetchCommand(other.id))}`,
  ];
}

interface Download {
  readonly copy: CopyManifest;
  readonly identities: readonly string[];
}

async function download(
  context: OffsiteContext,
  { copy, identities }: Download,
  options: TransferOptions,
): Promise<Pick<FetchedCopy, 'manifest' | 'wasNotRead'>> {
  const { catalog, store } = context;
  const present = (await catalog.list()).find(({ id, grade }) => id === copy.id && grade !== 'failed');
  const lacksKey = identities.length === 0 && copy.stored.encoding[1] === 'age';
  if (present !== undefined && lacksKey) return { manifest: present, wasNotRead: true };
  await catalog.requireSpace(copy.stored.sizeBytes + copy.sizeBytes);
  const sealedPath = `${catalog.incomingPath(copy.id)}.download`;
  const name = dataNameOf(copy);
  const { sizeBytes } = copy.stored;
  await store.downloadFile(
    { name, sizeBytes, to: sealedPath },
    threadOptions(options, 'downloading', sizeBytes),
  );
  // A download of the same snapshot from a peer can be writing to the plain incoming path.
  const to = `${catalog.incomingPath(copy.id)}.decrypted`;
  await decrypt(context, { copy, identities, sealedPath, to }, options);
  if (present !== undefined) {
    await rm(to);
    return { manifest: present };
  }
  const { stored, signature: _, ...manifest } = copy;
  return { manifest: await catalog.adoptFile({ manifest, from: stored.by }, to, options.signal) };
}

async function decrypt(
  { threadProgram }: OffsiteContext,
  { copy, identities, sealedPath, to }: Download & { readonly sealedPath: string; readonly to: string },
  options: TransferOptions,
): Promise<void> {
  const { stored, sizeBytes, sha256 } = copy;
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
}
