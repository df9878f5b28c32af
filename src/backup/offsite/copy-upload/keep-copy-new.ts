import type { AgentError } from '../../../base/errors/agent-error.ts';
import type { Log } from '../../../base/log/log.ts';
import type { RepeatedJob } from '../../../base/tasks/repeat.ts';
import type { CopyManifest } from '../../../formats/offsite/copy-manifest.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { undatedKind } from '../../catalog/ranking/dates.ts';
import type { KeepPolicy } from '../../catalog/retention/keep-rules.ts';
import { canBeLatest } from '../../catalog/verify/grade.ts';
import { lookAtStore } from '../owner/look-at-store.ts';
import { markExpired } from '../retention/mark-expired.ts';
import { hasLostData, protectCopies } from '../retention/protect-copies.ts';
import { COPIES_PREFIX } from '../store/copy-names.ts';
import { isForRecipients } from '../store/copy-recipients.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';
import type { TransferOptions, TransferProgress } from '../store/transfer-options.ts';
import { hasAllDataOf } from '../stored-copies/choose-copy.ts';
import { filesToStore } from '../stored-copies/copy-files.ts';
import { isUsable, listCopies, type OffsiteCopies } from '../stored-copies/list-copies.ts';
import { hasOlderFiles } from '../stored-copies/listed-files.ts';
import { findInterrupted } from './prepared-upload.ts';
import { forgetInterrupted, pushCopy } from './push-copy.ts';
import { ownUploadTimeMs, uploadTimeMs } from './upload-time.ts';

const MINUTE_MS = 60_000;
/** Until there is a verified snapshot, and until a restore has ended. */
const NOT_READY_MS = 10_000;
/** While the newest copy has all data of this host, and while this host only reads. */
const UNCHANGED_MS = 5 * MINUTE_MS;
const FIRST_RETRY_MS = 10_000;
const FIRST_READ_ONLY_MS = 2000;

interface CopySchedule {
  readonly everyMs: number;
  /** See `UploadTurn`. */
  readonly place: number;
  /** A restore needs the disk and the network. */
  readonly isRestoring: () => boolean;
  /** Cancels an upload when a restore begins. The next one continues it. */
  readonly untilRestoring?: (
    work: (signal: AbortSignal) => Promise<number>,
    signal: AbortSignal,
  ) => Promise<number>;
  /** Which copies of the cluster to keep. The others are marked after each upload. */
  readonly keep: KeepPolicy;
}

/** What `lifeboat status` shows. */
export interface CopyState {
  /** When the newest trusted copy was stored, or when this host last saw that the copy has all of its data. */
  newestAt?: string;
  /** The time of the data in this copy. Unknown for an imported or copied file. */
  dataAt?: string | undefined;
  newest?: SnapshotManifest;
  /** What this host does now, and since when there was no progress. */
  running?: TransferProgress & { readonly at: string };
  /** Why the last attempt failed. `since`: the first failure after the last success. */
  waiting?: { readonly problem: string; readonly since: string; readonly nextAttemptAt: string };
}

interface Run extends TransferOptions {
  readonly state: CopyState;
}

/**
 * Uploads the newest verified snapshot of this host whenever the newest copy of the cluster is too old.
 * After an error, tries again later, and continues the upload.
 *
 * @param state - Updated during and after each attempt.
 */
export function keepCopyNew(context: Context, schedule: CopySchedule, state: CopyState): RepeatedJob {
  const { clock } = context;
  const isoTime = (ms: number): string => new Date(ms).toISOString();
  const onProgress = (progress: TransferProgress): void => {
    state.running = { ...progress, at: isoTime(clock.now()) };
  };
  const startedAtMs = clock.now();
  const step = async (signal: AbortSignal): Promise<number> => {
    const uploading = uploadIfDue(context, { ...schedule, startedAtMs }, { state, signal, onProgress });
    const waitMs = await uploading.finally(() => {
      delete state.running;
    });
    delete state.waiting;
    return waitMs;
  };
  const onFailure = ({ code, message }: AgentError, waitMs: number): void => {
    const since = state.waiting?.since ?? isoTime(clock.now());
    state.waiting = { problem: `${code}: ${message}`, since, nextAttemptAt: isoTime(clock.now() + waitMs) };
  };
  const retry = { firstMs: FIRST_RETRY_MS, longestMs: schedule.everyMs };
  return {
    what: 'update the off-site copies',
    everyMs: NOT_READY_MS,
    retry,
    givesWay: true,
    step: (signal) => schedule.untilRestoring?.(step, signal) ?? step(signal),
    onFailure,
  };
}

type Context = OffsiteContext & { readonly log: Log };
type Turn = CopySchedule & { readonly startedAtMs: number };

/** Returns how long to wait until the next look. */
async function uploadIfDue(context: Context, turn: Turn, run: Run): Promise<number> {
  const { catalog, findings, clock } = context;
  await catalog.heldBack.untilReleased(run.signal);
  const latest = (await catalog.heldBack.without(() => catalog.list())).find(canBeLatest);
  if (turn.isRestoring()) return NOT_READY_MS;
  // A host without a snapshot looks, too, so that its status says whether it may write.
  if (latest === undefined && knowsItMayWrite(context)) return NOT_READY_MS;
  run.onProgress({ phase: 'listing the copies' });
  const listed = await lookAtStore(context, run.signal);
  // Look again soon after the start, because the peers may not be connected yet.
  if (findings.current?.isReadOnly === true)
    return Math.min(UNCHANGED_MS, Math.max(FIRST_READ_ONLY_MS, clock.now() - turn.startedAtMs));
  if (latest === undefined) return NOT_READY_MS;
  const waitMs = await uploadUnlessNew(context, { ...turn, latest, listed }, run);
  // Also those of hosts that were lost.
  await context.store.removeUnfinishedUploads(COPIES_PREFIX, { signal: run.signal });
  return Math.min(waitMs, Math.max(UNCHANGED_MS, ownDueAtMs(context, { latest, listed }) - clock.now()));
}

