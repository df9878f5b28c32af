import type { RunJob } from '../../base/threads/serve-thread-job.ts';
import type { PageFile } from '../../etcd/bbolt/page-file.ts';
import { readLiveFile } from '../../etcd/bbolt/read-live-file.ts';
import { idToHex } from '../../etcd/client/grpc-calls/wire-numbers.ts';
import { readObject } from '../../etcd/kubernetes/stored-object.ts';
import { valueOfChange } from '../../etcd/kubernetes/visit-changes.ts';
import { readCompactionState } from '../../etcd/mvcc/buckets/compaction-state.ts';
import { etcdBucket } from '../../etcd/mvcc/buckets/etcd-bucket.ts';
import {
  keyspacePages,
  type ChangePlace,
  type KeyspaceEntry,
} from '../../etcd/mvcc/changes/keyspace-entries.ts';
import type { KeyChange } from '../../formats/log/changes.ts';
import { leasesOfLiveFile } from './find-revived-keys.ts';

export interface ChangesToRead {
  readonly path: string;
  readonly from: ChangePlace;
  /** The last revision to read. The file must have it. */
  readonly lastRevision: number;
  /** Only keys with one of these prefixes are reported. They are Latin-1 text. */
  readonly prefixes: readonly string[];
  readonly maxKeyBytes: number;
  /** A batch of changed keys ends when it takes about this much memory. */
  readonly batchBytes: number;
}

export interface ChangeBatch {
  readonly changes: KeyChange[];
  /** The position in the database at which the next batch of changes begins. */
  next: ChangePlace;
}

/** etcd has compacted the database, so it lacks some changes up to this revision. */
export interface Compacted {
  readonly compactRevision: number;
}

/** The memory that one changed key needs in addition to its name. */
const CHANGE_BYTES = 120;
const SKIPPED_BYTES = 8;
const PROTOBUF_MARK = 'k8s\0';

export const CHANGE_JOBS = { 'read-changes': readChanges } as const satisfies Record<string, RunJob>;

/**
 * Reads the next changes of keys from a database. etcd may be writing to it. Blocks the thread.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`, `SNAPSHOT_NOT_A_DATABASE`, `FILE_UNREADABLE`.
 */
function readChanges(wanted: ChangesToRead): ChangeBatch | Compacted {
  const { path, from } = wanted;
  const batch = readLiveFile(path, (file) => {
    const found: ChangeBatch = { changes: [], next: from };
    try {
      fillBatch(file, wanted, found);
    } catch (error) {
      // If etcd reused a page during the read, the batch ends there. Its changes so far are right.
      if (found.next === from || file.isUnchanged()) throw error;
    }
    return found;
  });
  try {
    markLeases(path, batch.changes);
  } catch {
    // A compaction has changed the older pages. The deletions are still right, only less exact.
  }
  // The compacted revision is read last, because a compaction can begin during the read.
  const { compactRevision } = readLiveFile(path, (file) => {
    const state = readCompactionState(etcdBucket(file, 'meta'));
    file.requireUnchanged();
    return state;
  });
  return compactRevision >= from.modRevision ? { compactRevision } : batch;
}

function fillBatch(file: PageFile, wanted: ChangesToRead, batch: ChangeBatch): void {
  const { from, lastRevision, prefixes, maxKeyBytes, batchBytes } = wanted;
  let sizeBytes = 0;
  for (const change of changesFrom(file, from)) {
    const { modRevision, sub, bytes, head } = change;
    // etcd numbers its changes without a gap. A gap shows that it reused a page during the read.
    if (!follows(change, batch.next)) file.requireUnchanged();
    batch.next = { modRevision, sub };
    if (modRevision > lastRevision || sizeBytes >= batchBytes) return;
    const key = bytes.toString('latin1', head.keyStart, Math.min(head.keyEnd, head.keyStart + maxKeyBytes));
    batch.next = { modRevision, sub: sub + 1 };
    // A change that is left out counts a little, so that a batch ends and progress shows.
    sizeBytes += SKIPPED_BYTES;
    if (!prefixes.some((prefix) => key.startsWith(prefix))) continue;
    batch.changes.push([modRevision, change.isTombstone ? 'delete' : kindOfPut(valueOfChange(change)), key]);
    sizeBytes += CHANGE_BYTES + key.length;
  }
  file.requireUnchanged();
  batch.next = { modRevision: lastRevision + 1, sub: 0 };
}

function* changesFrom(file: PageFile, from: ChangePlace): Generator<KeyspaceEntry> {
  const history = { from, lastRevision: Number.MAX_SAFE_INTEGER - 1 };
  for (const changes of keyspacePages(etcdBucket(file, 'key'), history)) {
    for (const change of changes) {
      if ((change.modRevision - from.modRevision || change.sub - from.sub) >= 0) yield change;
    }
  }
}

function follows({ modRevision, sub }: ChangePlace, next: ChangePlace): boolean {
  if (modRevision === next.modRevision) return sub === next.sub;
  return modRevision === next.modRevision + 1 && sub === 0 && next.sub > 0;
}

export function kindOfPut(value: Buffer): KeyChange[1] {
  // JSON is parsed only if it has `deletionTimestamp`, because parsing all would take much longer.
  const canBeDoomed =
    value.toString('latin1', 0, PROTOBUF_MARK.length) === PROTOBUF_MARK ||
    value.includes('deletionTimestamp');
  return canBeDoomed && readObject(value)?.isInDeletion === true ? 'doom' : 'put';
}

/** How far a search goes back from the last deletion. An older key counts as one without a lease. */
const MAX_PAGES = 65_536;

/**
 * Changes the kind of the deletions whose key had a lease. Only the value before a deletion tells
 * that. etcd may be writing to the database.
 */
function markLeases(path: string, changes: readonly KeyChange[]): void {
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
