import { rm } from 'node:fs/promises';
import { messageOf } from '../../base/agent-error.ts';
import type { MemberStatus } from '../../etcd/client/maintenance.ts';
import { databaseOf } from '../../etcd/data-directory/paths.ts';
import type { Membership } from '../../etcd/mvcc/membership.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { scratchRoot } from '../../host/temporary-etcd/scratch.ts';
import type { BackupContext, OnBackupProgress } from './backup-context.ts';
import type { WalBeside } from './wal-beside.ts';

interface CopyToComplete {
  /** The copy of the member's database. */
  readonly path: string;
  readonly wal: WalBeside;
  /** Missing if the member is stopped or does not respond. */
  readonly status: MemberStatus | undefined;
  /** Copies the database again. */
  readonly copyAgain: () => Promise<unknown>;
  readonly onProgress: OnBackupProgress;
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
  context: BackupContext,
  copy: CopyToComplete,
  signal: AbortSignal,
): Promise<CompletedCopy> {
  const { path, wal, status } = copy;
  if (wal.facts === undefined || status?.leaderId !== undefined) return {};
  const { lastIndex, lastTerm } = wal.facts;
  const { facts, membership } = await context.verifier.readFactsAndMembers(path, signal);
  const { consistentIndex: afterIndex = 0, revision: committedRevision } = facts;
  if (lastIndex < afterIndex) return {};
  const mismatch = findMismatch(membership, wal);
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

async function applyEntries(
  { applyLog, catalog, settings }: BackupContext,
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
function findMismatch({ members }: Membership, wal: CopyToComplete['wal']): string | undefined {
  const { memberId } = wal.identity ?? {};
  if (members.length === 0 || members.some(({ id }) => id === memberId)) return undefined;
  return `The log in ${wal.directory} is from member ${memberId ?? 'unknown'}, which the database does not list. Check etcd.walDir in the configuration.`;
}
