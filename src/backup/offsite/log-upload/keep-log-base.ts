import type { RepeatedJob } from '../../../base/tasks/repeat.ts';
import { backoffMs } from '../../../base/time/backoff.ts';
import { originOf } from '../../../formats/cluster/history.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { baseIndexOf, isBaseFrom, isRestoredBase } from '../../catalog/ranking/base-index.ts';
import { pushCopy } from '../copy-upload/push-copy.ts';
import { lookAtStore } from '../owner/look-at-store.ts';
import { hasLostData } from '../retention/protect-copies.ts';
import { isForRecipients } from '../store/copy-recipients.ts';
import { canBeOf } from '../store/offsite-context.ts';
import { isUsable } from '../stored-copies/list-copies.ts';
import type { ChainUpload } from './chain-upload.ts';
import type { LogUploader, UploaderContext } from './log-uploader.ts';

const STEP_MS = 1000;
/** How long the uploader waits before it stores a base: the schedule can be about to store one. */
const UPLOADER_WAITS_MS = 2000;
/** Other hosts wait this long for each host before them, so that they see a base that it stores. */
const OTHERS_WAIT_MS = 60_000;
const ATTEMPTS_WITHOUT_SNAPSHOT = 4;
const RETRY = { firstMs: 1000, longestMs: 5 * 60_000 };

export interface BaseContext extends UploaderContext {
  /** Whether a restore runs. No base is stored then: the restore needs the disk and network. */
  readonly isRestoring: () => boolean;
  /** Takes a snapshot of the member, unless a restore begins. */
  readonly save: (signal: AbortSignal) => Promise<SnapshotManifest | undefined>;
  /** Called after this host has stored a copy as a base. */
  readonly onStored: () => void;
}

/** A stretch of the log that has no base. */
interface Need {
  readonly upload: ChainUpload;
  /** The first entry of the stretch. `undefined` while the store has no piece of the chain. */
  readonly firstIndex: number | undefined;
  readonly sinceMs: number;
  attempts: number;
  nextAtMs: number;
}

/**
 * Stores a copy soon after a gap or a new chain, because the pieces are useless without one.
 * Makes no request while the store has a base.
 */
export function keepStoredBase(context: BaseContext, uploader: LogUploader): RepeatedJob {
  const { clock } = context;
  let need: Need | undefined;
  const step = async (signal: AbortSignal): Promise<number | 'skipped'> => {
    need = nextNeed(context, uploader, need);
    if (need === undefined || clock.now() < need.nextAtMs)
      return uploader.state.hasBase ? STEP_MS : 'skipped';
    try {
      await findOrStoreBase(context, need, signal);
      need.upload.hasFailedBase = false;
      uploader.tellPeers(need.upload, signal);
      return STEP_MS;
    } catch (error) {
      need.upload.hasFailedBase = true;
      throw error;
    } finally {
      need.nextAtMs = clock.now() + backoffMs(need.attempts++, RETRY);
    }
  };
  return { what: 'store a copy as the base of the log', everyMs: STEP_MS, givesWay: true, step };
}

function nextNeed(context: BaseContext, uploader: LogUploader, need: Need | undefined): Need | undefined {
  const { current: upload, state } = uploader;
  if (upload?.verdict === undefined || !lacksBase(context, state, upload)) return undefined;
  const firstIndex = state.stored?.firstIndex;
  if (need?.upload === upload && need.firstIndex === firstIndex) return need;
  return { upload, firstIndex, sinceMs: context.clock.now(), attempts: 0, nextAtMs: 0 };
}

function lacksBase(
  context: BaseContext,
  { withheld, hasBase }: LogUploader['state'],
  { facts }: ChainUpload,
): boolean {
  const isCovered = hasBase === true && (facts.baseIndex ?? 0) >= renewedIndexOf(context);
  return withheld === undefined && !isCovered && !context.isRestoring() && !context.cluster().isSuperseded;
}

function renewedIndexOf({ archive }: BaseContext): number {
  return archive.state.renewedIndex ?? 0;
}

