import type { UnusableText } from '../../base/stored-json.ts';
import { parseCopyManifest, type CopyManifest } from '../../formats/offsite/copy-manifest.ts';
import { pinReasonIn } from '../../formats/offsite/copy-pin.ts';
import { parseUploadRecord, type UploadRecord } from '../../formats/offsite/upload-record.ts';
import { canBeLatest } from '../catalog/grade.ts';
import { rankCandidates } from '../catalog/ranking.ts';
import type { UnusableSnapshot } from '../catalog/unusable-snapshots.ts';
import type { RemoteFile } from '../stores/remote-store.ts';
import { withBootedMark } from './booted-mark.ts';
import {
  BOOTED_NAME,
  COPIES_PREFIX,
  dataNameOf,
  EXPIRED_NAME,
  MANIFEST_NAME,
  manifestNameOf,
  MARKER_NAME,
  nameIn,
  PIN_NAME,
  recordNameOf,
} from './copy-names.ts';
import { MARKED_MS } from './copy-retention.ts';
import { readCopyTrust, type CopyTrust } from './copy-trust.ts';
import type { StoreContext } from './offsite-context.ts';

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
  /** It is dated over an hour after the present time of the store. */
  readonly isFutureDated?: true;
  /** Its stored file is in an archive. Only a list of one ID has such a copy, so that a fetch can try it. */
  readonly isArchived?: true;
}

export interface OffsiteCopies {
  /** Best first, as for a restore. */
  readonly copies: readonly OffsiteCopy[];
  /** Copies with an unreadable manifest, or without their stored file. */
  readonly unusable: readonly UnusableSnapshot[];
  /** The text of the `StoreMarker`. `undefined` if no cluster has used the store. */
  readonly marker?: string | undefined;
  /** Why the marker cannot be read. It exists then, but `marker` is `undefined`. */
  readonly markerProblem?: string | undefined;
  /** The time of the store at the list. */
  readonly storeNowMs: number;
  /** How many copies without a pin were marked as expired over a day ago. `prune` could remove them. */
  readonly markedCount: number;
  /** The time of the oldest of these marks, by the clock of the store. */
  readonly oldestMarkAtMs?: number | undefined;
  /** All files in the directories of snapshots. */
  readonly files: readonly RemoteFile[];
}

/** Whether a host of this cluster made the copy. */
export function isTrusted({ signatureProblem }: OffsiteCopy): boolean {
  return signatureProblem === undefined;
}

/** Whether the copy is trusted, and its snapshot is verified, not disputed, not dated in the future and not archived. */
export function isUsable(copy: OffsiteCopy): boolean {
  return isTrusted(copy) && canBeLatest(copy.manifest) && !copy.isFutureDated && !copy.isArchived;
}

/**
 * Lists the off-site copies of the cluster, and checks their signatures. Does not read
 * the stored files.
 *
 * @param id - Lists only this copy. So it can be fetched from a bucket that others filled with files.
 * @throws {AgentError} The errors of `RemoteCalls` and `findSignatureProblem`.
 */
