import type { UnusableText } from '../../base/stored-json.ts';
import { parseCopyManifest, textToSign, type CopyManifest } from '../../formats/offsite/copy-manifest.ts';
import { pinReasonIn } from '../../formats/offsite/copy-pin.ts';
import type { UploadRecord } from '../../formats/offsite/upload-record.ts';
import { findSignatureProblem, type MeshIdentity } from '../../mesh/agent-signature.ts';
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
} from './copy-names.ts';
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
}

export interface OffsiteCopies {
  /** Best first, as for a restore. */
  readonly copies: readonly OffsiteCopy[];
  /** Copies with an unreadable manifest, or without their stored file. */
  readonly unusable: readonly UnusableSnapshot[];
  /** The text of the `StoreMarker`. `undefined` if no cluster has used the store. */
  readonly marker?: string | undefined;
  /** All files in the directories of snapshots. */
  readonly files: readonly RemoteFile[];
}

/** Whether a host of this cluster made the copy. */
export function isTrusted({ signatureProblem }: OffsiteCopy): boolean {
  return signatureProblem === undefined;
}

/** Whether the copy is trusted, and its snapshot is verified and not disputed. */
export function isUsable(copy: OffsiteCopy): boolean {
  return isTrusted(copy) && canBeLatest(copy.manifest);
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
      const manifest = await withBootedMark(read, texts.get(nameIn(copyId, BOOTED_NAME)), identity);
      copies.push({ manifest, ...(await checkSignature(read, identity)), ...marks });
    }
  }
  return { copies: rankCandidates(copies, lineage), unusable, marker: texts.get(MARKER_NAME), files };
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

async function checkSignature(
  manifest: CopyManifest,
  identity: MeshIdentity,
): Promise<Pick<OffsiteCopy, 'signatureProblem'>> {
  const { signature, stored } = manifest;
  if (signature === undefined) return { signatureProblem: 'it is not signed' };
  const signed = { text: textToSign(manifest), by: stored.by, atMs: Date.parse(stored.at) };
  const problem = await findSignatureProblem(signed, signature, identity);
  return problem === undefined ? {} : { signatureProblem: `wrong signature: ${problem}` };
}
