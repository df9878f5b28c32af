import type { ChangedKeys, KeyGroup } from '../../../formats/recovery/lost-keys.ts';
import type { PageFile } from '../../bbolt/page-file.ts';
import { readCompactionState } from '../buckets/compaction-state.ts';
import { etcdBucket } from '../buckets/etcd-bucket.ts';
import { KeyTable, type KeyBytes } from './key-table.ts';
import { keyText } from './key-text.ts';
import { keyspacePages, type KeyspaceEntry } from './keyspace-entries.ts';

export interface ChangesToCount {
  readonly afterRevision: number;
  /** Keys of later writes that are not in the file yet. */
  readonly laterKeys: readonly Uint8Array[];
}

/** Prefixes end at most at the second slash, not counting one at the beginning. */
const PREFIX_DEPTH = 2;
const MAX_GROUPS = 4;
/** Limits of the work and the memory. Above them, the result is a minimum. */
const MAX_KEYS = 1_000_000;
const MAX_PREFIXES = 10_000;
const MAX_READ_BYTES = 1 << 30;
const MAX_TEXT_BYTES = 256;

/**
 * Counts the keys that were written or deleted after a revision. Reads backwards from the newest change, and so only
 * the end of the bucket. etcd may be writing to the file.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`, `SNAPSHOT_NOT_A_DATABASE`, `FILE_UNREADABLE`.
 */
export function countChangedKeys(file: PageFile, { afterRevision, laterKeys }: ChangesToCount): ChangedKeys {
  // A compaction removes deleted keys completely.
  const { compactRevision } = readCompactionState(etcdBucket(file, 'meta'));
  const counter = new KeyCounter();
  for (const bytes of laterKeys) counter.add({ bytes, start: 0, end: bytes.length });
  const isComplete = addChanges(file, afterRevision, counter);
  return {
    keys: counter.size,
    isAtLeast: !isComplete || compactRevision > afterRevision,
    groups: counter.largestGroups(),
  };
}

/** Returns false if a limit was reached. */
function addChanges(file: PageFile, afterRevision: number, counter: KeyCounter): boolean {
  const newestFirst = { lastRevision: Number.MAX_SAFE_INTEGER - 1, isBackwards: true };
  let readBytes = 0;
  let isFirstPage = true;
  for (const changes of keyspacePages(etcdBucket(file, 'key'), newestFirst)) {
    // etcd replaces only the newest pages, and others during a compaction. Then the order of the keys is wrong.
    if (isFirstPage) file.requireUnchanged();
    isFirstPage = false;
    for (const change of changes) {
      if (change.modRevision <= afterRevision) return true;
      if (counter.size >= MAX_KEYS || readBytes >= MAX_READ_BYTES) return false;
      counter.add(keyOf(change));
      readBytes += change.head.valueEnd - change.head.valueStart;
    }
  }
  return true;
}

function keyOf({ bytes, head }: KeyspaceEntry): KeyBytes {
  return { bytes, start: head.keyStart, end: head.keyEnd };
}

/** Counts different keys by prefix. */
class KeyCounter {
  readonly #seen = new KeyTable();
  readonly #groups = new Map<string, { keys: number; readonly example: string }>();

  get size(): number {
    return this.#seen.size;
  }

  add(key: KeyBytes): void {
    if (this.#seen.get(key) >= 0) return;
    this.#seen.set(key, 0);
    const text = Buffer.from(key.bytes.subarray(key.start, Math.min(key.end, key.start + MAX_TEXT_BYTES)));
    const name = text.toString('latin1');
    const prefix = name.slice(0, prefixLength(name));
    const group = this.#groups.get(prefix);
    if (group !== undefined) group.keys += 1;
    else if (this.#groups.size < MAX_PREFIXES) this.#groups.set(prefix, { keys: 1, example: name });
  }

  largestGroups(): KeyGroup[] {
    return [...this.#groups]
      .sort(([a, one], [b, other]) => other.keys - one.keys || (a < b ? -1 : 1))
      .slice(0, MAX_GROUPS)
      .map(([prefix, { keys, example }]) => ({ prefix: textOf(prefix), keys, example: textOf(example) }));
  }
}

function prefixLength(key: string): number {
  let end = 0;
  for (let depth = 0; depth < PREFIX_DEPTH; depth += 1) {
    const slash = key.indexOf('/', Math.max(end, 1));
    if (slash < 0) break;
    end = slash + 1;
  }
  return end;
}

function textOf(latin1: string): string {
  return keyText(Buffer.from(latin1, 'latin1'));
}
