import { AgentError } from '../../base/agent-error.ts';
import { OneAtATime } from '../../base/one-at-a-time.ts';
import { formatCopyManifest, type CopyManifest } from '../../formats/offsite/copy-manifest.ts';
import { isVerified } from '../catalog/grade.ts';
import { refuseUnusable } from './choose-copy.ts';
import { claimStore } from './claim-store.ts';
import { dataNameOf, manifestNameOf } from './copy-names.ts';
import { listCopies, type OffsiteCopies } from './list-copies.ts';
import type { OffsiteContext } from './offsite-context.ts';
import { prepareUpload, removePrepared } from './prepared-upload.ts';
import { threadOptions, type TransferOptions } from './transfer-options.ts';

export interface PushedCopy {
  readonly manifest: CopyManifest;
  /** False if the store already had a copy of the snapshot. */
  readonly isNew: boolean;
}

interface PushOptions extends Omit<TransferOptions, 'throttle'> {
  /** Do not throttle this upload, or those for which it waits. Default: false. */
  readonly fullSpeed?: boolean | undefined;
}

/** Two uploads of the same snapshot would write the same file. */
const uploads = new OneAtATime();
/** Running and waiting calls with `fullSpeed`. */
let fullSpeedCalls = 0;

/**
 * Stores a copy of a snapshot off-site: compressed, encrypted, and signed by this host.
 * The copy is listed when it is complete. After a failure or a crash, the same call continues the
 * upload. Waits for other uploads of this process.
 *
 * @param which - An ID, or `latest` for the newest verified snapshot.
 * @throws {AgentError} `SNAPSHOT_UNVERIFIED`; `COPY_UNSIGNED` if the store has a copy of the snapshot
 *   that no host of this cluster signed, `SNAPSHOT_DAMAGED` if it has a damaged one; `NO_SPACE`,
 *   and the errors of `Catalog.get`, `claimStore`, `sealFile` and `RemoteCalls`.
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
  options: TransferOptions,
): Promise<PushedCopy> {
  const { catalog, store } = context;
  options.onProgress({ phase: 'listing the copies' });
  const manifest = await catalog.heldBack.waitFor(() => catalog.get(which), options.signal);
  if (!isVerified(manifest)) {
    throw new AgentError('SNAPSHOT_UNVERIFIED', `${manifest.id} has the grade ${manifest.grade}`);
  }
  using _lock = catalog.use(manifest.id);
  const listed = await listCopies(context, options.signal);
  await claimStore(context, listed, options.signal);
  const present = findCopy(listed, manifest.id);
  if (present !== undefined) return { manifest: present, isNew: false };
  const { path, copy } = await prepareUpload(context, manifest, options);
  const files = {
    data: { name: dataNameOf(copy), path, throttle: options.throttle },
    texts: [{ name: manifestNameOf(copy.id), text: formatCopyManifest(copy) }],
  };
  const [isNew = false] = await store.publishFiles(
    files,
    threadOptions(options, 'uploading', copy.stored.sizeBytes),
  );
  await removePrepared(context);
  // Another host can have stored the same snapshot meanwhile.
  const winner = isNew ? copy : findCopy(await listCopies(context, options.signal), manifest.id);
  return { manifest: winner ?? copy, isNew };
}

/** @throws {AgentError} `COPY_UNSIGNED`, `SNAPSHOT_DAMAGED`: no host can replace a manifest. */
function findCopy({ copies, unusable }: OffsiteCopies, id: string): CopyManifest | undefined {
  refuseUnusable(unusable, id);
  const copy = copies.find(({ manifest }) => manifest.id === id);
  if (copy?.signatureProblem === undefined) return copy?.manifest;
  throw new AgentError('COPY_UNSIGNED', `the store already has a copy of ${id}: ${copy.signatureProblem}`);
}
