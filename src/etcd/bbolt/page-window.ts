import { damagedPage } from './damage.ts';
import type { PageFile } from './page-file.ts';
import { allocatePageBytes, type PageBytes } from './tree-page.ts';

const FIRST_AHEAD_BYTES = 64 << 10;
const MAX_AHEAD_BYTES = 1 << 20;

/**
 * Reads pages with an adaptive read-ahead. It grows while the requested pages are contiguous in the
 * file, and shrinks when they are scattered.
 */
export class PageWindow {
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