export async function listCopies(
  { store, identity, lineage }: Omit<StoreContext, 'clock'>,
  signal: AbortSignal,
  id?: string,
): Promise<OffsiteCopies> {
  const textNames = [MANIFEST_NAME, PIN_NAME, BOOTED_NAME];
  const prefix = id === undefined ? COPIES_PREFIX : nameIn(id, '');
  const wanted = { prefixes: [prefix], textNames, alsoRead: [MARKER_NAME] };
  const { files, texts } = await store.listFiles(wanted, { signal });
  const storeNowMs = await store.timeMs(signal);
  const trust = await readCopyTrust({ identity });
  const alsoRead = files.map(({ name }) => name).filter((name) => /\/[0-9a-f]{16}\.json$/.test(name));
  const records = (await store.listFiles({ prefixes: [], textNames: [], alsoRead }, { signal })).texts;
  const byName = new Map(files.map((file) => [file.name, file]));
  const copies: OffsiteCopy[] = [];
  const unusable: UnusableSnapshot[] = [];
  for (const [name, text] of texts) {
    if (!name.endsWith(`/${MANIFEST_NAME}`)) continue;
    const copyId = name.slice(COPIES_PREFIX.length, -MANIFEST_NAME.length - 1);
    const read = readCopy(name, text, byName);
    if ('problem' in read) unusable.push({ id: copyId, state: 'damaged', ...read });
    else {
      const marks = marksOf(copyId, { byName, texts });
      const bootedName = nameIn(copyId, BOOTED_NAME);
      const booted = { text: texts.get(bootedName), storedAtMs: byName.get(bootedName)?.storedAtMs ?? 0 };
      const { by, at } = read.stored;
      const signatureProblem =
        (await trust.findSignatureProblem({ document: read, by, at })) ??
        trust.findDistrust(by, marks.storedAtMs);
      const isFuture = Math.max(Date.parse(at), Date.parse(read.takenAt)) > storeNowMs + 3_600_000;
      copies.push({
        manifest: await withBootedMark(read, booted, trust),
        ...(signatureProblem === undefined ? {} : { signatureProblem }),
        ...(isFuture ? { isFutureDated: true } : {}),
        ...(await uploadOf(read, records.get(recordNameOf(read)), trust)),
        ...marks,
      });
    }
  }
  const marks = copies
    .flatMap(({ expiredAtMs, pinReason }) => (pinReason === undefined ? (expiredAtMs ?? []) : []))
    .filter((atMs) => storeNowMs - atMs >= MARKED_MS)
    .sort((a, b) => a - b);
  return {
    copies: rankCandidates(copies, lineage),
    unusable,
    marker: texts.get(MARKER_NAME),
    storeNowMs,
    markedCount: marks.length,
    oldestMarkAtMs: marks[0],
    files,
  };
}

/** Like `listCopies`, for uploads and plans. Only counts the copies that are marked and not pinned. */
export async function listLiveCopies(
  context: Omit<StoreContext, 'clock'>,
  signal: AbortSignal,
): Promise<OffsiteCopies> {
  const listed = await listCopies(context, signal);
  const copies = listed.copies.filter(
    (copy) => copy.expiredAtMs === undefined || copy.pinReason !== undefined,
  );
  return { ...listed, copies };
}

/** Like `listLiveCopies`, with the marked copies that can be better for a restore than the live ones. */
export async function listCopiesForLatest(
  context: Omit<StoreContext, 'clock'>,
  signal: AbortSignal,
): Promise<OffsiteCopies> {
  return await listCopies(context, signal);
}

function marksOf(
  id: string,
  { byName, texts }: { byName: ReadonlyMap<string, RemoteFile>; texts: ReadonlyMap<string, string> },
): Pick<OffsiteCopy, 'storedAtMs' | 'expiredAtMs' | 'pinReason'> {
  const expired = byName.get(nameIn(id, EXPIRED_NAME));
  const pinName = nameIn(id, PIN_NAME);
  return {
    storedAtMs: byName.get(manifestNameOf(id))?.storedAtMs ?? 0,
    ...(expired === undefined ? {} : { expiredAtMs: expired.storedAtMs }),
    ...(byName.has(pinName) ? { pinReason: pinReasonIn(texts.get(pinName) ?? '') } : {}),
  };
}

function readCopy(
  name: string,
  text: string,
  byName: ReadonlyMap<string, RemoteFile>,
): CopyManifest | { readonly problem: string; readonly state?: UnusableText['state'] } {
  const parsed = parseCopyManifest(text);
  if (!parsed.ok) return { state: parsed.state, problem: parsed.problem };
  const { manifest } = parsed;
  if (manifestNameOf(manifest.id) !== name) return { problem: `the manifest belongs to ${manifest.id}` };
  const dataName = dataNameOf(manifest);
  const sizeBytes = byName.get(dataName)?.sizeBytes;
  if (sizeBytes === undefined) return { problem: `${dataName} is missing` };
  if (sizeBytes === manifest.stored.sizeBytes) return manifest;
  return { problem: `${dataName} has ${sizeBytes} bytes, expected ${manifest.stored.sizeBytes}` };
}

async function uploadOf(
  { stored }: CopyManifest,
  text: string | undefined,
  trust: CopyTrust,
): Promise<Pick<OffsiteCopy, 'upload'>> {
  const parsed = text === undefined ? undefined : parseUploadRecord(text);
  if (parsed?.ok !== true) return {};
  const { by, at, storedSha256, recipients, clusterId } = parsed.manifest;
  if (by !== stored.by || storedSha256 !== stored.sha256) return {};
  if ((await trust.findSignatureProblem({ document: parsed.manifest, by, at })) !== undefined) return {};
  return { upload: { recipients, ...(clusterId === undefined ? {} : { clusterId }) } };
}
