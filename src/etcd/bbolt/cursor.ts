import { lastNotAfter, readRoot, type Bucket } from './bucket.ts';
import { MAX_DEPTH } from './check-tree.ts';
import { damagedPage } from './damage.ts';
import type { TreePage } from './tree-page.ts';

export interface Entry {
  readonly key: Buffer;
  readonly value: Buffer;
  /** Whether the entry is a nested bucket. Its value is then the header of that bucket. */
  readonly isBucket: boolean;
}

/**
 * Returns the largest key of a bucket, or `undefined` for an empty bucket. Reads one page for each
 * level.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`; `FILE_UNREADABLE`.
 */
export function lastKey(bucket: Bucket): Buffer | undefined {
  for (const page of leaves(bucket, { isBackwards: true })) {
    if (page.count > 0) return page.key(page.count - 1);
  }
  return undefined;
}

export interface LeafOrder {
  /** Starts with the leaf for this key. Default: the first leaf. */
  readonly from?: Buffer;
  /** Reads from the last leaf to the first. */
  readonly isBackwards?: boolean;
}

interface Position {
  readonly page: TreePage;
  next: number;
}

/**
 * Returns the leaves of a bucket in key order. Keeps one page for each level in memory. Each leaf
 * has its own memory.
 *
 * Also ends for a damaged file: keys must ascend, and the number of levels and pages is limited.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`; `FILE_UNREADABLE`.
 */
export function* leaves(bucket: Bucket, { from, isBackwards = false }: LeafOrder = {}): Generator<TreePage> {
  const order = new LeafWalk(bucket, isBackwards);
  yield* order.walk(from);
}

class LeafWalk {
  readonly #bucket: Bucket;
  readonly #isBackwards: boolean;
  #pagesLeft: number;
  #previous: Buffer | undefined;

  constructor(bucket: Bucket, isBackwards: boolean) {
    this.#bucket = bucket;
    this.#isBackwards = isBackwards;
    this.#pagesLeft = bucket.file.meta.highWaterPage;
  }

  *walk(from: Buffer | undefined): Generator<TreePage> {
    const path: Position[] = [this.#enter(readRoot(this.#bucket), from)];
    // `from` applies only to the path to the first leaf.
    let seeking = from;
    for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
      const { page } = top;
      if (page.isLeaf) {
        this.#requireOrder(page);
        path.pop();
        seeking = undefined;
        yield page;
      } else if (top.next < 0 || top.next === page.count) path.pop();
      else {
        const child = this.#readChild(page, top.next, path.length);
        top.next += this.#isBackwards ? -1 : 1;
        path.push(this.#enter(child, seeking));
      }
    }
  }

  #enter(page: TreePage, from: Buffer | undefined): Position {
    if (page.firstOutOfOrder() >= 0) throw damagedPage(page.id, 'its keys are not in order');
    if (from !== undefined) return { page, next: Math.max(0, lastNotAfter(page, from)) };
    return { page, next: this.#isBackwards ? page.count - 1 : 0 };
  }

  #readChild(page: TreePage, index: number, level: number): TreePage {
    if (level === MAX_DEPTH) throw damagedPage(page.id, `it is a branch ${MAX_DEPTH} levels below the root`);
    this.#pagesLeft -= 1;
    if (this.#pagesLeft < 0) throw damagedPage(page.id, 'the tree has more pages than the file');
    const child = this.#bucket.file.readPage(page.child(index));
    // bbolt removes empty pages. Only the root of an empty bucket has no keys.
    if (child.count === 0) throw damagedPage(child.id, 'it is an empty leaf below a branch');
    return child;
  }

  #requireOrder(page: TreePage): void {
    if (page.count === 0) return;
    const [first, last] = [page.key(0), page.key(page.count - 1)];
    const [near, far] = this.#isBackwards ? [last, first] : [first, last];
    const step = this.#previous?.compare(near) ?? 0;
    if (this.#previous !== undefined && (this.#isBackwards ? step <= 0 : step >= 0)) {
      throw damagedPage(page.id, 'its keys overlap with the previous leaf');
    }
    this.#previous = far;
  }
}

/**
 * Returns all entries of a bucket in key order. Lists nested buckets, but not their entries. Keys
 * and values are views into pages.
 *
 * @throws {AgentError} The errors of `leaves`.
 */
export function* entries(bucket: Bucket, order: LeafOrder = {}): Generator<Entry> {
  for (const page of leaves(bucket, order)) {
    for (let index = 0; index < page.count; index += 1) {
      yield { key: page.key(index), value: page.value(index), isBucket: page.isBucket(index) };
    }
  }
}
