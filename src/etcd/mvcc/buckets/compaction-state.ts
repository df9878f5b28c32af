import { readValue, type Bucket } from '../../bbolt/bucket.ts';
import { damagedKeyspace, shownBytes } from './damaged-keyspace.ts';
import { parseRevisionKey } from './revision-key.ts';

/** The compacted revisions. -1 before the first compaction, as in HashKV. */
export interface CompactionState {
  /** etcd rejects reads of revisions before this one as compacted. */
  readonly compactRevision: number;
  /**
   * The last finished compaction. Up to this revision, the file contains no superseded changes. It
   * is smaller than `compactRevision` during a compaction. etcd continues an interrupted compaction
   * at its next start.
   */
  readonly finishedRevision: number;
}

/**
 * Reads the compaction state from the bucket `meta` (etcd: server/storage/mvcc/store.go).
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`; `FILE_UNREADABLE`.
 */
export function readCompactionState(meta: Bucket): CompactionState {
  const finishedRevision = readRevision(meta, 'finishedCompactRev');
  return {
    finishedRevision,
    compactRevision: Math.max(finishedRevision, readRevision(meta, 'scheduledCompactRev')),
  };
}

function readRevision(meta: Bucket, name: string): number {
  const value = readValue(meta, name);
  return value === undefined ? -1 : requireRevision(value, name);
}

/** Parses a revision. @throws {AgentError} `SNAPSHOT_DAMAGED` */
export function requireRevision(bytes: Buffer, what: string): number {
  const main = parseRevisionKey(bytes)?.main;
  if (main !== undefined) return main;
  throw damagedKeyspace(`${what} is ${shownBytes(bytes)}, which is not a revision`);
}
