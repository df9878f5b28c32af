import { AgentError } from '../../base/errors/agent-error.ts';
import { damagedPage } from './damage.ts';
import type { Finding, Findings } from './finding.ts';
import type { PageFile } from './page-file.ts';
import type { PageSet } from './page-set.ts';
import { allocatePageBytes, TreePage, type PageBytes } from './tree-page.ts';

/**
 * The limit for the depth of a tree. bbolt has dozens of children in a page, so a real tree is
 * never that deep.
 */
export const MAX_DEPTH = 32;

export interface TreeCheck {
  readonly file: PageFile;
  readonly findings: Findings;
  /** All pages that belong to a tree so far, including overflow pages. */
  readonly reached: PageSet;
  /** Called for each valid leaf in key order. The leaf is valid only during the call. */
  readonly onLeaf: (leaf: TreePage) => void;
}

/** The key range from the parent branch. `beyond` is exclusive. */
interface Bounds {
  readonly least: Buffer | undefined;
  readonly beyond: Buffer | undefined;
}

/**
 * Reads every page of one tree once, in key order, and reports all damage. Includes all checks of
 * bbolt (bbolt: tx_check.go), and verifies that the data in each page is contiguous. Skips the
 * children of a damaged page.
 *
 * @throws {AgentError} `FILE_UNREADABLE` when the disk fails.
 */
export function checkTree(check: TreeCheck, rootPage: number): void {
  new Walk(check).visit(rootPage, 0, { least: undefined, beyond: undefined });
}

class Walk {
  readonly #check: TreeCheck;
  readonly #window: PageWindow;
  readonly #leaf = new TreePage();
  /**
   * The level of the leaves, which is the same in the whole tree. Read-ahead is used only there.
   */
  #leafLevel = -1;

  constructor(check: TreeCheck) {
    this.#check = check;
    this.#window = new PageWindow(check.file);
  }

  visit(id: number, level: number, bounds: Bounds): void {
    const page = this.#read(id, level);
    if (page === undefined) return;
    const unordered = page.firstOutOfOrder();
    if (unordered >= 0) {
      this.#note(
        'key-order',
        id,
        `key ${unordered} (${shown(page.key(unordered))}) is not larger than the previous key`,
      );
    }
    this.#requireBounds(page, bounds);
    if (page.isLeaf) {
      this.#leafLevel = level;
      if (unordered < 0) this.#check.onLeaf(page);
      // bbolt removes empty pages. Only the root of an empty tree has no keys.
      if (page.count === 0 && level > 0) this.#note('element', id, 'it is an empty leaf below a branch');
    } else this.#descend(page, level, bounds);
  }

  #descend(branch: TreePage, level: number, { beyond }: Bounds): void {
    if (level + 1 === MAX_DEPTH) {
      this.#note('too-deep', branch.id, `it is a branch ${level} levels below the root`);
      return;
    }
    for (let index = 0; index < branch.count; index += 1) {
      const next = index + 1 < branch.count ? branch.key(index + 1) : beyond;
      this.visit(branch.child(index), level + 1, { least: branch.key(index), beyond: next });
    }
  }

  #requireBounds(page: TreePage, { least, beyond }: Bounds): void {
    if (page.count === 0) return;
    if (least !== undefined && page.key(0).compare(least) < 0) {
      this.#note(
        'key-order',
        page.id,
        `its first key (${shown(page.key(0))}) is smaller than its key in the parent branch (${shown(least)})`,
      );
    }
    const last = page.key(page.count - 1);
    if (beyond !== undefined && last.compare(beyond) >= 0) {
      this.#note(
        'key-order',
        page.id,
        `its last key (${shown(last)}) is not smaller than the next key in the parent branch (${shown(beyond)})`,
      );
    }
  }

  /** Returns a valid page that no tree has used yet. Reports a finding for every other page. */
  #read(id: number, level: number): TreePage | undefined {
    const { file, reached } = this.#check;
    const { highWaterPage } = file.meta;
    if (id < 2 || id >= highWaterPage) {
      this.#note(
        'out-of-bounds',
        id,
        `a tree refers to it, but the valid pages are 2 to ${highWaterPage - 1}`,
      );
      return undefined;
    }
    // Must come first, because it ends a loop in a damaged tree.
    if (!reached.add(id)) {
      this.#note('multiple-references', id, 'more than one page refers to it');
      return undefined;
    }
    try {
      return level === this.#leafLevel ? this.#readAhead(id) : this.#readAlone(id);
    } catch (error) {
      if (!(error instanceof AgentError) || error.code !== 'SNAPSHOT_DAMAGED') throw error;
      this.#note('out-of-bounds', id, error.message);
      return undefined;
    }
  }

  #readAlone(id: number): TreePage | undefined {
    return this.#load(id, new PageWindow(this.#check.file, 0), new TreePage());
  }

  #readAhead(id: number): TreePage | undefined {
    return this.#load(id, this.#window, this.#leaf);
  }

  #load(id: number, window: PageWindow, page: TreePage): TreePage | undefined {
    const { file } = this.#check;
    const header = window.load(id, file.meta.pageSizeBytes);
    const { problem, sizeBytes } = file.checkHeader(id, header.from, header.start);
    const { from, start } = problem === undefined ? window.load(id, sizeBytes) : header;
    const invalid = problem ?? page.load(id, from, start, sizeBytes);
    window.use(sizeBytes);
    if (invalid !== undefined) this.#note(invalid.kind, id, invalid.found);
    else if (this.#reachOverflow(id, sizeBytes)) return page;
    return undefined;
  }

  #reachOverflow(id: number, sizeBytes: number): boolean {
    const pages = sizeBytes / this.#check.file.meta.pageSizeBytes;
    for (let next = id + 1; next < id + pages; next += 1) {
      if (this.#check.reached.add(next)) continue;
      this.#note(
        'multiple-references',
        next,
        `it is an overflow page of page ${id}, but another page also refers to it`,
      );
      return false;
    }
    return true;
  }

  #note(kind: Finding['kind'], page: number, found: string): void {
    this.#check.findings.add(kind, page, found);
  }
}

