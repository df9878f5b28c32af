import { closeSync, mkdtempSync, openSync, readSync, rmdirSync, unlinkSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { AgentError, messageOf, systemCodeOf } from '../../../base/errors/agent-error.ts';
import type { KeyState } from './live-key.ts';

const WRITE_BYTES = 1 << 20;
/** The memory for reading all runs together. */
const WINDOWS_BYTES = 8 << 20;
const LARGEST_WINDOW_BYTES = 256 << 10;
const SMALLEST_WINDOW_BYTES = 4 << 10;

interface Run {
  readonly start: number;
  readonly end: number;
}

/**
 * Sorted runs of key states in one temporary file in `directory`. The file is unlinked right after
 * its creation. So no other process can open it, and it disappears when this process ends.
 */
export class SpilledRuns implements Disposable {
  readonly #directory: string;
  readonly #runs: Run[] = [];
  #fd: number | undefined;
  #sizeBytes = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  get isEmpty(): boolean {
    return this.#runs.length === 0;
  }

  /** @throws {AgentError} `NO_SPACE`; `FILE_UNREADABLE` for other errors of the file system. */
  add(states: Iterable<KeyState>): void {
    const start = this.#sizeBytes;
    let buffer = Buffer.allocUnsafe(WRITE_BYTES);
    let filled = 0;
    for (const state of states) {
      const needed = recordBytes(state);
      if (filled + needed > buffer.length) {
        this.#append(buffer.subarray(0, filled));
        filled = 0;
        if (needed > buffer.length) buffer = Buffer.allocUnsafe(needed);
      }
      writeState(buffer, filled, state);
      filled += needed;
    }
    this.#append(buffer.subarray(0, filled));
    this.#runs.push({ start, end: this.#sizeBytes });
  }

  /** Returns the runs from the oldest to the newest. Each can be read once. */
  runs(): Iterable<KeyState>[] {
    const share = Math.floor(WINDOWS_BYTES / Math.max(1, this.#runs.length));
    const windowBytes = Math.max(SMALLEST_WINDOW_BYTES, Math.min(share, LARGEST_WINDOW_BYTES));
    return this.#runs.map((run) => this.#read(run, windowBytes));
  }

  [Symbol.dispose](): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = undefined;
  }

  *#read(run: Run, windowBytes: number): Generator<KeyState> {
    let window = Buffer.allocUnsafe(windowBytes);
    let [at, end, next] = [0, 0, run.start];
    while (at < end || next < run.end) {
      const state = readState(window, at, end);
      if (typeof state !== 'number') {
        at += recordBytes(state);
        yield state;
        continue;
      }
      const kept = window.subarray(at, end);
      const larger = state > window.length ? Buffer.allocUnsafe(state) : window;
      kept.copy(larger);
      window = larger;
      [at, end] = [0, kept.length];
      const wanted = Math.min(window.length - end, run.end - next);
      const bytesRead = this.#attempt(() => readSync(this.#open(), window, end, wanted, next));
      if (bytesRead === 0) throw this.#failure(new Error(`the file ends at byte ${next}`));
      end += bytesRead;
      next += bytesRead;
    }
  }

  #append(bytes: Buffer): void {
    for (let written = 0; written < bytes.length;) {
      const rest = bytes.length - written;
      const position = this.#sizeBytes;
      const done = this.#attempt(() => writeSync(this.#open(), bytes, written, rest, position));
      written += done;
      this.#sizeBytes += done;
    }
  }

  #open(): number {
    this.#fd ??= openUnlinkedFile(this.#directory);
    return this.#fd;
  }

  #attempt<T>(act: () => T): T {
    try {
      return act();
    } catch (cause) {
      throw this.#failure(cause);
    }
  }

  #failure(cause: unknown): AgentError {
    const isFull = ['ENOSPC', 'EDQUOT'].includes(systemCodeOf(cause) ?? '');
    return new AgentError(
      isFull ? 'NO_SPACE' : 'FILE_UNREADABLE',
      `cannot use the temporary file for sorting keys in ${this.#directory}: ${messageOf(cause)}`,
      { cause, details: { directory: this.#directory } },
    );
  }
}

function openUnlinkedFile(directory: string): number {
  // A new directory with mode 0700, so that no other user can replace the file.
  const own = mkdtempSync(join(directory, 'etcd-lifeboat-'));
  try {
    const path = join(own, 'keys');
    const fd = openSync(path, 'wx+', 0o600);
    unlinkSync(path);
    return fd;
  } finally {
    rmdirSync(own);
  }
}

/** The size of the fixed part: the lengths of key and hash, then the numbers. Both texts follow. */
const HEAD_BYTES = 57;

/** Returns the number of bytes that `writeState` writes. */
function recordBytes({ key, valueHash }: Pick<KeyState, 'key' | 'valueHash'>): number {
  return HEAD_BYTES + key.length + valueHash.length;
}

/** Writes a state at `at`. Only `readState` in the same process reads this format. */
function writeState(buffer: Buffer, at: number, state: KeyState): void {
  buffer.writeUInt32LE(state.key.length, at);
  buffer.writeUInt32LE(state.valueHash.length, at + 4);
  buffer.writeUInt8(state.isDeleted ? 1 : 0, at + 8);
  buffer.writeDoubleLE(state.modRevision, at + 9);
  buffer.writeDoubleLE(state.sub, at + 17);
  buffer.writeDoubleLE(state.createRevision, at + 25);
  buffer.writeDoubleLE(state.version, at + 33);
  buffer.writeDoubleLE(state.valueSizeBytes, at + 41);
  buffer.writeBigInt64LE(state.lease, at + 49);
  buffer.write(state.key, at + HEAD_BYTES, 'latin1');
  buffer.write(state.valueHash, at + HEAD_BYTES + state.key.length, 'latin1');
}

/** Reads the state at `at`. Returns the required number of bytes when the buffer ends too early. */
function readState(buffer: Buffer, at: number, end: number): KeyState | number {
  if (end - at < HEAD_BYTES) return HEAD_BYTES;
  const keyEnd = at + HEAD_BYTES + buffer.readUInt32LE(at);
  const hashEnd = keyEnd + buffer.readUInt32LE(at + 4);
  if (hashEnd > end) return hashEnd - at;
  return {
    key: buffer.toString('latin1', at + HEAD_BYTES, keyEnd),
    isDeleted: buffer.readUInt8(at + 8) === 1,
    modRevision: buffer.readDoubleLE(at + 9),
    sub: buffer.readDoubleLE(at + 17),
    createRevision: buffer.readDoubleLE(at + 25),
    version: buffer.readDoubleLE(at + 33),
    valueSizeBytes: buffer.readDoubleLE(at + 41),
    lease: buffer.readBigInt64LE(at + 49),
    valueHash: buffer.toString('latin1', keyEnd, hashEnd),
  };
}