async function findOrStoreBase(context: BaseContext, need: Need, signal: AbortSignal): Promise<void> {
  const { catalog, recipients, findings } = context;
  const { upload } = need;
  const fromIndex = Math.max(await indexBefore(need, signal), renewedIndexOf(context));
  const own = (await catalog.list()).filter(
    (each) => canBeOf(context, each, upload.chain) && isBaseFrom(each, upload.chain, 0),
  );
  const [latest] = own;
  const { copies } = await lookAtStore(context, signal);
  const copy = copies.find(
    (each) =>
      isUsable(each) &&
      canBeOf(context, each.manifest, upload.chain) &&
      isForRecipients(each, recipients) &&
      isBase(each.manifest, upload, fromIndex) &&
      (latest === undefined || !hasLostData(each.manifest, latest)),
  );
  upload.learn({ ranges: [], baseIndex: copy && baseIndexOf(copy.manifest) });
  upload.hasLooked.forBase = true;
  if (copy !== undefined || findings.current?.isReadOnly === true || !isOwnTurn(context, need)) return;
  const fitting = own.filter((each) => isBase(each, upload, fromIndex));
  const stored = copies.map(({ manifest }) => manifest);
  const base = await baseToStore(context, need, { fitting, stored }, signal);
  if (base !== undefined) await storeBase(context, upload, base, signal);
}

async function baseToStore(
  context: BaseContext,
  need: Need,
  { fitting, stored }: Record<'fitting' | 'stored', readonly SnapshotManifest[]>,
  signal: AbortSignal,
): Promise<SnapshotManifest | undefined> {
  // After a fork, the store keeps a snapshot under its former history, and takes no second copy.
  const storable = fitting.filter(
    (each) => !stored.some((copy) => copy.id === each.id && originOf(copy) !== originOf(each)),
  );
  if (fitting.length === 0) return await takeBase(context, need, signal);
  return storable.find(isRestoredBase) ?? storable[0] ?? (await context.save(signal));
}

/** Returns the lowest raft index that a snapshot needs to be a base of a stretch. */
async function indexBefore({ upload, firstIndex }: Need, signal: AbortSignal): Promise<number> {
  return (firstIndex ?? (await upload.firstBlockAfter(0, signal))?.firstIndex ?? Infinity) - 1;
}

/** Takes a snapshot, but not in the first attempts: after a local gap, one is taken anyway. */
async function takeBase(
  context: BaseContext,
  { firstIndex, attempts }: Need,
  signal: AbortSignal,
): Promise<SnapshotManifest | undefined> {
  return firstIndex !== undefined && attempts >= ATTEMPTS_WITHOUT_SNAPSHOT
    ? await context.save(signal)
    : undefined;
}

async function storeBase(
  context: BaseContext,
  upload: ChainUpload,
  { id }: SnapshotManifest,
  signal: AbortSignal,
): Promise<void> {
  const { manifest } = await pushCopy(context, id, { signal, onProgress: () => undefined });
  context.log.info({ id: manifest.id }, 'stored a copy off-site as the base of the log');
  if (manifest.clusterId === upload.chain.clusterId)
    upload.learn({ ranges: [], baseIndex: baseIndexOf(manifest) });
  context.onStored();
}

function isOwnTurn({ identity, place, clock }: BaseContext, { upload: { facts }, sinceMs }: Need): boolean {
  const isFirst = facts.by === undefined ? place === 0 : facts.by === identity.self;
  return Math.abs(clock.now() - sinceMs) >= (isFirst ? UPLOADER_WAITS_MS : (place + 1) * OTHERS_WAIT_MS);
}

/** Whether a snapshot is a base. One beyond this host's log can be from another history. */
function isBase(manifest: SnapshotManifest, { chain, lastIndex }: ChainUpload, fromIndex: number): boolean {
  return isBaseFrom(manifest, chain, fromIndex) && !isBaseFrom(manifest, chain, lastIndex + 1);
}
