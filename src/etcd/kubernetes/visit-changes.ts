import { yieldToEventLoop } from '../../base/tasks/yield-to-event-loop.ts';
import type { PageFile } from '../bbolt/page-file.ts';
import { etcdBucket } from '../mvcc/buckets/etcd-bucket.ts';
import { keyspacePages, type KeyspaceEntry } from '../mvcc/changes/keyspace-entries.ts';

const PAGES_AT_A_TIME = 256;

export interface Visit {
  /** `key` is Latin-1 text. */
  readonly onChange: (key: string, change: KeyspaceEntry) => void;
  readonly isNewestFirst?: boolean;
  /** Asked after each page. */
  readonly isDone?: (pageCount: number) => boolean;
}

/**
 * Reads all changes in a database, by default the oldest first.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`, `SNAPSHOT_NOT_A_DATABASE`, `FILE_UNREADABLE`. An abort
 *   throws the signal's reason.
 */
export async function visitChanges(file: PageFile, visit: Visit, signal: AbortSignal): Promise<void> {
  let pageCount = 0;
  const history = { lastRevision: Number.MAX_SAFE_INTEGER - 1, isBackwards: visit.isNewestFirst === true };
  for (const changes of keyspacePages(etcdBucket(file, 'key'), history)) {
    for (const change of changes) {
      visit.onChange(change.bytes.toString('latin1', change.head.keyStart, change.head.keyEnd), change);
    }
    pageCount += 1;
    if (visit.isDone?.(pageCount) === true) return;
    if (pageCount % PAGES_AT_A_TIME === 0) await yieldToEventLoop(signal);
  }
}

export function valueOfChange({ bytes, head }: KeyspaceEntry): Buffer {
  return bytes.subarray(head.valueStart, head.valueEnd);
}
