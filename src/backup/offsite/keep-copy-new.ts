import { MAX_CLOCK_DIFFERENCE_MS } from '../../base/age.ts';
import { asAgentError } from '../../base/agent-error.ts';
import { backoffMs } from '../../base/backoff.ts';
import type { Log } from '../../base/log/log.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { undatedKind } from '../catalog/dates.ts';
import { canBeLatest } from '../catalog/grade.ts';
import type { KeepPolicy } from '../catalog/keep-rules.ts';
import { HAS_LOST_DATA } from '../catalog/retention.ts';
import { hasAllOf } from '../catalog/state-beside-keys.ts';
import { markBooted } from './booted-mark.ts';
import { COPIES_PREFIX } from './copy-names.ts';
import { isUsable, listCopies, listLiveCopies, type OffsiteCopy } from './list-copies.ts';
import { markExpired } from './mark-expired.ts';
import type { OffsiteContext } from './offsite-context.ts';
import { pinCopy } from './pin-copy.ts';
import { findInterrupted } from './prepared-upload.ts';
import { forgetInterrupted, pushCopy } from './push-copy.ts';
import type { TransferOptions, TransferProgress } from './transfer-options.ts';
import { uploadTimeMs } from './upload-time.ts';

const MINUTE_MS = 60_000;
/** Until there is a verified snapshot, and until a restore has ended. */
const NOT_READY_MS = 10_000;
/** While the newest copy has all data of this host. */
const UNCHANGED_MS = 5 * MINUTE_MS;
const FIRST_RETRY_MS = 10_000;

interface CopySchedule {
  readonly everyMs: number;
  /** See `UploadTurn`. */
  readonly place: number;
  /** A restore needs the disk and the network. */
  readonly isRestoring: () => boolean;
  /** Which copies of the cluster to keep. The others are marked after each upload. */
  readonly keep: KeepPolicy;
}

/** What `lifeboat status` shows. */
export interface CopyState {
  /** When the newest trusted copy was stored, or when this host last saw that the copy has all of its data. */
  newestAt?: string;
  /** The time of the data in this copy. Unknown for an imported or copied file. */
  dataAt?: string | undefined;
  /** What this host does now, and since when there was no progress. */
  running?: TransferProgress & { readonly at: string };
  /** Why the last attempt failed. `since`: the first failure after the last success. */
  waiting?: { readonly problem: string; readonly since: string; readonly nextAttemptAt: string };
}

interface Run extends TransferOptions {
  readonly state: CopyState;
}

/**
 * Uploads the newest verified snapshot of this host whenever the newest copy of the cluster is too old. Runs
 * until the signal is aborted. After an error, tries again later, and continues the upload.
 *
 * @param state - Updated during and after each attempt.
 */
export async function keepCopyNew(
  context: OffsiteContext & { readonly log: Log },
  schedule: CopySchedule,
  { state, signal }: { readonly state: CopyState; readonly signal: AbortSignal },
): Promise<void> {
  const { clock, log } = context;
  const isoTime = (ms: number): string => new Date(ms).toISOString();
  const onProgress = (progress: TransferProgress): void => {
    state.running = { ...progress, at: isoTime(clock.now()) };
  };
  const startedAtMs = clock.now();
  let failures = 0;
  while (!signal.aborted) {
    let waitMs: number;
    try {
      waitMs = await uploadIfDue(context, { ...schedule, startedAtMs }, { state, signal, onProgress });
      delete state.waiting;
      failures = 0;
    } catch (thrown) {
      if (thrown === signal.reason) return;
      const { code, message } = asAgentError(thrown);
      waitMs = backoffMs(failures++, { firstMs: FIRST_RETRY_MS, longestMs: schedule.everyMs });
      const nowMs = clock.now();
      const since = state.waiting?.since ?? isoTime(nowMs);
      state.waiting = { problem: `${code}: ${message}`, since, nextAttemptAt: isoTime(nowMs + waitMs) };
      log.warn({ code, message, waitMs }, 'the off-site copies could not be updated. The agent tries again');
    }
    delete state.running;
    await clock.sleep(waitMs, signal).catch(() => undefined);
  }
}

/** Returns how long to wait until the next look. */
async function uploadIfDue(
  context: OffsiteContext & { readonly log: Log },
  schedule: CopySchedule & { readonly startedAtMs: number },
  run: Run,
): Promise<number> {
  const { catalog } = context;
  await catalog.heldBack.untilReleased(run.signal);
  const latest = (await catalog.heldBack.without(() => catalog.list())).find(canBeLatest);
  if (latest === undefined || schedule.isRestoring()) return NOT_READY_MS;
  const waitMs = await uploadUnlessNew(context, { ...schedule, latest }, run);
  // Also those of hosts that were lost.
  await context.store.removeUnfinishedUploads(COPIES_PREFIX, { signal: run.signal });
  return waitMs;
}