function knowsItMayWrite({ findings: { current }, claim, cluster }: Context): boolean {
  const { id } = cluster();
  return (
    current !== undefined &&
    current.isReadOnly !== true &&
    (id === undefined || claim.file.clusterIds.includes(id))
  );
}

interface Look {
  /** The newest verified snapshot on this host. */
  readonly latest: SnapshotManifest;
  readonly listed: OffsiteCopies;
}

async function uploadUnlessNew(context: Context, turn: Turn & Look, run: Run): Promise<number> {
  const { clock, recipients } = context;
  const { latest, listed, everyMs } = turn;
  const { state } = run;
  const usable = listed.copies.filter(isUsable);
  const included = await filesToStore(context, latest.id);
  const fitting = usable.filter(
    (copy) =>
      isForRecipients(copy, recipients) &&
      protects(context, copy.manifest, latest) &&
      (included === undefined || copy.files !== undefined),
  );
  const newestCopy = fitting[0]?.manifest;
  if (newestCopy !== undefined) Object.assign(state, stateWith(newestCopy));
  await protectCopies(context, usable, latest, run.signal);
  const nowMs = clock.now();
  const again = nowMs >= ownDueAtMs(context, turn);
  const mayThrottle = context.openThrottle !== undefined;
  const dueAtMs = uploadTimeMs({ ...turn, nowMs, newestCopy, mayThrottle });
  if (!again && nowMs < dueAtMs) return dueAtMs - nowMs;
  const hasFiles = fitting.some(
    (copy) => hasAllDataOf(copy.manifest, latest) && !hasOlderFiles(copy, included),
  );
  if (!again && newestCopy !== undefined && hasAllDataOf(newestCopy, latest) && hasFiles) {
    state.newestAt = new Date(nowMs).toISOString();
    state.dataAt = dataTimeOf(latest);
    await forgetInterrupted(context);
    return Math.min(UNCHANGED_MS, everyMs);
  }
  const id = await chooseSnapshot(context, latest, again ? undefined : newestCopy);
  return await upload(context, { ...turn, id, again }, run);
}

/** Prefers an interrupted upload. Otherwise a large one over a bad connection would never end. */
async function chooseSnapshot(
  context: Context,
  latest: SnapshotManifest,
  newestCopy: SnapshotManifest | undefined,
): Promise<string> {
  const interrupted = await findInterrupted(context);
  if (interrupted === undefined) return latest.id;
  return newestCopy !== undefined && hasAllDataOf(newestCopy, interrupted) ? latest.id : interrupted.id;
}

/** Whether the copy has the present data of this host's cluster, or earlier data of it. */
function protects({ lineage }: Context, copy: SnapshotManifest, latest: SnapshotManifest): boolean {
  const isOwn = copy.clusterId === latest.clusterId || ['own', 'unknown'].includes(lineage(copy));
  return isOwn && !hasLostData(copy, latest) && (lineage(copy) !== 'ended' || lineage(latest) === 'ended');
}

/** Returns when this host must upload in any case: see `ownUploadTimeMs`. */
function ownDueAtMs({ claim, cluster, identity, clock }: Context, { latest, listed }: Look): number {
  // The rules would keep each copy of an imported file. A superseded member has no data of the cluster.
  if (latest.trigger === 'import' || cluster().isSuperseded) return Infinity;
  const { uploadedAt, createdAt } = claim.file;
  const ownTimes = listed.copies.flatMap(({ manifest: { stored } }) =>
    stored.by === identity.self ? stored.at : [],
  );
  // A host with the shared secret can sign under any name. So the store counts only until the first upload.
  const lastAt = uploadedAt ?? [createdAt, ownTimes.sort().at(-1) ?? createdAt].sort()[0];
  return ownUploadTimeMs(Date.parse(lastAt ?? createdAt), clock.now());
}

async function upload(
  context: Context,
  { id, again, listed, everyMs, keep }: Turn & Look & { readonly id: string; readonly again: boolean },
  run: Run,
): Promise<number> {
  const { clock, log } = context;
  const { state, signal } = run;
  const { manifest, isNew } = await pushCopy(context, id, { ...run, listed, again });
  if (!isNew) await forgetInterrupted(context);
  const stored = (await listCopies(context, signal, manifest.id)).copies;
  if (stored.some(isUsable)) Object.assign(state, stateWith(manifest));
  delete state.waiting;
  run.onProgress({ phase: 'marking expired copies' });
  log.info({ id: manifest.id, revision: manifest.revision, isNew }, 'a copy is stored off-site');
  const copies = [...stored, ...listed.copies.filter((copy) => copy.manifest.id !== manifest.id)];
  // After a practice restore, the later copies of production look like data that the restore discarded.
  if (context.findings.current?.otherCluster === undefined)
    await markExpired(context, { keep, listed: { ...listed, copies } }, signal);
  return Math.max(isNew ? 0 : UNCHANGED_MS, Date.parse(manifest.stored.at) + everyMs - clock.now());
}

/** Returns what the status shows if this is the newest copy. */
export function stateWith(copy: CopyManifest): Pick<CopyState, 'newestAt' | 'dataAt' | 'newest'> {
  return { newestAt: copy.stored.at, dataAt: dataTimeOf(copy), newest: copy };
}

function dataTimeOf(manifest: SnapshotManifest): string | undefined {
  return undatedKind(manifest) === undefined ? manifest.takenAt : undefined;
}
