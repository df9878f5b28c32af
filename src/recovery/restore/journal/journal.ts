import { mkdir, open, rm, type FileHandle } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { atPath } from '../../../base/errors/file-system-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import { freePartialOf, renameDurably, syncDirectory } from '../../../base/files/durable-file.ts';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import type { JournalEntry } from '../../../formats/recovery/journal.ts';
import { EMPTY, lineOf, parseLines } from './journal-lines.ts';

/**
 * Reserved before an operation starts, so that the journal can be written even if the disk is full.
 * An operation writes far less.
 */
const PREALLOCATED_BYTES = 512 * 1024;

/**
 * The durable record of one operation on one host. Each append writes one line, `crc32 [entry, …]`,
 * and syncs it. So the entries of one append are recorded together or not at all. A crash can leave
 * an incomplete last line. The next open removes it, because the agent had not acted on it yet.
 */
export class Journal {
  readonly path: string;
  readonly #file: FileHandle;
  #endBytes: number;
  /** The number of bytes after the end that failed appends may have written. */
  #unknownBytes = 0;
  #problem: string | undefined;
  /**
   * The participant and the coordinator of this host both append. This keeps the lines in order.
   */
  readonly #turns = new OneAtATime();

  private constructor(path: string, file: FileHandle, endBytes: number) {
    this.path = path;
    this.#file = file;
    this.#endBytes = endBytes;
  }

  /** Why the last append failed. `undefined` after a successful append. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /**
   * Creates the journal with its first entries. The file gets its name only when they are synced, so a
   * crash never leaves an empty journal. If that fails, throws the file system's error and removes
   * the file.
   *
   * @throws {AgentError} `JOURNAL_UNWRITABLE`, also if the journal exists. It does not change then.
   */
  static async create(path: string, first: readonly JournalEntry[]): Promise<Journal> {
    if (await pathExists(path))
      throw new AgentError('JOURNAL_UNWRITABLE', `${path} already exists`, { details: { path } });
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    const partial = await freePartialOf(path);
    const file = await open(partial, 'wx+', 0o600);
    try {
      await atPath(path, file.writeFile(Buffer.alloc(PREALLOCATED_BYTES, EMPTY)));
      const journal = new Journal(path, file, 0);
      await journal.append(first);
      await renameDurably(partial, path);
      await syncDirectory(dirname(dirname(path)));
      return journal;
    } catch (error) {
      await file.close();
      for (const name of [partial, path]) await rm(name, { force: true });
      throw error;
    }
  }

  /**
   * Opens an existing journal and returns its entries.
   *
   * @param hasEnded - Whether the entries show the end of the operation on this host. Only then may the
   *   reserved space be missing. Otherwise the file was cut off, and later entries are unknown.
   * @throws {AgentError} `JOURNAL_DAMAGED` if the journal is empty or cut off, and as `parseLines` does.
   *   Also throws the file system's error. The file does not change then.
   */
  static async open(
    path: string,
    hasEnded: (entries: readonly JournalEntry[]) => boolean,
  ): Promise<{ journal: Journal; entries: readonly JournalEntry[] }> {
    const file = await open(path, 'r+');
    try {
      const bytes = await file.readFile();
      const { entries, endBytes } = parseLines(bytes, path);
      if (entries.length === 0 || (bytes.length < PREALLOCATED_BYTES && !hasEnded(entries))) {
        const found = entries.length === 0 ? 'has no complete line' : 'is cut off';
        throw new AgentError('JOURNAL_DAMAGED', `${path}: the journal ${found}`, { details: { path } });
      }
      // Overwrite an incomplete last line, so that the next append does not continue it. Sync, so
      // that a power failure cannot remove the entries that were just read.
      await file.write(Buffer.alloc(Math.max(0, bytes.length - endBytes), EMPTY), 0, undefined, endBytes);
      await file.sync();
      await syncDirectory(dirname(path));
      return { journal: new Journal(path, file, endBytes), entries };
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /**
   * Appends entries and syncs them.
   *
   * @throws {AgentError} `JOURNAL_UNWRITABLE`. The entries may or may not be on the disk then, so
   *   the caller must not rely on either. The next append overwrites them.
   */
  async append(entries: readonly JournalEntry[]): Promise<void> {
    await this.#turns.run(() => this.#write(lineOf(entries)));
  }

  /** Frees the reserved space after the operation has ended. Later appends still work. */
  async trim(): Promise<void> {
    await this.#turns.run(async () => {
      if ((await this.#file.stat()).size === this.#endBytes) return;
      await this.#file.truncate(this.#endBytes);
      await this.#file.sync();
    });
  }

  async close(): Promise<void> {
    await this.#turns.run(() => this.#file.close());
  }

  async #write(line: string): Promise<void> {
    const bytes = Buffer.from(line, 'utf8');
    const filler = Buffer.alloc(Math.max(0, this.#unknownBytes - bytes.length), EMPTY);
    try {
      await this.#writeAll(Buffer.concat([bytes, filler]));
      await this.#file.datasync();
    } catch (cause) {
      this.#unknownBytes = Math.max(this.#unknownBytes, bytes.length);
      this.#problem = `cannot write ${this.path} on ${hostname()}: ${messageOf(cause)}`;
      throw new AgentError('JOURNAL_UNWRITABLE', this.#problem, {
        cause,
        details: { path: this.path },
      });
    }
    this.#unknownBytes = 0;
    this.#problem = undefined;
    this.#endBytes += bytes.length;
  }

  async #writeAll(bytes: Buffer): Promise<void> {
    for (let written = 0; written < bytes.length;) {
      const at = this.#endBytes + written;
      written += (await this.#file.write(bytes, written, bytes.length - written, at)).bytesWritten;
    }
  }
}