async function uploadUnlessNew(
  context: OffsiteContext & { readonly log: Log },
  {
    latest,
    everyMs,
    ...turn
  }: CopySchedule & { readonly startedAtMs: number; readonly latest: SnapshotManifest },
  run: Run,
): Promise<number> {
  const { clock } = context;
  const { state } = run;
  run.onProgress({ phase: 'listing the copies' });
  const { copies } = await listCopies(context, run.signal);
  const usable = copies.filter(isUsable);
  const newestCopy = usable.find(({ manifest }) => !hasLostData(manifest, latest))?.manifest;
  if (newestCopy !== undefined) {
    state.newestAt = newestCopy.stored.at;
    state.dataAt = dataTimeOf(newestCopy);
  }
  await protectCopies(context, usable, latest, run.signal);
  const nowMs = clock.now();
  const mayThrottle = context.openThrottle !== undefined;
  const dueAtMs = uploadTimeMs({ ...turn, nowMs, newestCopy, everyMs, mayThrottle });
  if (nowMs < dueAtMs) return dueAtMs - nowMs;
  if (newestCopy !== undefined && hasAllDataOf(newestCopy, latest)) {
    state.newestAt = new Date(nowMs).toISOString();
    state.dataAt = dataTimeOf(latest);
    await forgetInterrupted(context);
    return UNCHANGED_MS;
  }
  // Otherwise a large upload over a bad connection would never end: there is a newer snapshot each time.
  const interrupted = await findInterrupted(context);
  const isUseful = interrupted !== undefined && !(newestCopy && hasAllDataOf(newestCopy, interrupted));
  return await upload(context, { id: isUseful ? interrupted.id : latest.id, everyMs, keep: turn.keep }, run);
}

async function upload(
  context: OffsiteContext & { readonly log: Log },
  { id, everyMs, keep }: Pick<CopySchedule, 'everyMs' | 'keep'> & { readonly id: string },
  run: Run,
): Promise<number> {
  const { clock, log } = context;
  const { state } = run;
  const { manifest, isNew } = await pushCopy(context, id, run);
  if (!isNew) await forgetInterrupted(context);
  state.newestAt = manifest.stored.at;
  state.dataAt = dataTimeOf(manifest);
  delete state.waiting;
  run.onProgress({ phase: 'marking expired copies' });
  log.info({ id: manifest.id, revision: manifest.revision, isNew }, 'a copy is stored off-site');
  await markExpired(context, { keep, listed: await listLiveCopies(context, run.signal) }, run.signal);
  return Math.max(isNew ? 0 : UNCHANGED_MS, Date.parse(manifest.stored.at) + everyMs - clock.now());
}

function dataTimeOf(manifest: SnapshotManifest): string | undefined {
  return undatedKind(manifest) === undefined ? manifest.takenAt : undefined;
}

function hasAllDataOf(copy: SnapshotManifest, snapshot: SnapshotManifest): boolean {
  if (copy.id === snapshot.id) return true;
  // The cluster of an imported file is unknown.
  const isSameCluster = copy.clusterId !== undefined && copy.clusterId === snapshot.clusterId;
  return isSameCluster && hasAllOf(copy, snapshot);
}

/**
 * Records in the store why copies must stay: a test restore on this host booted one, or the cluster has
 * lost the data of one.
 *
 * @param copies - The trusted and verified ones, best first.
 * @param latest - The newest verified snapshot on this host.
 * @throws {AgentError} The errors of `markBooted` and `pinCopy`.
 */
async function protectCopies(
  context: OffsiteContext,
  copies: readonly OffsiteCopy[],
  latest: SnapshotManifest,
  signal: AbortSignal,
): Promise<void> {
  const booted = (await context.catalog.list()).filter(({ grade }) => grade === 'booted');
  const tested = copies.find(({ manifest }) => booted.some(({ sha256 }) => sha256 === manifest.sha256));
  if (tested?.manifest.grade === 'hashed') await markBooted(context, tested.manifest, signal);

  const lost = copies.filter(({ manifest }) => hasLostData(manifest, latest));
  const [highest] = lost;
  // A member that is only behind the others never has less data than in its own earlier snapshots.
  const isProven = lost.some(({ manifest }) => manifest.memberId === latest.memberId);
  if (highest === undefined || highest.pinReason !== undefined || !isProven) return;
  await pinCopy(context, { id: highest.manifest.id, reason: HAS_LOST_DATA }, signal);
}

/**
 * Whether the copy has data that its cluster has lost: a later snapshot has a lower revision. For
 * example, wiped hosts formed an empty cluster with the old ID. See `findEndedHistory`.
 */
function hasLostData(copy: SnapshotManifest, latest: SnapshotManifest): boolean {
  const isSameCluster = copy.clusterId !== undefined && copy.clusterId === latest.clusterId;
  const isEarlier = Date.parse(copy.takenAt) + MAX_CLOCK_DIFFERENCE_MS < Date.parse(latest.takenAt);
  return isSameCluster && isEarlier && copy.revision > latest.revision;
}
