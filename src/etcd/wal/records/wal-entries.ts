import { namesIn } from '../../../base/files/directories.ts';

/** The file name of a WAL segment: its sequence number and the raft index of its first entry. */
export const SEGMENT_NAME = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;

/**
 * Reports whether a name in a WAL directory belongs to etcd. Everything else stays where it is when
 * the log moves.
 *
 * etcd writes segments (`*.wal`), preallocated segments (`0.tmp`, `1.tmp`), and `*.wal.broken`
 * after a repair. Every `*.wal` counts, because etcd takes a directory with any such file for an
 * existing log.
 *
 * @see etcd: server/storage/wal/util.go (Exist), file_pipeline.go, repair.go
 */
export function isWalEntry(name: string): boolean {
  return /\.wal(\.broken)?$|^\d+\.tmp$/.test(name);
}

/** Reports whether a directory contains files of a WAL. A missing directory contains none. */
export async function hasWalEntries(directory: string): Promise<boolean> {
  return (await namesIn(directory)).some(isWalEntry);
}

/**
 * Reports whether etcd finds a log in a directory. Without one, etcd starts as a new member.
 *
 * @see etcd: server/storage/wal/util.go (Exist)
 */
export async function hasLog(directory: string): Promise<boolean> {
  return (await namesIn(directory)).some((name) => name.endsWith('.wal'));
}
