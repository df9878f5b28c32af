import { lchown, mkdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { moveEntries, pathExists, removeIfEmpty } from '../../base/files/directories.ts';
import { hasWalEntries, isWalEntry } from '../../etcd/wal/wal-entries.ts';

/**
 * Returns the WAL directory for the start of etcd that joins the cluster.
 *
 * When etcd creates a log, it deletes everything else in its WAL directory, also a log that was set
 * aside there (etcd: server/storage/wal/wal.go, renameWAL). So it creates the log in a subdirectory,
 * and `adoptFirstWal` moves the log to its place.
 *
 * @param id - The ID of the join.
 */
export async function prepareFirstWal(walDir: string, id: string): Promise<string> {
  const first = firstWalOf(walDir, id);
  if (await hasWalEntries(walDir)) {
    // The join was interrupted while it moved the log.
    await adoptFirstWal(walDir, id);
    return walDir;
  }
  await mkdir(dirname(first), { recursive: true, mode: 0o700 });
  // An agent that runs as root starts etcd as the owner of the directory.
  const { uid, gid } = await stat(walDir);
  await lchown(dirname(first), uid, gid);
  return first;
}

/** Moves the log that etcd created for this join into the WAL directory. Can be repeated. */
export async function adoptFirstWal(walDir: string, id: string): Promise<void> {
  const first = firstWalOf(walDir, id);
  if (await pathExists(first)) await moveEntries(first, walDir, isWalEntry);
  await removeIfEmpty(first);
  await removeIfEmpty(dirname(first));
}

function firstWalOf(walDir: string, id: string): string {
  return join(walDir, `.lifeboat-${id}`, 'wal');
}
