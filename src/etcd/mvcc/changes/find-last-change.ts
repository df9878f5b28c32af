import { yieldToEventLoop } from '../../../base/tasks/yield-to-event-loop.ts';
import type { PageFile } from '../../bbolt/page-file.ts';
import { etcdBucket } from '../buckets/etcd-bucket.ts';
import { requestedRevision } from '../buckets/requested-revision.ts';
import { keyspacePages, type KeyspaceEntry } from './keyspace-entries.ts';

const PAGES_AT_A_TIME = 256;

/**
 * Returns the last change of a key up to a revision (default: the newest). This is a write, or a
 * tombstone for a deleted key. Returns `undefined` for an unknown key. Reads backwards from the
 * newest change, so an unknown key needs a complete read.
 *
 * @throws {AgentError} `REVISION_COMPACTED`, `REVISION_FUTURE`, `SNAPSHOT_DAMAGED`,
 *   `SNAPSHOT_NOT_A_DATABASE`, `FILE_UNREADABLE`. An abort throws the signal's reason.
 */
export async function findLastChange(
  file: PageFile,
  { key, revision }: { readonly key: Buffer; readonly revision?: number },
  signal: AbortSignal,
): Promise<KeyspaceEntry | undefined> {
  const lastRevision = requestedRevision(file, revision);
  let pageCount = 0;
  for (const changes of keyspacePages(etcdBucket(file, 'key'), { lastRevision, isBackwards: true })) {
    for (const change of changes) {
      if (hasKey(change, key)) return change;
    }
    pageCount += 1;
    if (pageCount % PAGES_AT_A_TIME === 0) await yieldToEventLoop(signal);
  }
  return undefined;
}

function hasKey({ head, bytes }: KeyspaceEntry, key: Buffer): boolean {
  const { keyStart, keyEnd } = head;
  return keyEnd - keyStart === key.length && key.compare(bytes, keyStart, keyEnd) === 0;
}
