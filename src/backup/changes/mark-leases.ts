import type { PageFile } from '../../etcd/bbolt/page-file.ts';
import { readLiveFile } from '../../etcd/bbolt/read-live-file.ts';
import { idToHex } from '../../etcd/client/wire-numbers.ts';
import { etcdBucket } from '../../etcd/mvcc/etcd-bucket.ts';
import { keyspacePages, type KeyspaceEntry } from '../../etcd/mvcc/keyspace-entries.ts';
import type { KeyChange } from '../../formats/changes.ts';
import { leasesOfLiveFile } from './find-revived-keys.ts';

/** How far a search goes back from the last deletion. An older key counts as one without a lease. */
const MAX_PAGES = 65_536;

/**
 * Changes the kind of the deletions whose key had a lease. Only the value before a deletion tells
 * that. etcd may be writing to the database.
 */
export function markLeases(path: string, changes: readonly KeyChange[]): void {
  const deletions = changes.filter(([, kind]) => kind === 'delete');
  if (deletions.length === 0) return;
  const leases = readLiveFile(path, (file) => leasesBefore(file, deletions));
  if (leases.size === 0) return;
  const living = leasesOfLiveFile(path);
  // The end of a lease is a write that changes only keys of that lease.
  const isMixed = (change: KeyChange, previous: KeyChange | undefined): boolean =>
    previous?.[0] === change[0] && leases.get(previous) !== leases.get(change);
  const mixed = new Set(
    changes.filter((change, at) => isMixed(change, changes[at - 1])).map(([revision]) => revision),
  );
  for (const [change, lease] of leases)
    change[1] = living.has(lease) || mixed.has(change[0]) ? 'release' : 'expire';
}

function leasesBefore(file: PageFile, deletions: readonly KeyChange[]): Map<KeyChange, string> {
  const waiting = new Map<string, KeyChange[]>(deletions.map(([, , key]) => [key, []]));
  for (const deletion of deletions) waiting.get(deletion[2])?.push(deletion);
  const leases = new Map<KeyChange, string>();
  let left = deletions.length;
  for (const { modRevision, bytes, head } of changesBefore(file, deletions.at(-1))) {
    const ofKey = waiting.get(bytes.toString('latin1', head.keyStart, head.keyEnd)) ?? [];
    const deletion = ofKey.at(-1);
    if (deletion === undefined || deletion[0] <= modRevision) continue;
    ofKey.pop();
    if (head.lease !== 0n) leases.set(deletion, idToHex(head.lease));
    if ((left -= 1) === 0) break;
  }
  return leases;
}

function* changesBefore(file: PageFile, last: KeyChange | undefined): Generator<KeyspaceEntry> {
  let pageCount = 0;
  for (const page of keyspacePages(etcdBucket(file, 'key'), {
    lastRevision: last?.[0] ?? 0,
    isBackwards: true,
  })) {
    // etcd replaces only the newest pages, and others during a compaction.
    if (pageCount === 0) file.requireUnchanged();
    yield* page;
    if ((pageCount += 1) >= MAX_PAGES) return;
  }
}
