import { changeIn } from '../../base/disks/directory-access.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { type HookCommand, type HookOutcome, runHook } from '../../base/processes/run-hook.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import type { IncludeProblem } from '../../formats/snapshot/included-files.ts';
import { disputeOf } from '../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { BackupContext, OnBackupProgress, OnDurable, SnapshotRequest } from './backup-context.ts';
import { copySnapshot } from './copy-snapshot.ts';
import { isUnchanged, type SavedUpTo } from './is-unchanged.ts';
import { finishCopies } from './publish-snapshot.ts';
import { saveSnapshot } from './save-snapshot.ts';

export interface BackupOptions extends BackupContext {
  readonly postSnapshot?: HookCommand;
}

export interface TakenResult {
  readonly manifest: SnapshotManifest;
  /** IDs that retention removed afterwards. */
  readonly removed: readonly string[];
  /** Absent if the snapshot has no included files. */
  readonly included?: { readonly count: number; readonly problems: readonly IncludeProblem[] };
  /** Absent if no post-snapshot command is configured. */
  readonly postSnapshot?: HookOutcome;
}

export interface SkippedResult {
  readonly skipped: 'unchanged';
  readonly revision: number;
}

type Trigger = 'schedule' | 'manual' | 'restore';

/** Takes snapshots of the local member, one at a time. */
export interface Backup {
  /** Whether one of the functions below runs, including its post-snapshot command. */
  readonly isRunning: boolean;

  /**
   * Saves the present state of the running member. With `skipUnchanged`, does nothing if
   * `isUnchanged` says so.
   *
   * @param options - `onDurable`: see `SnapshotRequest`. `givesWay`: nobody asked for this snapshot,
   *   so another one cancels it and is not refused.
   * @throws {AgentError} `SNAPSHOT_RUNNING`; `ETCD_…` if the member does not respond;
   *   `DIRECTORY_UNRESPONSIVE`; the errors of `saveSnapshot`.
   */
  save(
    options: {
      readonly trigger: Trigger;
      readonly skipUnchanged?: boolean;
      readonly onDurable?: OnDurable;
      readonly givesWay?: boolean;
    },
    signal: AbortSignal,
    onProgress?: OnBackupProgress,
  ): Promise<TakenResult | SkippedResult>;

  /**
   * Like `save`, but also works if the member hangs or is stopped: then copies `member/snap/db`.
   *
   * @throws {AgentError} `SNAPSHOT_RUNNING`, `DIRECTORY_UNRESPONSIVE`, and the errors of
   *   `copyMember`.
   */
  copy(
    options: { readonly trigger: Trigger },
    signal: AbortSignal,
    onProgress?: OnBackupProgress,
  ): Promise<TakenResult>;

  /** Finishes the snapshots that a restart interrupted after `onDurable`. See `finishCopies`. */
  finish(signal: AbortSignal, onProgress?: OnBackupProgress): Promise<readonly TakenResult[]>;
}

/**
 * After each snapshot, applies retention and runs the post-snapshot command. A failure of that
 * command is returned, not thrown. Snapshots that a restore takes (`trigger: 'restore'`) skip both
 * steps.
 */
export function createBackup(options: BackupOptions): Backup {
  const { oneAtATime, isRunning } = singleFlight();
  const hooks = new OneAtATime();
  let saved: SavedUpTo | undefined;
  return {
    get isRunning() {
      return isRunning();
    },
    save: ({ trigger, skipUnchanged = false, onDurable, givesWay }, given, onProgress = ignore) =>
      oneAtATime({ signal: given, givesWay }, async (release, signal) => {
        onProgress({ phase: 'connecting', bytes: 0 });
        const status = await options.etcd.status(signal);
        if (skipUnchanged && (await isUnchanged(options, { status, saved }, signal))) {
          options.judge?.compareSoon();
          return { skipped: 'unchanged', revision: status.revision };
        }
        const durable = onDurable === undefined ? {} : { onDurable };
        const manifest = await store(options, { trigger, signal, onProgress, ...durable }, (request) =>
          saveSnapshot(options, status, request),
        );
        saved = { id: manifest.id, raftAppliedIndex: status.raftAppliedIndex };
        return await applyRetentionAndHook(options, manifest, { signal: given, release, hooks });
      }),
    copy: ({ trigger }, signal, onProgress = ignore) =>
      oneAtATime({ signal }, async (release) => {
        const manifest = await store(options, { trigger, signal, onProgress }, (request) =>
          copyMember(options, request),
        );
        return await applyRetentionAndHook(options, manifest, { signal, release, hooks });
      }),
    finish: async (signal, onProgress = ignore) => {
      // Usually there are none, and then a new snapshot need not wait.
      if ((await options.catalog.keptDrafts()).length === 0) return [];
      return await oneAtATime({ signal }, async (release) => {
        const taken: TakenResult[] = [];
        const finished = await store(options, { signal, onProgress }, (request) =>
          finishCopies(options, request),
        );
        for (const manifest of finished)
          taken.push(await applyRetentionAndHook(options, manifest, { signal, release, hooks }));
        return taken;
      });
    },
  };
}

/**
 * Runs `take`. If the snapshot directory hangs, fails and reports no more progress.
 *
 * @throws {AgentError} `DIRECTORY_UNRESPONSIVE`, and the errors of `take`.
 */
async function store<T, R extends Pick<SnapshotRequest, 'signal' | 'onProgress'>>(
  { catalog, settings }: BackupContext,
  request: R,
  take: (request: R) => Promise<T>,
): Promise<T> {
  const { signal, onProgress } = request;
  return await changeIn(
    catalog.directory,
    (watched, reportAlive) => {
      const report: OnBackupProgress = (progress) => {
        reportAlive();
        if (!watched.aborted) onProgress(progress);
      };
      return take({ ...request, signal: watched, onProgress: report });
    },
    { signal, pauseMs: settings.stallMs },
  );
}

