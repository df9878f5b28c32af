import { createHash } from 'node:crypto';
import { constants } from 'node:fs';
import { copyFile, open, rm, type FileHandle } from 'node:fs/promises';
import { hashFile, type OnBytes } from '../encodings/hash-file.ts';
import { AgentError, messageOf, systemCodeOf, withFileSystemCode } from '../errors/agent-error.ts';
import { atPath } from '../errors/file-system-error.ts';
import { runInThread, type ThreadProgram } from '../threads/run-in-thread.ts';
import { shrunkSource, type ThreadCopy } from './copy-in-thread.ts';
import { makePrivate } from './durable-file.ts';
import { OverlappedWriter } from './overlapped-writer.ts';

export interface CopyOptions {
  readonly signal: AbortSignal;
  readonly onBytes?: OnBytes;
  /** Clone the file if the file system supports it (xfs, btrfs). A clone is atomic and needs no time or space. Default: true. */
  readonly reflink?: boolean;
  /** Compute the SHA-256. After a reflink, the new file is read once for it. Default: false. */
  readonly hash?: boolean;
  /** Copies in a thread of this program, as fast as the disk allows. That delays the writes of an etcd on the same disk. */
  readonly fullSpeedIn?: ThreadProgram | undefined;
}

export interface FileCopy {
  readonly method: 'reflink' | 'copy';
  readonly sizeBytes: number;
  /** Of the new file, in lower-case hex. Set if `hash` requests it. */
  readonly sha256?: string;
}

/**
 * Copies a file to a new file with mode 0600 and syncs it. Does not sync the directory: the caller renames the file and
 * then syncs the directory. If the source grows during the copy, the new bytes are ignored.
 *
 * @param to - Must not exist. Removed if the copy fails.
 * @throws {AgentError} `EXPORT_TARGET_EXISTS`, `COPY_TORN` if the source shrank during the copy, or the code of an
 *   error of the file system, such as `NO_SPACE`. Rejects with the reason of an aborted signal.
 */
export async function copyFileDurably(from: string, to: string, options: CopyOptions): Promise<FileCopy> {
  options.signal.throwIfAborted();
  const source = await openSource(from);
  try {
    if (options.reflink !== false && (await tryReflink(from, to))) {
      return await removeOnFailure(to, () => atPath(to, finishReflink(to, options)));
    }
    const job = { from, to, source, target: await open(to, 'wx', 0o600) };
    return await removeOnFailure(to, () => atPath(to, copyAndClose(job, options)));
  } catch (error) {
    throw explain(error, to);
  } finally {
    await source.close();
  }
}

async function openSource(from: string): Promise<FileHandle> {
  let source: FileHandle;
  try {
    // Without O_NONBLOCK, opening a FIFO blocks until a process writes to it.
    source = await open(from, constants.O_RDONLY | constants.O_NONBLOCK);
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', `cannot open ${from}: ${messageOf(cause)}`, { cause });
  }
  if ((await source.stat()).isFile()) return source;
  await source.close();
  throw new AgentError('FILE_UNREADABLE', `${from} is not a regular file`);
}

/**
 * Clones a file to a new file, if the file system can. Returns false if this fails for any reason: a plain copy then reports
 * real problems. Throws `EEXIST` if `to` exists.
 */
export async function tryReflink(from: string, to: string): Promise<boolean> {
  try {
    await copyFile(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE_FORCE);
    return true;
  } catch (error) {
    if (systemCodeOf(error) === 'EEXIST') throw error;
    return false;
  }
}

async function finishReflink(to: string, options: CopyOptions): Promise<FileCopy> {
  const target = await open(to, 'r+');
  let sizeBytes: number;
  try {
    await makePrivate(target);
    await target.sync();
    sizeBytes = (await target.stat()).size;
  } finally {
    await target.close();
  }
  if (options.hash === true) {
    return { method: 'reflink', ...(await hashFile(to, options.signal, options.onBytes)) };
  }
  options.onBytes?.(sizeBytes);
  return { method: 'reflink', sizeBytes };
}

interface CopyJob {
  readonly from: string;
  readonly to: string;
  readonly source: FileHandle;
  readonly target: FileHandle;
}

async function copyAndClose(job: CopyJob, options: CopyOptions): Promise<FileCopy> {
  try {
    const { size: sizeBytes } = await job.source.stat();
    const sha256 = await (options.fullSpeedIn === undefined
      ? copyHere(job, sizeBytes, options)
      : copyInThread(options.fullSpeedIn, job, sizeBytes, options));
    return { method: 'copy', sizeBytes, ...(sha256 === undefined ? {} : { sha256 }) };
  } finally {
    await job.target.close();
  }
}

async function copyInThread(
  program: ThreadProgram,
  { from, to, target }: CopyJob,
  sizeBytes: number,
  options: CopyOptions,
): Promise<string | undefined> {
  const params: ThreadCopy = { from, to, sizeBytes, hash: options.hash === true };
  const sha256 = await runInThread(program, { job: 'copy-file', params, isUrgent: true }, options);
  await target.sync();
  options.onBytes?.(sizeBytes);
  return sha256 as string | undefined;
}

async function copyHere(job: CopyJob, sizeBytes: number, options: CopyOptions): Promise<string | undefined> {
  const hash = options.hash === true ? createHash('sha256') : undefined;
  const writer = new OverlappedWriter(job.target, (block) => hash?.update(block));
  try {
    while (writer.sizeBytes < sizeBytes) {
      options.signal.throwIfAborted();
      await writer.append(await readChunk(job, writer.space, { position: writer.sizeBytes, sizeBytes }));
      options.onBytes?.(writer.sizeBytes);
    }
    await writer.end();
    return hash?.digest('hex');
  } finally {
    await writer.settle();
  }
}

async function readChunk(
  { from, source }: CopyJob,
  buffer: Buffer,
  { position, sizeBytes }: { readonly position: number; readonly sizeBytes: number },
): Promise<Buffer> {
  const wanted = Math.min(buffer.length, sizeBytes - position);
  const { bytesRead } = await atPath(from, source.read(buffer, 0, wanted, position));
  if (bytesRead > 0) return buffer.subarray(0, bytesRead);
  throw shrunkSource(position, sizeBytes);
}

async function removeOnFailure<T>(path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
}

function explain(error: unknown, to: string): unknown {
  if (systemCodeOf(error) === 'EEXIST') {
    return new AgentError('EXPORT_TARGET_EXISTS', `${to} already exists`, { cause: error });
  }
  return withFileSystemCode(error);
}
