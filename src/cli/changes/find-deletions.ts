import { parseObjectKey, PATHS, type ObjectKey } from '../../etcd/kubernetes/object-key.ts';
import { KeyTable, type KeyBytes } from '../../etcd/mvcc/changes/key-table.ts';
import type { KeyChange } from '../../formats/log/changes.ts';

// Finds the largest deletions in a stream of changes. Pure. Keys are Latin-1 text.

/** A deletion of so many keys stands out. */
export const LARGE_KEYS = 10;

export const MAX_LARGEST = 20;
const MAX_OPEN = 64;
/** Limits the memory to 16 MiB. More keys end all runs. */
const MAX_WRITTEN_KEYS = 500_000;
/** A longer pause ends a run. Kubernetes waits for grace periods and finalizers. */
const PAUSE = { keysMs: 5000, objectsMs: 60_000, revisions: 100 } as const;
/** Kubernetes deletes these all the time, and creates them again. */
const SHORT_LIVED: readonly string[] = [PATHS.pods, PATHS.events, PATHS.endpoints, PATHS.endpointSlices];

/**
 * Keys that were deleted together, in one write or in a run of writes. In the revision before the first one,
 * each has the value that it had when its deletion began.
 */
export interface DeletionRun {
  readonly firstRevision: number;
  readonly atMs: number | undefined;
  lastRevision: number;
  lastMs: number | undefined;
  keyCount: number;
  /** What all keys begin with. */
  prefix: string;
  /** Set if all keys are objects in this namespace of Kubernetes. */
  readonly namespace: string | undefined;
  /** The namespace itself was deleted. That begins when it gets its deletion timestamp. */
  readonly isTermination: boolean;
}

interface OpenRun extends DeletionRun {
  /** Only deletions in the same area form a run. */
  readonly area: string;
}

/** The deleted and doomed keys of one write. */
interface Removal {
  readonly revision: number;
  readonly atMs: number | undefined;
  /** Without doomed keys. */
  keyCount: number;
  prefix: string;
  /** The last write to any of the keys. */
  writtenRevision: number;
  /** Set for a single key of Kubernetes. */
  object: ObjectKey | undefined;
  isDone: boolean;
}

export class DeletionFinder {
  readonly #etcdPrefix: string;
  #largest: DeletionRun[] = [];
  #open: OpenRun[] = [];
  #written = new KeyTable();
  #removal: Removal | undefined;

  constructor(etcdPrefix: string) {
    this.#etcdPrefix = etcdPrefix;
  }

