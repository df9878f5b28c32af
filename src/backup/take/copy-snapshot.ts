import { stat } from 'node:fs/promises';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { pathExists } from '../../base/files/directories.ts';
import type { MemberStatus } from '../../etcd/client/grpc-calls/maintenance.ts';
import { databaseIn, databaseOf, memberPathsOf, type MemberPaths } from '../../etcd/data-directory/paths.ts';
import { isWiped, wipedText } from '../../etcd/data-directory/wiped.ts';
import type { WalFacts } from '../../etcd/wal/read/read-wal.ts';
import type { LogIdentity } from '../../etcd/wal/records/record-data.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { requireSound } from '../catalog/verify/check-structure.ts';
import { addLogEntries } from './add-log-entries.ts';
import type { BackupContext, SnapshotRequest } from './backup-context.ts';
import { composeManifest } from './compose-manifest.ts';
import type { CopiedDatabase } from './copied-database.ts';
import { copyDatabase } from './copy-database.ts';
import { publishJudged } from './publish-snapshot.ts';
import { makeRoom } from './save-snapshot.ts';
import { verifyTaken } from './verify-taken.ts';
import { readWalBeside, type WalBeside } from './wal-beside.ts';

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

interface CopyBesideWal {
  /** Raft index of the newest entry in the copied database. */
  readonly consistentIndex: number | undefined;
  /** From the status of the member, if it responded. */
  readonly status: LogIdentity | undefined;
  /** No process had the files open. */
  readonly isOffline: boolean;
}

/** Facts from the WAL about the copied database, as manifest fields. */
type WalDescription = Pick<SnapshotManifest, 'clusterId' | 'memberId' | 'walEntriesNewer' | 'note'>;

/**
 * Returns the identity of the member, if its status is unknown, and the number of WAL entries that
 * the copy does not contain. If the WAL belongs to another member or database, returns only a note.
 */
function describeWal(wal: WalBeside, copy: CopyBesideWal): WalDescription {
  const { identity, facts, problem } = wal;
  const mismatch = mismatchOf(wal, copy);
  if (mismatch !== undefined) return { note: mismatch };
  const member = copy.status === undefined ? identity : undefined;
  if (facts !== undefined) return { ...member, ...missingEntries(facts, copy) };
  return { ...member, ...noteOf(problem && `Cannot read the WAL: ${problem.message}.`) };
}

function missingEntries(
  { lastIndex, snapshotIndex, torn }: WalFacts,
  { consistentIndex, isOffline }: CopyBesideWal,
): Pick<WalDescription, 'walEntriesNewer' | 'note'> {
  // Without a consistent index, the database contains nothing newer than the raft snapshot in the
  // WAL.
  return {
    walEntriesNewer: lastIndex - (consistentIndex ?? snapshotIndex),
    ...noteOf(isOffline && torn !== undefined ? describeTornEnd(torn) : undefined),
  };
}

/** Returns a note if the WAL does not belong to the copied database. */
function mismatchOf(
  { directory, identity, facts }: WalBeside,
  { status, consistentIndex }: CopyBesideWal,
): string | undefined {
  if (identity !== undefined && status !== undefined && !isSame(identity, status)) {
    return `The WAL in ${directory} belongs to ${nameOf(identity)}, but this is ${nameOf(status)}. Check etcd.walDir in the configuration.`;
  }
  if (facts === undefined || consistentIndex === undefined || facts.lastIndex >= consistentIndex)
    return undefined;
  return `The WAL in ${directory} ends at entry ${facts.lastIndex}, but the database contains entry ${consistentIndex}. Check etcd.walDir in the configuration.`;
}

function isSame(one: LogIdentity, other: LogIdentity): boolean {
  return one.memberId === other.memberId && one.clusterId === other.clusterId;
}

function nameOf({ memberId, clusterId }: LogIdentity): string {
  return `member ${memberId} of cluster ${clusterId}`;
}

function describeTornEnd({ segment, offset }: NonNullable<WalFacts['torn']>): string {
  return `The last record of the WAL is incomplete, at byte ${offset} of ${segment}. etcd drops it at its next start.`;
}

function noteOf(note: string | undefined): Pick<SnapshotManifest, 'note'> {
  return note === undefined ? {} : { note };
}