interface Flight {
  readonly signal: AbortSignal;
  /** See `Backup.save`. */
  readonly givesWay?: boolean | undefined;
}

/** Runs one function at a time. The next one can begin when it calls `release` or ends. */
function singleFlight(): {
  readonly oneAtATime: <T>(
    flight: Flight,
    take: (release: () => void, signal: AbortSignal) => Promise<T>,
  ) => Promise<T>;
  /** Whether a function has not ended, also after it called `release`. */
  readonly isRunning: () => boolean;
} {
  let running: { readonly released: Promise<void>; readonly cancel?: AbortController } | undefined;
  let unfinished = 0;
  return {
    isRunning: () => unfinished > 0,
    oneAtATime: async ({ signal, givesWay = false }, take) => {
      const before = running;
      if (before !== undefined && (givesWay || before.cancel === undefined))
        throw new AgentError('SNAPSHOT_RUNNING', 'another snapshot is being taken on this host');
      let resolve = ignore;
      const released = new Promise<void>((done) => {
        resolve = done;
      });
      const cancel = new AbortController();
      const own = { released, ...(givesWay ? { cancel } : {}) };
      running = own;
      unfinished += 1;
      const release = (): void => {
        if (running === own) running = undefined;
        resolve();
      };
      try {
        before?.cancel?.abort(new AgentError('CANCELLED', 'another snapshot was asked for'));
        await before?.released;
        return await take(release, givesWay ? AbortSignal.any([signal, cancel.signal]) : signal);
      } finally {
        release();
        unfinished -= 1;
      }
    },
  };
}

async function applyRetentionAndHook(
  options: BackupOptions,
  manifest: SnapshotManifest,
  {
    signal,
    release,
    hooks,
  }: { readonly signal: AbortSignal; readonly release: () => void; readonly hooks: OneAtATime },
): Promise<TakenResult> {
  if (manifest.trigger === 'restore') return { manifest, removed: [] };
  const { catalog, postSnapshot } = options;
  const removed = await catalog.removeExpired({ justTaken: manifest.id });
  // The snapshot is stored, so a file that cannot be read now does not fail it.
  const stored = await catalog.includedFiles(manifest.id).catch(() => undefined);
  const included = stored && { included: { count: stored.files.length, problems: stored.problems } };
  if (postSnapshot === undefined) return { manifest, removed, ...included };
  using _lock = catalog.use(manifest.id);
  // An upload can take hours. A restore or an operator may need a snapshot meanwhile.
  release();
  return await hooks.run(async () => {
    await catalog.heldBack.untilReleased(signal);
    // The snapshot is stored, so a manifest that cannot be read now does not fail it.
    const judged = await catalog.get(manifest.id).catch(() => manifest);
    const environment = environmentOf(judged, catalog.pathOf(manifest.id));
    const outcome = await runHook(postSnapshot, environment, 'POST_SNAPSHOT_FAILED', signal);
    return { manifest: judged, removed, ...included, postSnapshot: outcome };
  });
}

function ignore(): void {
  // The caller does not need progress.
}

function environmentOf(manifest: SnapshotManifest, path: string): Record<string, string> {
  const dispute = disputeOf(manifest);
  return {
    LIFEBOAT_SNAPSHOT_ID: manifest.id,
    LIFEBOAT_SNAPSHOT_PATH: path,
    LIFEBOAT_SNAPSHOT_SHA256: manifest.sha256,
    LIFEBOAT_SNAPSHOT_REVISION: String(manifest.revision),
    LIFEBOAT_SNAPSHOT_SIZE_BYTES: String(manifest.sizeBytes),
    LIFEBOAT_SNAPSHOT_KIND: manifest.kind,
    ...(dispute === undefined ? {} : { LIFEBOAT_SNAPSHOT_DISPUTED: dispute }),
  };
}

/** A member that sends nothing for this time is copied without its help. */
const MAX_STALL_MS = 15_000;

/** Errors of a member that hangs, dies, or cannot check a login because it has no quorum. */
const MEMBER_ERRORS = new Set<ErrorCode>([
  'ETCD_UNREACHABLE',
  'ETCD_TIMEOUT',
  'ETCD_AUTH_FAILED',
  'ETCD_REFUSED',
  'ETCD_LEARNER',
  'SNAPSHOT_STALLED',
  'SNAPSHOT_TRUNCATED',
]);

/**
 * Takes a snapshot of the local member in any condition. Saves a verified snapshot if the member
 * responds and has a leader. Otherwise copies its database file, and adds its log.
 *
 * @throws {AgentError} The errors of `saveSnapshot` that do not come from the member, and the errors
 *   of `copySnapshot`.
 */
async function copyMember(context: BackupContext, request: SnapshotRequest): Promise<SnapshotManifest> {
  if (!(await context.isMemberRunning())) return await copySnapshot(context, request);
  const { settings, etcd, log } = context;
  const impatient = { ...settings, stallMs: Math.min(settings.stallMs, MAX_STALL_MS) };
  try {
    request.onProgress({ phase: 'connecting', bytes: 0 });
    const status = await etcd.status(request.signal);
    // Its log can contain acknowledged writes that are not in the database yet.
    if (status.leaderId === undefined) return await copySnapshot(context, request);
    return await saveSnapshot({ ...context, settings: impatient }, status, request);
  } catch (error) {
    if (!(error instanceof AgentError) || !MEMBER_ERRORS.has(error.code)) throw error;
    log.warn({ code: error.code, error: error.message }, 'copying the database without a snapshot stream');
    return await copySnapshot(context, request, error.code);
  }
}
