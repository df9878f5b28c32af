import { dirname } from 'node:path';
import { changeBuckets, type Pair } from '../bbolt/change-buckets.ts';
import { entries } from '../bbolt/cursor.ts';
import { openPageFile, type PageFile } from '../bbolt/page-file.ts';
import { writeChanges } from '../bbolt/write-changes.ts';
import { etcdBucket } from '../mvcc/buckets/etcd-bucket.ts';
import { revisionKeyOf } from '../mvcc/buckets/revision-key.ts';
import { leaseEntry, readLeases } from '../mvcc/buckets/stored-leases.ts';
import { liveKeys } from '../mvcc/live-keys/live-keys.ts';

/** The database no longer has the time to live of an ended lease. A client that still runs can renew it in this time. */
export const ENDED_LEASE_SECONDS = 60;

export interface DatabaseToCut {
  /** No other process uses it. */
  readonly path: string;
  readonly revision: number;
}

/**
 * Removes all changes of keys after a revision. A lease that has ended since then comes back, because its
 * keys would never expire without it. The database then matches no entry of a log, so it loses its index.
 *
 * Blocks. Use it only in worker threads.
 *
 * @returns The number of leases that came back.
 * @throws {AgentError} The errors of `liveKeys` and of the file system.
 */
export async function cutDatabase({ path, revision }: DatabaseToCut): Promise<number> {
  using file = openPageFile(path);
  const leases = readLeases(file);
  const storedCount = leases.size;
  await addEndedLeases(file, revision, leases);
  const meta = [...entries(etcdBucket(file, 'meta'))].filter(
    ({ key }) => key.toString() !== 'consistent_index',
  );
  const changes = changeBuckets(file, {
    key: { action: 'cut', from: revisionKeyOf(revision + 1, 0) },
    meta: { action: 'replace', entries: meta },
    ...(leases.size === storedCount ? {} : { lease: { action: 'replace', entries: [...leases.values()] } }),
  });
  writeChanges(path, changes);
  return leases.size - storedCount;
}

async function addEndedLeases(file: PageFile, revision: number, leases: Map<string, Pair>): Promise<void> {
  const options = { revision, scratchDirectory: dirname(file.path) };
  // An abort ends the thread.
  for await (const { lease } of liveKeys(file, options, new AbortController().signal)) {
    if (lease === 0n) continue;
    const id = BigInt.asUintN(64, lease).toString(16).padStart(16, '0');
    if (!leases.has(id)) leases.set(id, leaseEntry(id, ENDED_LEASE_SECONDS));
  }
}
