import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { BackupContext } from '../../backup/take/backup-context.ts';
import { copyUnchanged } from '../../backup/take/copy-database.ts';
import { databaseIn, type MemberPaths } from '../../etcd/data-directory/paths.ts';
import { WAL_BYTES } from '../../etcd/wal/records/segments.ts';
import type { ReplayedLog } from '../../formats/recovery/host-facts.ts';
import { openScratch, scratchRoot } from '../../host/temporary-etcd/scratch.ts';

interface Source extends Pick<BackupContext, 'verifier' | 'applyLog' | 'catalog' | 'threadProgram'> {
  readonly files: MemberPaths;
}

/** A larger database takes seconds to copy and to load. While a cluster is down, a small range of the loss is better. */
const MAX_DATABASE_BYTES = 256 * 1024 ** 2;

/**
 * Returns the revision at the end of a member's log. Only etcd knows whether a deletion or a transaction changes a key, so
 * a temporary etcd applies the log to a copy of the database. Leaves nothing behind.
 *
 * @returns No `end` if the database is too large.
 * @throws {AgentError} The errors of `copyUnchanged` and `ApplyLog`.
 */
export async function findLogEnd(
  { files, verifier, applyLog, catalog, threadProgram }: Source,
  signal: AbortSignal,
): Promise<ReplayedLog> {
  signal.throwIfAborted();
  const memberDatabase = databaseIn(files.member);
  const { size } = await stat(memberDatabase);
  if (size > MAX_DATABASE_BYTES) return {};
  const root = scratchRoot(catalog.directory);
  await using scratch = await openScratch(root, size + WAL_BYTES);
  const database = join(scratch.path, 'db');
  const copying = { signal, onBytes: () => undefined, fullSpeedIn: threadProgram };
  await copyUnchanged({ from: memberDatabase, to: database }, copying);
  const { consistentIndex: afterIndex = 0 } = await verifier.readFacts(database, signal);
  const log = { directory: files.wal, afterIndex };
  const toApply = { database, memberDatabase, log, scratchRoot: root, etcdVersion: undefined };
  const { logEnd, revision } = await applyLog(toApply, signal);
  return { end: { ...logEnd, revision } };
}
