import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { damagedPage } from './damage.ts';
import { decodeHead, HEAD_BYTES, type MetaPages } from './meta-pages.ts';
import type { Meta } from './meta.ts';
import { allocatePageBytes, TreePage, type PageBytes } from './tree-page.ts';

/**
 * A larger page is damaged. A page contains few values, and a request limits the size of each
 * value.
 */
const MAX_PAGE_BYTES = 256 << 20;

/** One state of a database that etcd keeps unchanged, while it writes newer ones to the same file. */
export interface KeptState {
  /** Replace the first two pages of the file. */
  readonly metaPages: Uint8Array;
  /** Pages after it belong to later transactions. */
  readonly sizeBytes: number;
}

/**
 * A database file, opened read-only. All methods are synchronous, because each read depends on the
 * one before. So use it only in worker threads, and in commands that do nothing else. Ignores bytes
 * after the last page, such as the trailer of etcd.
 */
export class PageFile {
  readonly path: string;
  readonly metaPages: MetaPages;
  readonly sizeBytes: number;
  readonly #fd: number;

  /** Use `openPageFile`. */
  constructor(path: string, fd: number, state?: KeptState) {
    this.path = path;
    this.#fd = fd;
    this.sizeBytes = state?.sizeBytes ?? fstatSync(fd).size;
    this.metaPages =
      state === undefined ? this.#readMetaPages() : decodeHead(Buffer.from(state.metaPages), path);
    this.#requireLength();
  }

  get meta(): Meta {
    return this.metaPages.newest;
  }

  /**
   * Reads a branch or leaf with its overflow pages into new memory.
   *
   * @throws {AgentError} `SNAPSHOT_DAMAGED` for an ID out of range, a wrong page header or an
   *   incomplete page; `FILE_UNREADABLE`.
   */
  readPage(id: number): TreePage {
    const { pageSizeBytes, highWaterPage } = this.meta;
    if (id < 2 || id >= highWaterPage) throw damagedPage(id, `the valid pages are 2 to ${highWaterPage - 1}`);
    const first = this.#readPages(id, pageSizeBytes);
    const { problem, sizeBytes } = this.checkHeader(id, first, 0);
    if (problem !== undefined) throw damagedPage(id, problem.found);
    const page = new TreePage();
    const invalid = page.load(
      id,
      sizeBytes > pageSizeBytes ? this.#readPages(id, sizeBytes) : first,
      0,
      sizeBytes,
    );
    if (invalid !== undefined) throw damagedPage(id, invalid.found);
    return page;
  }

  /**
   * Checks the header of the page at `start`, and returns the page size including overflow pages.
   * Call it before reading the complete page, so that a damaged header does not cause a large
   * allocation.
   */
  checkHeader(
    id: number,
    { bytes }: PageBytes,
    start: number,
  ): {
    readonly sizeBytes: number;
    readonly problem?: { kind: 'page-id' | 'wrong-type' | 'out-of-bounds'; found: string };
  } {
    const { pageSizeBytes, highWaterPage } = this.meta;
    const named = bytes.readUInt32LE(start + 4) * 2 ** 32 + bytes.readUInt32LE(start);
    if (named !== id) {
      return {
        sizeBytes: pageSizeBytes,
        problem: { kind: 'page-id', found: `its header contains the ID of page ${named}` },
      };
    }
    const flags = bytes.readUInt16LE(start + 8);
    if (flags !== 1 && flags !== 2) {
      const found = `its flags are 0x${flags.toString(16)}, which is neither a branch nor a leaf`;
      return { sizeBytes: pageSizeBytes, problem: { kind: 'wrong-type', found } };
    }
    const overflow = bytes.readUInt32LE(start + 12);
    const sizeBytes = (overflow + 1) * pageSizeBytes;
    if (id + overflow < highWaterPage && sizeBytes <= MAX_PAGE_BYTES) return { sizeBytes };
    const found = `it has ${overflow} overflow pages, but the last page of the file is ${highWaterPage - 1}`;
    return { sizeBytes: pageSizeBytes, problem: { kind: 'out-of-bounds', found } };
  }

  /**
   * Reads from `position` of the file into `buffer`, from `offset` to its end.
   *
   * @returns The number of bytes, which is smaller at the end of the file.
   * @throws {AgentError} `FILE_UNREADABLE`
   */
  readInto(buffer: Buffer, offset: number, position: number): number {
    let filled = offset;
    while (filled < buffer.length) {
      const bytesRead = this.#read(buffer, filled, position + filled - offset);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    return filled - offset;
  }

  /** Reports whether no transaction ended since the file was opened. */
  isUnchanged(): boolean {
    return this.#readMetaPages().newest.transactionId === this.meta.transactionId;
  }

  /**
   * Checks that all pages that were read so far belong to one state of the database. bbolt reuses a page only after the
   * transaction that replaced it has ended.
   *
   * @throws {AgentError} `SNAPSHOT_DAMAGED` if etcd can have reused a page.
   */
  requireUnchanged(): void {
    if (this.isUnchanged()) return;
    throw new AgentError('SNAPSHOT_DAMAGED', `${this.path} was changed during the read`);
  }

  close(): void {
    closeSync(this.#fd);
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #readMetaPages(): MetaPages {
    const head = Buffer.alloc(Math.min(HEAD_BYTES, this.sizeBytes));
    return decodeHead(head.subarray(0, this.readInto(head, 0, 0)), this.path);
  }

  #readPages(id: number, sizeBytes: number): PageBytes {
    const memory = allocatePageBytes(sizeBytes);
    const bytesRead = this.readInto(memory.bytes, 0, id * this.meta.pageSizeBytes);
    if (bytesRead === sizeBytes) return memory;
    throw damagedPage(id, `the file ends ${sizeBytes - bytesRead} bytes before the end of the page`);
  }

  #read(buffer: Buffer, offset: number, position: number): number {
    try {
      return readSync(this.#fd, buffer, offset, buffer.length - offset, position);
    } catch (cause) {
      throw new AgentError(
        'FILE_UNREADABLE',
        `cannot read ${this.path} at byte ${position}: ${messageOf(cause)}`,
        {
          cause,
        },
      );
    }
  }

  #requireLength(): void {
    const { path, sizeBytes, meta } = this;
    const usedBytes = meta.highWaterPage * meta.pageSizeBytes;
    if (sizeBytes >= usedBytes) return;
    throw new AgentError(
      'SNAPSHOT_DAMAGED',
      `${path} has ${sizeBytes} bytes, but its ${meta.highWaterPage} pages need ${usedBytes}`,
      { details: { path, sizeBytes, usedBytes } },
    );
  }
}

/**
 * Opens a database file for reading, and verifies that it contains all its pages. The caller closes
 * it.
 *
 * @param state - Read this state instead of the newest one.
 * @throws {AgentError} `FILE_UNREADABLE`, `SNAPSHOT_NOT_A_DATABASE` or `SNAPSHOT_DAMAGED`.
 */
export function openPageFile(path: string, state?: KeptState): PageFile {
  let fd: number;
  try {
    fd = openSync(path, 'r');
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', `cannot open ${path}: ${messageOf(cause)}`, { cause });
  }
  try {
    return new PageFile(path, fd, state);
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}
