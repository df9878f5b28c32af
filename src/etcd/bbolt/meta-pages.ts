import { open, type FileHandle } from 'node:fs/promises';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { looksLikeMeta, META_PAGE_BYTES, PAGE_SIZES, readMeta, type Meta } from './meta.ts';

/**
 * The first two pages of a database. bbolt writes them alternately, one at the end of each
 * transaction.
 */
export interface MetaPages {
  readonly newest: Meta;
  /** The content of both pages. */
  readonly bytes: Buffer;
}

/** The size of both meta pages for the largest page size. */
export const HEAD_BYTES = 2 * 65536;

/**
 * Decodes both meta pages from the beginning of a file or stream. One of them may be invalid: a
 * crash can damage the page that was being written, and the other one is then current.
 *
 * @param head - The bytes that are available so far.
 * @returns `undefined` when more bytes are needed. 128 KiB are always enough.
 * @throws {AgentError} `SNAPSHOT_NOT_A_DATABASE` without any meta page; `SNAPSHOT_DAMAGED` without
 *   a valid one.
 */
export function decodeMetaPages(head: Buffer): MetaPages | undefined {
  const first = readMeta(head, 0);
  const neededBytes = typeof first === 'string' ? HEAD_BYTES : 2 * first.pageSizeBytes;
  return head.length < neededBytes ? undefined : decodeWhole(head);
}

/**
 * Reads the first two pages of a database file. etcd may be writing to it.
 *
 * @throws {AgentError} `FILE_UNREADABLE`, and the errors of `decodeMetaPages`.
 */
export async function readMetaPages(path: string): Promise<MetaPages> {
  await using file = await openForReading(path);
  return decodeHead(await file.read(0, HEAD_BYTES), path);
}

/**
 * Decodes the first bytes of the file at `path`. @throws {AgentError} The errors of
 * `decodeMetaPages`, with the path.
 */
export function decodeHead(head: Buffer, path: string): MetaPages {
  try {
    return decodeWhole(head);
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    throw new AgentError(error.code, `${path}: ${error.message}`, { cause: error, details: { path } });
  }
}

/**
 * Reports whether the meta content is equal, which means that no transaction ended between the two
 * reads.
 */
export function sameMeta(a: MetaPages, b: MetaPages): boolean {
  const { pageSizeBytes } = a.newest;
  if (b.newest.pageSizeBytes !== pageSizeBytes) return false;
  return [0, pageSizeBytes].every((offset) => {
    const end = offset + META_PAGE_BYTES;
    return a.bytes.subarray(offset, end).equals(b.bytes.subarray(offset, end));
  });
}

function decodeWhole(head: Buffer): MetaPages {
  const first = readMeta(head, 0);
  const second = readSecond(head, typeof first === 'string' ? PAGE_SIZES : [first.pageSizeBytes]);
  if (typeof first === 'string' && typeof second === 'string') throw noMeta(head, first, second);
  const newest = [first, second]
    .filter((meta) => typeof meta !== 'string')
    .reduce((best, meta) => (meta.transactionId > best.transactionId ? meta : best));
  const bytes = head.subarray(0, 2 * newest.pageSizeBytes);
  if (bytes.length === 2 * newest.pageSizeBytes) return { newest, bytes };
  throw new AgentError(
    'SNAPSHOT_DAMAGED',
    `the database has only ${head.length} bytes, but its first two pages need ${2 * newest.pageSizeBytes}`,
  );
}

/**
 * Finds the second meta page. Its position depends on the page size, which is unknown when the
 * first one is invalid.
 */
function readSecond(head: Buffer, pageSizes: readonly number[]): Meta | string {
  const problems: string[] = [];
  for (const size of pageSizes) {
    const meta = readMeta(head, size);
    if (typeof meta !== 'string' && meta.pageSizeBytes === size) return meta;
    problems.push(
      `at byte ${size} ${typeof meta === 'string' ? meta : 'the meta page has another page size'}`,
    );
  }
  return problems.join('; ');
}

function noMeta(head: Buffer, first: string, second: string): AgentError {
  if ([0, ...PAGE_SIZES].some((offset) => looksLikeMeta(head, offset))) {
    return new AgentError('SNAPSHOT_DAMAGED', `both meta pages are invalid: in page 0, ${first}; ${second}`);
  }
  return new AgentError('SNAPSHOT_NOT_A_DATABASE', `the file has no bbolt meta page: in page 0, ${first}`);
}

/** An open file. Its errors contain the path. */
class ReadableFile {
  readonly path: string;
  readonly #handle: FileHandle;

  /** Use `openForReading`. */
  constructor(path: string, handle: FileHandle) {
    this.path = path;
    this.#handle = handle;
  }

  async sizeBytes(): Promise<number> {
    return (await this.#handle.stat()).size;
  }

  /**
   * Reads `sizeBytes` bytes at `position`, or fewer at the end of the file.
   *
   * @throws {AgentError} `FILE_UNREADABLE`
   */
  async read(position: number, sizeBytes: number): Promise<Buffer> {
    const buffer = Buffer.allocUnsafe(sizeBytes);
    let filled = 0;
    while (filled < sizeBytes) {
      const bytesRead = await this.#readInto(buffer.subarray(filled), position + filled);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    return buffer.subarray(0, filled);
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #readInto(buffer: Buffer, position: number): Promise<number> {
    try {
      return (await this.#handle.read(buffer, 0, buffer.length, position)).bytesRead;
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
}

/** @throws {AgentError} `FILE_UNREADABLE` */
async function openForReading(path: string): Promise<ReadableFile> {
  try {
    return new ReadableFile(path, await open(path, 'r'));
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', `cannot open ${path}: ${messageOf(cause)}`, { cause });
  }
}
