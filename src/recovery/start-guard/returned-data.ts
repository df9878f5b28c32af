import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { namesIn } from '../../base/files/directories.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import type { Clock } from '../../base/time/clock.ts';
import { findBucket, rootBucket } from '../../etcd/bbolt/bucket.ts';
import { readLiveFile } from '../../etcd/bbolt/read-live-file.ts';
import { databaseIn, snapDirIn, type MemberPaths } from '../../etcd/data-directory/paths.ts';
import { readPosition } from '../../etcd/mvcc/buckets/keyspace-facts.ts';
import { readWal } from '../../etcd/wal/read/read-wal.ts';
import { listSegments } from '../../etcd/wal/records/segments.ts';

/** Data that somebody puts back on a fenced host. etcd damages a copy if it starts on a part of it. */
export class ReturnedData {
  readonly #files: MemberPaths;
  readonly #clock: Clock;
  #seen: { readonly listing: string; readonly atMs: number; isComplete?: boolean } | undefined;

  constructor(files: MemberPaths, clock: Clock) {
    this.#files = files;
    this.#clock = clock;
  }

  /** Whether the data is complete, and the calls of the last `quietMs` have found the same files. */
  async isSettled(quietMs: number, signal: AbortSignal): Promise<boolean> {
    const [listing, nowMs] = [await listFiles(this.#files), this.#clock.now()];
    if (this.#seen?.listing !== listing) this.#seen = { listing, atMs: nowMs };
    const seen = this.#seen;
    if (Math.abs(nowMs - seen.atMs) < quietMs) return false;
    seen.isComplete ??= await isComplete(this.#files, signal);
    return seen.isComplete;
  }
}

/** A copy can keep the mtime. The ctime also changes with the owner. */
async function listFiles({ member, wal }: MemberPaths): Promise<string> {
  const lines: string[] = [];
  for (const directory of [snapDirIn(member), wal]) {
    for (const name of await namesIn(directory)) {
      const found = await ifPresent(stat(join(directory, name)));
      lines.push([name, found?.ino, found?.size, found?.ctimeMs].join());
    }
  }
  return lines.join('\n');
}

/** Whether the log reaches from its last raft snapshot to the last entry that the database has. */
async function isComplete({ member, wal }: MemberPaths, signal: AbortSignal): Promise<boolean> {
  try {
    const appliedIndex = readLiveFile(databaseIn(member), (file) => {
      const meta = findBucket(rootBucket(file), 'meta');
      return meta && readPosition(meta).consistentIndex;
    });
    const [oldest] = await listSegments(wal);
    const { snapshotIndex, lastIndex } = await readWal(wal, signal);
    return (oldest?.firstIndex ?? 0) <= snapshotIndex && (appliedIndex ?? 0) <= lastIndex;
  } catch {
    signal.throwIfAborted();
    return false;
  }
}