/** Formats the first bytes of a key in hex, because keys can be long or secret. */
function shown(key: Buffer): string {
  const hex = key.toString('hex', 0, 20);
  return key.length > 20 ? `${hex}… (${key.length} bytes)` : hex;
}

const FIRST_AHEAD_BYTES = 64 << 10;
const MAX_AHEAD_BYTES = 1 << 20;

/**
 * Reads pages with an adaptive read-ahead. It grows while the requested pages are contiguous in the
 * file, and shrinks when they are scattered.
 */
class PageWindow {
  readonly #file: PageFile;
  #memory: PageBytes = allocatePageBytes(0);
  /** The range of the file that is in memory. */
  #from = 0;
  #until = 0;
  #usedBytes = 0;
  #aheadBytes: number;

  /** @param aheadBytes - The initial read-ahead; 0 reads only the requested bytes. */
  constructor(file: PageFile, aheadBytes = FIRST_AHEAD_BYTES) {
    this.#file = file;
    this.#aheadBytes = aheadBytes;
  }

  /**
   * Loads `sizeBytes` bytes from page `id` on. They are at offset `start` of `from`, and valid
   * until the next call.
   *
   * @throws {AgentError} `SNAPSHOT_DAMAGED` when the file is too short; `FILE_UNREADABLE`.
   */
  load(id: number, sizeBytes: number): { from: PageBytes; start: number } {
    const position = id * this.#file.meta.pageSizeBytes;
    if (position < this.#from || position + sizeBytes > this.#until) this.#fill(position, sizeBytes);
    if (position + sizeBytes > this.#until) {
      throw damagedPage(
        id,
        `the file ends ${position + sizeBytes - this.#until} bytes before the end of the page`,
      );
    }
    return { from: this.#memory, start: position - this.#from };
  }

  /** Records how many of the loaded bytes were used. The read-ahead depends on it. */
  use(sizeBytes: number): void {
    this.#usedBytes += sizeBytes;
  }

  #fill(position: number, sizeBytes: number): void {
    const { pageSizeBytes } = this.#file.meta;
    const wasUseful = this.#usedBytes * 2 >= this.#until - this.#from;
    this.#aheadBytes = wasUseful
      ? Math.min(this.#aheadBytes * 2, MAX_AHEAD_BYTES)
      : Math.max(this.#aheadBytes / 4, pageSizeBytes);
    const wantedBytes = Math.max(sizeBytes, this.#aheadBytes);
    if (this.#memory.bytes.length < wantedBytes) this.#memory = allocatePageBytes(wantedBytes);
    this.#from = position;
    this.#usedBytes = 0;
    this.#until = position + this.#file.readInto(this.#memory.bytes.subarray(0, wantedBytes), 0, position);
  }
}
