import { rm } from 'node:fs/promises';
import { messageOf } from '../../base/errors/agent-error.ts';
import { copyFileDurably } from '../../base/files/copy-file.ts';
import type { MemberStatus } from '../../etcd/client/grpc-calls/maintenance.ts';
import { databaseOf } from '../../etcd/data-directory/paths.ts';
import type { Membership } from '../../etcd/mvcc/buckets/membership.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { scratchRoot } from '../../host/temporary-etcd/scratch.ts';
import type { AddLog } from '../catalog/import-export/import-file.ts';
import type { BackupContext, OnBackupProgress } from './backup-context.ts';
import { readWalBeside, type WalBeside } from './wal-beside.ts';

interface LogContext extends Pick<BackupContext, 'verifier' | 'applyLog' | 'log'> {
  readonly catalog: Pick<BackupContext['catalog'], 'directory'>;
  readonly settings: Pick<BackupContext['settings'], 'dataDir'>;
}

interface CopyToComplete {
  /** The copy of the member's database. */
  readonly path: string;
  readonly wal: WalBeside;
  /** Missing if the member is stopped or does not respond. */
  readonly status: MemberStatus | undefined;
  /** Copies the database again. */
  readonly copyAgain: () => Promise<unknown>;
  readonly onProgress: OnBackupProgress;
  /** False if the configuration does not name the directory of the log. */
  readonly isConfigured?: boolean;
}

type CompletedCopy = Pick<SnapshotManifest, 'logEnd' | 'note'>;

/**
 * Adds the entries to a copied database that only the log of the member contains. Acknowledged writes can be among them: a
 * member applies a write after it has stored it in its log. Does nothing for a member with a leader, which can still replace
 * the end of its log.
 *
 * @returns A note if the entries could not be added. The copy is then as before.
 * @throws {AgentError} `CANCELLED`, and the errors of `copyAgain`.
 */
export async function addLogEntries(
  context: LogContext,
  copy: CopyToComplete,
  signal: AbortSignal,
): Promise<CompletedCopy> {
  const { path, wal, status } = copy;
  if (wal.facts === undefined || status?.leaderId !== undefined) return {};
  const { lastIndex, lastTerm } = wal.facts;
  const { facts, membership } = await context.verifier.readFactsAndMembers(path, signal);
  const { consistentIndex: afterIndex = 0, revision: committedRevision } = facts;
  if (lastIndex < afterIndex) return {};
  const mismatch = findMismatch(membership, copy);
  if (mismatch !== undefined) return { note: mismatch };
  if (lastIndex === afterIndex) return { logEnd: { term: lastTerm, index: lastIndex, committedRevision } };
  try {
    const { logEnd } = await applyEntries(context, copy, afterIndex, signal);
    return { logEnd: { ...logEnd, committedRevision } };
  } catch (error) {
    signal.throwIfAborted();
    context.log.warn({ err: error }, 'cannot add the entries of the log to the copied database');
    await rm(path, { force: true });
    await copy.copyAgain();
    const problem = messageOf(error).slice(0, 2048);
    return { note: `The last ${lastIndex - afterIndex} entries of the log are missing: ${problem}.` };
  }
}

/** Does for the copy of a data directory what `addLogEntries` does for a stopped member. */
export function copiedLogAdder(context: Omit<LogContext, 'settings'>): AddLog {
  return async ({ dataDir, database: path, onProgress }, signal) => {
    const wal = await readWalBeside({ dataDir }, signal);
    if (wal.problem !== undefined) return `${wal.problem.message}.`;
    const copyAgain = (): Promise<unknown> => copyFileDurably(databaseOf(dataDir), path, { signal });
    const copy = { path, wal, status: undefined, copyAgain, onProgress, isConfigured: false };
    const { logEnd, note } = await addLogEntries({ ...context, settings: { dataDir } }, copy, signal);
    if (logEnd !== undefined) return undefined;
    return note ?? 'It ends before the database does.';
  };
}

async function applyEntries(
  { applyLog, catalog, settings }: LogContext,
  { path, wal, status, onProgress }: CopyToComplete,
  afterIndex: number,
  signal: AbortSignal,
): ReturnType<BackupContext['applyLog']> {
  onProgress({ phase: 'applying the log', bytes: 0 });
  const toApply = {
    database: path,
    memberDatabase: databaseOf(settings.dataDir),
    etcdVersion: status?.version,
    log: { directory: wal.directory, afterIndex },
    scratchRoot: scratchRoot(catalog.directory),
  };
  return await applyLog(toApply, signal);
}

/** Returns a note if the log is from another cluster. Its entries would change the wrong keys. */
function findMismatch(
  { members }: Membership,
  { wal, isConfigured = true }: CopyToComplete,
): string | undefined {
  const { memberId } = wal.identity ?? {};
  if (members.length === 0 || members.some(({ id }) => id === memberId)) return undefined;
  const found = `The log in ${wal.directory} is from member ${memberId ?? 'unknown'}, which the database does not list.`;
  return isConfigured ? `${found} Check etcd.walDir in the configuration.` : found;
}
