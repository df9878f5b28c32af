import { stat } from 'node:fs/promises';
import { AgentError, messageOf } from '../../base/agent-error.ts';
import type { ErrorCode } from '../../base/error-codes.ts';
import { pathExists } from '../../base/files/directories.ts';
import type { MemberStatus } from '../../etcd/client/maintenance.ts';
import { databaseIn, databaseOf, memberPathsOf, type MemberPaths } from '../../etcd/data-directory/paths.ts';
import { isWiped, wipedText } from '../../etcd/data-directory/wiped.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { requireSound } from '../catalog/check-structure.ts';
import { addLogEntries } from './add-log-entries.ts';
import type { BackupContext, SnapshotRequest } from './backup-context.ts';
import { composeManifest } from './compose-manifest.ts';
import type { CopiedDatabase } from './copied-database.ts';
import { copyDatabase } from './copy-database.ts';
import { describeWal } from './describe-wal.ts';
import { publishJudged } from './publish-snapshot.ts';
import { makeRoom } from './save-snapshot.ts';
import { verifyTaken } from './verify-taken.ts';
import { readWalBeside } from './wal-beside.ts';

/**
 * Copies `member/snap/db` into the catalog without a snapshot stream. Nothing shows what etcd wrote
 * to the file, so only its structure is verified, and the grade is `raw`.
 *
 * @param streamError - Why the running member has no snapshot stream.
 * @throws {AgentError} `NO_SPACE` before copying, and the errors of `copyDatabase`, `verifyFile`
 *   and `requireSound`. The copy is removed then.
 */
export async function copySnapshot(
  context: BackupContext,
  { trigger, signal, onProgress }: SnapshotRequest,
  streamError?: ErrorCode,
): Promise<SnapshotManifest> {
  const { catalog, settings, clock, verifier } = context;
  const startedMs = clock.now();
  onProgress({ phase: 'connecting', bytes: 0 });
  const status = await statusIfAvailable(context, signal);
  await refuseWiped(memberPathsOf(settings));
  const totalBytes = await requireSize(databaseOf(settings.dataDir));
  await makeRoom(context, totalBytes, trigger);
  const draft = await catalog.createDraft();
  try {
    const onBytes = (bytes: number): void => {
      onProgress({ phase: 'copying', bytes, totalBytes });
    };
    const fullSpeedIn = trigger === 'restore' ? context.threadProgram : undefined;
    const copy = (): Promise<CopiedDatabase> =>
      copyDatabase(context, draft.path, { signal, streamError, fullSpeedIn, onBytes });
    const { note: copyNote, ...copied } = await copy();
    // Before the verification, which can take long while a running member continues to write.
    const wal = await readWalBeside(settings, signal);
    const toComplete = { path: draft.path, wal, status, copyAgain: copy, onProgress };
    const { note: logNote, logEnd } = await addLogEntries(context, toComplete, signal);
    // The log also has the writes that the file lacked.
    const missing = logEnd === undefined ? copyNote : undefined;
    const reading = { totalBytes, signal, onProgress };
    const { bytes, keyspace } = await verifyTaken(context, reading, (options) =>
      verifier.verifyFile(draft.path, options),
    );
    const sound = requireSound('the copy', keyspace);
    const hashed = { sha256: bytes.sha256, sizeBytes: bytes.sizeBytes };
    const { consistentIndex } = sound.facts;
    const isOffline = copied.method === 'offline-copy';
    const { note, walEntriesNewer, ...identity } = describeWal(wal, { consistentIndex, status, isOffline });
    onProgress({ phase: 'publishing', bytes: hashed.sizeBytes });
    const manifest = composeManifest(context, {
      file: {
        ...hashed,
        ...copied,
        kind: 'copied',
        hasTrailer: false,
        ...(walEntriesNewer === undefined ? {} : { walEntriesNewer }),
        ...(logEnd === undefined ? {} : { logEnd }),
        ...joinNotes(missing, logNote, note),
      },
      verification: { grade: 'raw', by: 'structure verified after the copy' },
      keyspace: sound,
      status,
      identity,
      trigger,
      startedMs,
    });
    return await publishJudged(context, draft, manifest);
  } catch (error) {
    await draft.discard();
    throw error;
  }
}

function joinNotes(...notes: readonly (string | undefined)[]): Pick<SnapshotManifest, 'note'> {
  const present = notes.filter((note) => note !== undefined);
  return present.length === 0 ? {} : { note: present.join(' ') };
}

/**
 * Returns `undefined` if the member is stopped or does not respond. The file can be copied anyway.
 */
async function statusIfAvailable(
  { etcd, log, isMemberRunning }: BackupContext,
  signal: AbortSignal,
): Promise<MemberStatus | undefined> {
  if (!(await isMemberRunning())) return undefined;
  try {
    return await etcd.status(signal);
  } catch (error) {
    if (!(error instanceof AgentError) || error.code === 'CANCELLED') throw error;
    log.warn({ code: error.code, error: error.message }, 'cannot read the status of the member');
    return undefined;
  }
}

async function refuseWiped(files: MemberPaths): Promise<void> {
  if (!(await isWiped(files))) return;
  const code = (await pathExists(databaseIn(files.member))) ? 'SNAPSHOT_NOT_A_DATABASE' : 'FILE_UNREADABLE';
  throw new AgentError(code, `${wipedText(files)}. \`lifeboat status --all\` shows which host has data`);
}

async function requireSize(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', `cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}
