import { hash } from 'node:crypto';
import type { OnBytes } from '../../../base/encodings/hash-file.ts';
import { limitGarbage } from '../../../base/tasks/limit-garbage.ts';
import { yieldToEventLoop } from '../../../base/tasks/yield-to-event-loop.ts';
import type { PageFile } from '../../bbolt/page-file.ts';
import { etcdBucket } from '../buckets/etcd-bucket.ts';
import { requestedRevision } from '../buckets/requested-revision.ts';
import { rangeTest, type KeyRange } from '../changes/key-range.ts';
import { keyspacePages, type KeyspaceEntry } from '../changes/keyspace-entries.ts';
import { liveKeyOf, type KeyState, type LiveKey } from './live-key.ts';
import { mergeRuns } from './merge-runs.ts';
import { SpilledRuns } from './spilled-runs.ts';

export interface LiveKeysOptions {
  /** Default: the newest revision. */
  readonly revision?: number;
  /** Default: all keys. */
  readonly ranges?: readonly KeyRange[];
  /** Narrows `ranges`. It gets each key as Latin-1 text. */
  readonly only?: (key: string) => boolean;
  /** Adds the hash of the value to each key. */
  readonly hashValues?: boolean;
  /** The directory for a temporary file with the keys that do not fit into memory. */
  readonly scratchDirectory: string;
  /** The memory limit for keys. Above it, they go to the temporary file. */
  readonly budgetBytes?: number;
  /** Reports progress before the first key: the approximate number of bytes that were read. */
  readonly onBytes?: OnBytes;
  /** Called when the file was read completely, before the first key. */
  readonly onRead?: () => void;
}

export const BUDGET_BYTES = 16 << 20;
/**
 * The work between two pauses takes a few milliseconds. A pause lets Node.js handle signals and
 * closed pipes.
 */
const PAGES_AT_A_TIME = 256;
const KEYS_AT_A_TIME = 1024;

/**
 * Returns the live keys of a database at a revision, in key order.
 *
 * Reads the whole file before the first key, because the file is in revision order. Memory use
 * stays near `budgetBytes`: more keys are sorted, written to a temporary file and merged at the
 * end.
 *
 * @throws {AgentError} `REVISION_COMPACTED`, `REVISION_FUTURE`, `SNAPSHOT_DAMAGED`,
 *   `SNAPSHOT_NOT_A_DATABASE`, `FILE_UNREADABLE`; `NO_SPACE` or `FILE_UNREADABLE` for the scratch
 *   directory. An abort throws the signal's reason. No files remain.
 */
export async function* liveKeys(
  file: PageFile,
  options: LiveKeysOptions,
  signal: AbortSignal,
): AsyncGenerator<LiveKey> {
  const lastRevision = requestedRevision(file, options.revision);
  using spilled = new SpilledRuns(options.scratchDirectory);
  const history = { file, lastRevision, onBytes: options.onBytes };
  const newest = await collect(history, new Collector(options, spilled), signal);
  options.onRead?.();
  let count = 0;
  for (const state of mergeRuns([...spilled.runs(), newest.sorted()])) {
    yield liveKeyOf(state);
    count += 1;
    if (count % KEYS_AT_A_TIME === 0) await pause(signal);
  }
}

async function pause(signal: AbortSignal): Promise<void> {
  limitGarbage();
  await yieldToEventLoop(signal);
}

interface History {
  readonly file: PageFile;
  readonly lastRevision: number;
  readonly onBytes: OnBytes | undefined;
}

/** Reads all changes up to a revision. @returns The keys that are still in memory at the end. */
async function collect(
  { file, lastRevision, onBytes }: History,
  collector: Collector,
  signal: AbortSignal,
): Promise<KeyRun> {
  let pageCount = 0;
  for (const changes of keyspacePages(etcdBucket(file, 'key'), { lastRevision })) {
    for (const change of changes) collector.add(change);
    collector.spillIfLarge();
    pageCount += 1;
    if (pageCount % PAGES_AT_A_TIME !== 0) continue;
    onBytes?.(pageCount * file.meta.pageSizeBytes);
    await pause(signal);
  }
  signal.throwIfAborted();
  return collector.run;
}

class Collector {
  run = new KeyRun();
  readonly #spilled: SpilledRuns;
  readonly #budgetBytes: number;
  readonly #hashValues: boolean;
  readonly #isWanted: (key: string) => boolean;

  constructor(options: LiveKeysOptions, spilled: SpilledRuns) {
    this.#spilled = spilled;
    this.#budgetBytes = options.budgetBytes ?? BUDGET_BYTES;
    this.#hashValues = options.hashValues ?? false;
    const isInRange = options.ranges === undefined ? () => true : rangeTest(options.ranges);
    const { only } = options;
    this.#isWanted = only === undefined ? isInRange : (key) => isInRange(key) && only(key);
  }

  add(change: KeyspaceEntry): void {
    const key = change.bytes.toString('latin1', change.head.keyStart, change.head.keyEnd);
    if (!this.#isWanted(key)) return;
    // Without earlier runs, a deleted key can simply be removed. Otherwise the merge needs its
    // tombstone.
    if (change.isTombstone && this.#spilled.isEmpty) this.run.forget(key);
    else this.run.set(stateAfter(key, change, this.#hashValues));
  }

  spillIfLarge(): void {
    if (this.run.sizeBytes <= this.#budgetBytes) return;
    this.#spilled.add(this.run.sorted());
    this.run = new KeyRun();
  }
}

function stateAfter(key: string, change: KeyspaceEntry, hashValues: boolean): KeyState {
  const { modRevision, sub, isTombstone, head, bytes } = change;
  const { createRevision, version, lease, valueStart, valueEnd } = head;
  return {
    key,
    isDeleted: isTombstone,
    modRevision,
    sub,
    createRevision,
    version,
    lease,
    valueSizeBytes: valueEnd - valueStart,
    valueHash: hashValues ? hash('sha256', bytes.subarray(valueStart, valueEnd), 'binary') : '',
  };
}

/** The memory that Node.js needs for one state besides its texts (measured). */
const STATE_BYTES = 170;

/** The newest state of each key so far, in memory. */
export class KeyRun {
  readonly #states = new Map<string, KeyState>();
  #sizeBytes = 0;

  /** The approximate memory use. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  set(state: KeyState): void {
    const { size } = this.#states;
    this.#states.set(state.key, state);
    if (this.#states.size > size) this.#sizeBytes += sizeOf(state);
  }

  forget(key: string): void {
    const state = this.#states.get(key);
    if (state === undefined) return;
    this.#states.delete(key);
    this.#sizeBytes -= sizeOf(state);
  }

  /** Returns the states in key order. */
  *sorted(): Generator<KeyState> {
    for (const key of [...this.#states.keys()].sort()) {
      const state = this.#states.get(key);
      if (state !== undefined) yield state;
    }
  }
}

function sizeOf({ key, valueHash }: KeyState): number {
  return STATE_BYTES + key.length + valueHash.length;
}
