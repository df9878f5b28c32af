import { rm } from 'node:fs/promises';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { MemberStatus } from '../../etcd/client/grpc-calls/maintenance.ts';
import { databaseOf } from '../../etcd/data-directory/paths.ts';
import type { SnapshotManifest, SnapshotTrigger } from '../../formats/snapshot/snapshot-manifest.ts';
import { TRAILER_BYTES } from '../catalog/verify/trailer-hash.ts';
import type { BackupContext, OnBackupProgress, SnapshotRequest } from './backup-context.ts';
import { copyPinned } from './pinned-copy.ts';
import { keepDraft, orDiscard, publishSnapshot, type WrittenFile } from './publish-snapshot.ts';
import { chooseSaveMethod } from './save-method.ts';
import { saveStream } from './save-stream.ts';
import { yieldToDefragmentation } from './yield-to-defragmentation.ts';

/** The database may grow before the stream starts. */
const GROWTH = 1.05;
/** For the manifest and directories. */
const MARGIN_BYTES = 16 << 20;

/** Errors after which the member can still stream its data. */
const COPY_ERRORS = new Set<string>([
  'COPY_TORN',
  'FILE_UNREADABLE',
  'PATH_FORBIDDEN',
  'SNAPSHOT_DAMAGED',
  'SNAPSHOT_NOT_A_DATABASE',
]);

/**
 * Saves the present state of the running member in the catalog, and verifies it. Copies the database
 * file if possible, because that costs etcd almost nothing. Otherwise saves a snapshot stream.
 *
 * @param status - The current status of the member.
 * @throws {AgentError} `NO_SPACE` before any data is read, and the errors of `copyPinned`,
 *   `saveStream`, `yieldToDefragmentation` and `publishSnapshot`. The file is removed then.
 */
export async function saveSnapshot(
  context: BackupContext,
  status: MemberStatus,
  request: SnapshotRequest,
): Promise<SnapshotManifest> {
  const { dataDir } = context.settings;
  const chosen = await chooseSaveMethod({ ...context, ...status, dataDir });
  if (chosen.method === 'stream') return await save(context, status, request, streamed(chosen.reason));
  try {
    return await save(context, status, request, copied);
  } catch (error) {
    if (!(error instanceof AgentError) || !COPY_ERRORS.has(error.code)) throw error;
    const { code, message } = error;
    context.log.warn({ code, error: message }, 'cannot copy the database file; streaming the snapshot');
    return await save(context, status, request, streamed(`the copy failed: ${message}`));
  }
}

/** Writes and syncs the data of the member to a new file. */
type WriteFile = (
  context: BackupContext,
  path: string,
  options: {
    readonly signal: AbortSignal;
    readonly report: OnBackupProgress;
    /** Somebody waits for the file only, not for its verification. */
    readonly isUrgent: boolean;
  },
) => Promise<WrittenFile>;

const copied: WriteFile = async (context, path, { signal, report, isUrgent }) => {
  const { etcd, settings, clock, threadProgram } = context;
  const files = { from: databaseOf(settings.dataDir), to: path, isReadNext: isUrgent };
  const onBytes = (bytes: number): void => {
    report({ phase: 'copying', bytes });
  };
  const options = { threadProgram, stallMs: settings.stallMs, clock, signal, onBytes };
  const { reflinked, ...file } = await copyPinned(etcd.snapshot(signal), files, options);
  return { ...file, origin: { kind: 'copied', method: 'pinned-copy', reflinked } };
};

function streamed(reason: string): WriteFile {
  return async ({ etcd, settings, clock }, path, { signal, report }) => {
    const onBytes = (bytes: number): void => {
      report({ phase: 'streaming', bytes });
    };
    const options = { stallMs: settings.stallMs, clock, signal, onBytes };
    const hashed = await saveStream(etcd.snapshot(signal), path, options);
    const origin = { kind: 'streamed', method: 'stream', note: `Streamed, because ${reason}.` } as const;
    return { origin, hashed, bodyBytes: hashed.sizeBytes - TRAILER_BYTES };
  };
}

async function save(
  context: BackupContext,
  status: MemberStatus,
  request: SnapshotRequest,
  write: WriteFile,
): Promise<SnapshotManifest> {
  const { catalog, clock } = context;
  const { trigger, signal, onProgress, onDurable } = request;
  const startedMs = clock.now();
  const totalBytes = status.dbSizeBytes;
  await makeRoom(context, totalBytes, trigger);
  const draft = await catalog.createDraft();
  const report: OnBackupProgress = (progress) => {
    onProgress({ ...progress, totalBytes });
  };
  const onWaiting = (): void => {
    onProgress({ phase: 'waiting for a defragmentation', bytes: 0 });
  };
  const written = await orDiscard(draft, () =>
    yieldToDefragmentation(context, { signal, onWaiting }, async (yielding) => {
      await rm(draft.path, { force: true });
      return await write(context, draft.path, {
        signal: yielding,
        report,
        isUrgent: onDurable !== undefined,
      });
    }),
  );
  const taken = { ...written, draft, status, trigger, startedMs };
  if (onDurable !== undefined) {
    await orDiscard(draft, () => keepDraft(taken));
    onDurable({ sizeBytes: written.bodyBytes, method: written.origin.method });
  }
  return await publishSnapshot(context, taken, request);
}

/**
 * Checks the space for a snapshot. Removes old snapshots first if the space is short, but none during
 * a restore.
 *
 * @throws {AgentError} `NO_SPACE`
 */
export async function makeRoom(
  { catalog, log }: BackupContext,
  dbSizeBytes: number,
  trigger: SnapshotTrigger,
): Promise<void> {
  const neededBytes = Math.ceil(dbSizeBytes * GROWTH) + MARGIN_BYTES;
  const removed = await catalog.requireSpace(neededBytes, { makeRoom: trigger !== 'restore' });
  if (removed.length > 0)
    log.warn({ removed, neededBytes }, 'removed old snapshots to make room for a new one');
}