  /** @param isCounted - False for a Namespace that the operator did not select. It still begins a run. */
  add([revision, kind, key]: KeyChange, atMs: number | undefined, isCounted = true): void {
    if (this.#removal?.revision !== revision) this.#endWrite();
    // `restore-keys` skips keys with a lease, because their owners create them.
    if (kind === 'expire' || kind === 'release') return;
    if (kind === 'put') {
      this.#addPut(key, revision);
      return;
    }
    const object = this.#removal === undefined ? parseObjectKey(key, this.#etcdPrefix) : undefined;
    const empty = { keyCount: 0, prefix: key, writtenRevision: -1 };
    const removal = (this.#removal ??= { revision, atMs, ...empty, object, isDone: false });
    removal.object = object;
    removal.isDone = kind === 'delete';
    removal.keyCount += Number(removal.isDone && isCounted);
    removal.prefix = commonPrefix(removal.prefix, key);
    removal.writtenRevision = Math.max(removal.writtenRevision, this.#written.get(bytesOf(key)));
  }

  /** Returns the largest deletions, the largest first. Of equal ones, the later one is first. */
  finish(): readonly DeletionRun[] {
    this.#endWrite();
    this.#close(() => true);
    return this.#largest;
  }

  #addPut(key: string, revision: number): void {
    if (this.#open.length === 0) return;
    this.#written.set(bytesOf(key), revision);
    // A key that is back, such as a lock, must not begin the run of later deletions.
    const isOver = this.#written.size > MAX_WRITTEN_KEYS;
    this.#close((run) => !run.isTermination && (isOver || (run.keyCount === 1 && run.prefix === key)));
  }

  #endWrite(): void {
    const removal = this.#removal;
    this.#removal = undefined;
    if (removal === undefined) return;
    this.#close((run) => hasPaused(run, removal));
    const run = this.#runFor(removal);
    if (run === undefined) return;
    run.prefix = commonPrefix(run.prefix, removal.prefix);
    run.keyCount += removal.keyCount;
    [run.lastRevision, run.lastMs] = [removal.revision, removal.atMs];
    if (removal.object?.path === PATHS.namespaces && removal.isDone) this.#close((each) => each === run);
  }

  #runFor(removal: Removal): OpenRun | undefined {
    const { revision, atMs, prefix, object, writtenRevision, isDone } = removal;
    const isNamespace = object?.path === PATHS.namespaces;
    const namespace = isNamespace ? object.name : object?.namespace;
    const termination = this.#open.find((run) => run.isTermination && run.namespace === namespace);
    if (termination !== undefined || SHORT_LIVED.some((path) => path === object?.path)) return termination;
    const area = namespace === undefined ? areaOf(removal) : `namespace ${namespace}`;
    const isTermination = isNamespace && !isDone;
    // A run cannot bring back a value that was written after it began.
    const [joined] = this.#open
      .filter((run) => !isTermination && run.area === area && run.firstRevision > writtenRevision)
      .sort((a, b) => b.keyCount - a.keyCount);
    if (joined !== undefined) return joined;
    this.#makeRoom();
    const place = { firstRevision: revision, atMs, lastRevision: revision, lastMs: atMs };
    const run = { ...place, keyCount: 0, prefix, namespace, isTermination, area };
    this.#open.push(run);
    return run;
  }

  #makeRoom(): void {
    const smallest = this.#open.length < MAX_OPEN ? undefined : this.#open.toSorted(keptLongest).at(-1);
    this.#close((run) => run === smallest);
  }

  #close(hasEnded: (run: OpenRun) => boolean): void {
    const ended = this.#open.filter(hasEnded);
    if (ended.length > 0) {
      this.#open = this.#open.filter((run) => !ended.includes(run));
      const all = [...this.#largest, ...ended.filter(({ keyCount }) => keyCount > 0)];
      this.#largest = all.sort(largestFirst).slice(0, MAX_LARGEST);
    }
    if (this.#written.size > 0 && this.#open.every((run) => run.isTermination))
      this.#written = new KeyTable();
  }
}

/** The deletion of a whole prefix stays apart from single deletions beside it. */
function areaOf({ prefix, object, keyCount }: Removal): string {
  const place = object?.path ?? prefix.slice(0, prefix.indexOf('/', 1) + 1);
  return `${keyCount >= LARGE_KEYS ? 'many' : 'few'} ${place}`;
}

function hasPaused(run: DeletionRun, { revision, atMs }: Removal): boolean {
  if (run.isTermination) return false;
  if (atMs === undefined || run.lastMs === undefined) return revision - run.lastRevision > PAUSE.revisions;
  return atMs - run.lastMs > (run.namespace === undefined ? PAUSE.keysMs : PAUSE.objectsMs);
}

function largestFirst(a: DeletionRun, b: DeletionRun): number {
  return b.keyCount - a.keyCount || b.firstRevision - a.firstRevision;
}

function keptLongest(a: DeletionRun, b: DeletionRun): number {
  return Number(b.isTermination) - Number(a.isTermination) || largestFirst(a, b);
}

export function commonPrefix(one: string, other: string): string {
  if (other.startsWith(one)) return one;
  let length = 0;
  while (one[length] === other[length]) length += 1;
  return one.slice(0, length);
}

function bytesOf(key: string): KeyBytes {
  return { bytes: Buffer.from(key, 'latin1'), start: 0, end: key.length };
}
