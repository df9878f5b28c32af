import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import { copyFileDurably } from '../../base/files/copy-file.ts';
import { changedText } from '../../base/text/hash-mismatch.ts';
import { formatCount, formatDuration } from '../../base/text/units.ts';
import { isPointSnapshot } from '../../formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { replayEntries } from '../../host/temporary-etcd/replay-entries.ts';
import type { Replayed, ReplayOptions } from '../../host/temporary-etcd/replay-types.ts';
import { openScratch, scratchRoot } from '../../host/temporary-etcd/scratch.ts';
import { logStartOf } from '../catalog/ranking/base-index.ts';
import type { OnPointProgress, PointContext } from './point-context.ts';

export interface LogReplay extends Omit<ReplayOptions, 'onState'> {
  /** Where the entries are expected to end, if the target does not tell. For the time left. */
  readonly lastIndex?: number | undefined;
  /** A verified snapshot in the catalog of this host. */
  readonly base: SnapshotManifest;
  readonly onProgress?: OnPointProgress | undefined;
}

/** The result of a replay. Disposing removes its file, unless the caller has moved it. */
export interface ReplayedDatabase extends Replayed, AsyncDisposable {
  /** A file on the file system of the catalog, with the members of the base and no trailer. */
  readonly database: string;
}

/**
 * Applies entries of the log to a copy of a snapshot, in a temporary etcd.
 *
 * @throws {AgentError} `POINT_UNAVAILABLE` if etcd cannot run, or if the target is before the base or
 *   after the entries; `REPLAY_MISMATCH`; `SNAPSHOT_HASH_MISMATCH`; `NO_SPACE`; the errors of `runs`.
 *   No file and no process is left then.
 */
export async function replayLog(
  context: PointContext,
  { base, lastIndex, onProgress = () => undefined, ...options }: LogReplay,
  signal: AbortSignal,
): Promise<ReplayedDatabase> {
  const { catalog } = context;
  if (isPointSnapshot(base) && base.consistentIndex === undefined)
    throw new AgentError('POINT_UNAVAILABLE', `snapshot ${base.id} was cut back, so no log continues it`);
  using _lock = catalog.use(base.id);
  await catalog.requireSpace(base.sizeBytes);
  const root = scratchRoot(catalog.directory);
  const scratch = await openScratch(root, 0);
  try {
    const database = join(scratch.path, 'db');
    await copyBase(context, { base, to: database, onProgress }, signal);
    const replayed = await replayEntries(
      context,
      {
        ...options,
        database,
        afterIndex: base.history?.index,
        membersFrom: catalog.pathOf(base.id),
        scratchRoot: root,
        etcdVersion: await context.runningVersion(signal),
        requireSpace: (bytes) => catalog.requireSpace(bytes),
        onState: replayProgress(context, { base, target: options.target, lastIndex, onProgress }),
      },
      signal,
    );
    return { ...replayed, database, [Symbol.asyncDispose]: () => scratch[Symbol.asyncDispose]() };
  } catch (error) {
    await scratch[Symbol.asyncDispose]();
    // `TEST_RESTORE_UNAVAILABLE` gets another code, because its hint is about test restores.
    if (!(error instanceof AgentError) || error.code !== 'TEST_RESTORE_UNAVAILABLE') throw error;
    throw new AgentError('POINT_UNAVAILABLE', `cannot replay the log: ${error.message}`, { cause: error });
  }
}

interface BaseToCopy {
  readonly base: SnapshotManifest;
  readonly to: string;
  readonly onProgress: OnPointProgress;
}

/**
 * Copies a stored snapshot and compares its SHA-256. The result gets a new hash, which must not hide
 * damage from the time in the catalog.
 *
 * @throws {AgentError} `SNAPSHOT_HASH_MISMATCH`, and the errors of `copyFileDurably`.
 */
export async function copyBase(
  { catalog, threadProgram, isForRestore }: Pick<PointContext, 'catalog' | 'threadProgram' | 'isForRestore'>,
  { base, to, onProgress }: BaseToCopy,
  signal: AbortSignal,
): Promise<void> {
  const onBytes = (bytes: number): void => {
    onProgress({ phase: `copying ${base.id}`, bytes, totalBytes: base.sizeBytes });
  };
  const copying = {
    signal,
    hash: true,
    onBytes,
    fullSpeedIn: isForRestore === true ? threadProgram : undefined,
  };
  const { sha256 } = await copyFileDurably(catalog.pathOf(base.id), to, copying);
  if (sha256 === base.sha256) return;
  await rm(to);
  const problem = changedText('the file', sha256 ?? '', base.sha256);
  throw await catalog.markFailed(base.id, new AgentError('SNAPSHOT_HASH_MISMATCH', problem));
}

/** A pipe gets a line for each report. */
const REPORT_EVERY_MS = 2000;

function replayProgress(
  { clock }: PointContext,
  { base, target, lastIndex, onProgress }: Pick<LogReplay, 'base' | 'target' | 'lastIndex' | 'onProgress'>,
): (state: Replayed) => void {
  const [startedMs, { afterIndex }] = [clock.now(), logStartOf(base)];
  const end = target === 'end' ? { index: lastIndex ?? NaN } : target;
  let reportedMs = -Infinity;
  return ({ index, revision }) => {
    if (clock.now() - reportedMs < REPORT_EVERY_MS) return;
    reportedMs = clock.now();
    const [done, total, unit] =
      'index' in end
        ? [index - afterIndex, end.index - afterIndex, 'entries']
        : [revision - base.revision, end.revision - base.revision, 'revisions'];
    const leftMs = ((reportedMs - startedMs) * (total - done)) / done;
    const left = leftMs > 0 && Number.isFinite(leftMs) ? `, ${formatDuration(leftMs)} left` : '';
    const ofTotal = total >= done ? ` of ${formatCount(total)}` : '';
    onProgress?.({ phase: `replaying the log: ${formatCount(done)}${ofTotal} ${unit}${left}` });
  };
}
