import { yieldToEventLoop } from '../../../base/tasks/yield-to-event-loop.ts';
import type { PageFile } from '../../bbolt/page-file.ts';
import { etcdBucket } from '../buckets/etcd-bucket.ts';
import { readKeyspaceFacts } from '../buckets/keyspace-facts.ts';
import { rangeTest, type KeyRange } from './key-range.ts';
import { keyspacePages } from './keyspace-entries.ts';

const PAGES_AT_A_TIME = 256;
const MAX_DELETIONS = 32;
/** Few enough for one transaction. */
const MAX_SAMPLE_KEYS = 32;
/** So many writes after its last key end a deletion, which limits the memory. */
const MAX_WRITTEN_KEYS = 50_000;

/**
 * Keys that were deleted together, in one revision or in many. In the revision before the first one, each
 * of them has the value that it had when it was deleted.
 */
export interface Deletion {
  readonly firstRevision: number;
  lastRevision: number;
  keyCount: number;
  /** The first keys. */
  readonly sampleKeys: Buffer[];
}

/**
 * Returns the largest deletions of keys in the ranges, and the last one, oldest first. Leaves out those
 * whose values a compaction has removed.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`, `SNAPSHOT_NOT_A_DATABASE`, `FILE_UNREADABLE`. An abort throws the signal's reason.
 */
export async function findDeletions(
  file: PageFile,
  ranges: readonly KeyRange[],
  signal: AbortSignal,
): Promise<Deletion[]> {
  const { revision: lastRevision, compactRevision } = readKeyspaceFacts(file);
  const isWanted = rangeTest(ranges);
  const groups = new DeletionGroups();
  let pageCount = 0;
  for (const changes of keyspacePages(etcdBucket(file, 'key'), { lastRevision })) {
    for (const { bytes, head, modRevision, isTombstone } of changes) {
      const key = bytes.toString('latin1', head.keyStart, head.keyEnd);
      if (modRevision <= compactRevision || !isWanted(key)) continue;
      if (isTombstone) groups.addDeleted(key, modRevision);
      else groups.addWritten(key);
    }
    if ((pageCount += 1) % PAGES_AT_A_TIME === 0) await yieldToEventLoop(signal);
  }
  return groups.deletions;
}

class DeletionGroups {
  readonly deletions: Deletion[] = [];
  #open: Deletion | undefined;
  /** The keys that were written since `#open` began. */
  readonly #written = new Set<string>();
  /** What `#open` was before the present revision. The keys of one revision stay together. */
  #earlier = { lastRevision: 0, keyCount: 0 };

  addWritten(key: string): void {
    if (this.#open !== undefined) this.#written.add(key);
    if (this.#written.size > MAX_WRITTEN_KEYS) this.#open = undefined;
  }

  addDeleted(key: string, revision: number): void {
    let open = this.#open;
    if (open !== undefined && open.lastRevision !== revision) this.#earlier = { ...open };
    if (open === undefined || this.#written.has(key)) open = this.#begin(revision);
    open.lastRevision = revision;
    open.keyCount += 1;
    if (open.sampleKeys.length < MAX_SAMPLE_KEYS) open.sampleKeys.push(Buffer.from(key, 'latin1'));
  }

  #begin(revision: number): Deletion {
    const next: Deletion = { firstRevision: revision, lastRevision: revision, keyCount: 0, sampleKeys: [] };
    const before = this.#open;
    if (before?.lastRevision === revision) {
      const { lastRevision, keyCount } = this.#earlier;
      next.keyCount = before.keyCount - keyCount;
      next.sampleKeys.push(...before.sampleKeys.splice(keyCount));
      Object.assign(before, { lastRevision, keyCount });
    }
    if (this.deletions.length >= MAX_DELETIONS) {
      const fewest = Math.min(...this.deletions.map(({ keyCount }) => keyCount));
      this.deletions.splice(
        this.deletions.findIndex(({ keyCount }) => keyCount === fewest),
        1,
      );
    }
    this.deletions.push(next);
    this.#written.clear();
    return (this.#open = next);
  }
}
