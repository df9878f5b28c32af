import { createHash, type Hash } from 'node:crypto';
import { constants, fsyncSync, readSync, writeSync } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import type { OnBytes } from '../../base/encodings/hash-file.ts';
import { AgentError, withFileSystemCode } from '../../base/errors/agent-error.ts';
import { atPath, atPathSync } from '../../base/errors/file-system-error.ts';
import { tryReflink } from '../../base/files/copy-file.ts';
import { allocateAligned, DirectWriter } from '../../base/files/direct-writer.ts';
import { makePrivate } from '../../base/files/durable-file.ts';
import { writeFully } from '../../base/files/write-fully.ts';
import type { RunJob } from '../../base/threads/serve-thread-job.ts';
import type { KeptState } from '../../etcd/bbolt/page-file.ts';

/** One state of a database file that etcd keeps unchanged during the copy. */
export interface StateToCopy extends KeptState {
  readonly from: string;
  /** Must not exist. */
  readonly to: string;
  /** Keep the copy in the page cache, because somebody reads it next. */
  readonly isReadNext: boolean;
}

export interface HashedCopy {
  /** Including the trailer. */
  readonly sizeBytes: number;
  /** Of the complete file, in lower-case hex. */
  readonly sha256: string;
}

export interface StateCopy {
  /** The file shares its blocks with the database. */
  readonly reflinked: boolean;
  /** Without the trailer. */
  readonly bodyBytes: number;
  /** Missing for a clone, which has no trailer yet: see `appendTrailer`. */
  readonly hashed?: HashedCopy;
}

/** Small enough to stay in the cache of a core between read, hash and write. */
const BLOCK_BYTES = 256 << 10;

/**
 * Clones the database file and makes it one state. Takes milliseconds, so it needs no thread.
 *
 * @returns `undefined` if the file system cannot clone files. `to` does not exist then.
 * @throws {AgentError} The errors of `copyState`.
 */
export async function cloneState({
  from,
  to,
  metaPages,
  sizeBytes,
}: StateToCopy): Promise<StateCopy | undefined> {
  try {
    if (!(await tryReflink(from, to))) return undefined;
    await using target = await open(to, 'r+', 0o600);
    const { size } = await target.stat();
    if (size < sizeBytes) throw torn(from, { expectedBytes: sizeBytes, foundBytes: size });
    await makePrivate(target);
    await atPath(to, writeFully(target, metaPages, 0));
    await atPath(to, target.truncate(sizeBytes));
    await atPath(to, target.sync());
    return { reflinked: true, bodyBytes: sizeBytes };
  } catch (error) {
    throw withFileSystemCode(error);
  }
}

/**
 * Copies a state to a new, synced file. Computes the SHA-256 during the copy and appends it as the trailer. Does not sync
 * the directory.
 *
 * Blocks. Use it only in worker threads.
 *
 * @throws {AgentError} `COPY_TORN` if the database is smaller than the state, `FILE_UNREADABLE`, `NO_SPACE` and other codes
 *   of the file system. An incomplete file can remain at `to`.
 */
async function copyState(state: StateToCopy, onBytes: OnBytes): Promise<StateCopy> {
  const { from, to, sizeBytes } = state;
  try {
    await using source = await open(from, constants.O_RDONLY | constants.O_NONBLOCK);
    const { size } = await source.stat();
    if (size < sizeBytes) throw torn(from, { expectedBytes: sizeBytes, foundBytes: size });
    await using target = await open(to, 'wx', 0o600);
    const hashed = await atPath(to, copyBlocks(source, target, state, onBytes));
    return { reflinked: false, bodyBytes: sizeBytes, hashed };
  } catch (error) {
    throw withFileSystemCode(error);
  }
}

/** A file whose first bytes are a database. Everything after them is replaced. */
export interface FileToHash {
  readonly path: string;
  readonly bodyBytes: number;
}

/**
 * Appends the SHA-256 of the database, as etcd does at the end of a snapshot stream, and syncs the
 * file. Can be repeated after a crash.
 *
 * Blocks. Use it only in worker threads.
 *
 * @throws {AgentError} `COPY_TORN` if the file is shorter, `NO_SPACE` and other codes of the file
 *   system.
 */
async function appendTrailer({ path, bodyBytes }: FileToHash, onBytes: OnBytes): Promise<HashedCopy> {
  try {
    await using file = await open(path, 'r+');
    const hash = createHash('sha256');
    for (const { bytes, end } of blocksOf({ path, file, until: bodyBytes })) {
      hash.update(bytes);
      onBytes(end);
    }
    return await atPath(path, finish(file, hash, bodyBytes));
  } catch (error) {
    throw withFileSystemCode(error);
  }
}

/** The jobs that run in worker threads. */
export const COPY_JOBS = {
  'copy-state': copyState,
  'append-trailer': appendTrailer,
} as const satisfies Record<string, RunJob>;

async function copyBlocks(
  source: FileHandle,
  target: FileHandle,
  { from, to, metaPages, sizeBytes, isReadNext }: StateToCopy,
  onBytes: OnBytes,
): Promise<HashedCopy> {
  const hash = createHash('sha256');
  using writer = new DirectWriter(to, { usesCache: isReadNext });
  for (const { bytes, end } of blocksOf({ path: from, file: source, until: sizeBytes })) {
    if (end === bytes.length) bytes.set(metaPages);
    hash.update(bytes);
    writer.write(bytes, end - bytes.length);
    onBytes(end);
  }
  return await finish(target, hash, sizeBytes);
}

async function finish(file: FileHandle, hash: Hash, bodyBytes: number): Promise<HashedCopy> {
  // Removes an incomplete trailer from before a crash.
  await file.truncate(bodyBytes);
  const trailer = hash.copy().digest();
  writeAll(file, trailer, bodyBytes);
  // Blocks this thread, not one of the few that all file system calls of the process share.
  fsyncSync(file.fd);
  return { sizeBytes: bodyBytes + trailer.length, sha256: hash.update(trailer).digest('hex') };
}

interface FileStart {
  readonly path: string;
  readonly file: FileHandle;
  readonly until: number;
}

/** Reads the file up to `until`. Each block is valid until the next one. */
function* blocksOf({ path, file, until }: FileStart): Generator<{ bytes: Buffer; end: number }> {
  const memory = allocateAligned(BLOCK_BYTES);
  for (let position = 0; position < until;) {
    const wantedBytes = Math.min(memory.length, until - position);
    const bytesRead = atPathSync(path, () => readSync(file.fd, memory, 0, wantedBytes, position));
    if (bytesRead === 0) throw torn(path, { expectedBytes: until, foundBytes: position });
    position += bytesRead;
    yield { bytes: memory.subarray(0, bytesRead), end: position };
  }
}

function writeAll(file: FileHandle, bytes: Uint8Array, position: number): void {
  for (let written = 0; written < bytes.length;) {
    written += writeSync(file.fd, bytes, written, bytes.length - written, position + written);
  }
}

function torn(
  path: string,
  { expectedBytes, foundBytes }: { readonly expectedBytes: number; readonly foundBytes: number },
): AgentError {
  return new AgentError(
    'COPY_TORN',
    `${path} has only ${foundBytes} of the ${expectedBytes} bytes of its state`,
  );
}
