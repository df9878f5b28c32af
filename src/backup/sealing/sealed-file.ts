import { rm } from 'node:fs/promises';
import { PARTIAL_SUFFIX, renameDurably } from '../../base/files/durable-file.ts';
import { runInThread, type ThreadOptions, type ThreadProgram } from '../../base/threads/run-in-thread.ts';
import type { SealedToHash, FileToOpen, FileToSeal, SealedFile } from './sealing-jobs.ts';

/**
 * Compresses a snapshot, and encrypts it to the recipients of the operator, in a worker thread with
 * the lowest priority. This host cannot decrypt the result: see `CopyEncoding`.
 *
 * @param file - An existing file at `to` is replaced. `to` appears completely, or not at all. After a
 *   power failure, it can be damaged.
 * @returns Size and SHA-256 of the new file.
 * @throws {AgentError} `SNAPSHOT_HASH_MISMATCH` if the snapshot does not have the expected SHA-256,
 *   `NO_SPACE`, the other codes of the file system, and `THREAD_DIED`. Rejects with the reason of an
 *   aborted signal.
 */
export async function sealFile(
  program: ThreadProgram,
  file: FileToSeal,
  options: ThreadOptions,
): Promise<SealedFile> {
  return await replaceFile(file.to, async (to) => {
    const job = { job: 'seal-file', params: { ...file, to } satisfies FileToSeal };
    return (await runInThread(program, job, options)) as SealedFile;
  });
}

/**
 * Returns the SHA-256 of a file of `sealFile`, from a worker thread with the lowest priority.
 *
 * @throws {AgentError} `FILE_UNREADABLE` if the file is shorter, the other codes of the file system, and
 *   `THREAD_DIED`. Rejects with the reason of an aborted signal.
 */
export async function hashSealed(
  program: ThreadProgram,
  file: SealedToHash,
  signal: AbortSignal,
): Promise<string> {
  return (await runInThread(program, { job: 'hash-sealed', params: file }, { signal })) as string;
}

/**
 * Decrypts and decompresses a file of `sealFile` in a worker thread. Checks size and SHA-256 of both
 * files. The secret keys stay in memory.
 *
 * @param file - An existing file at `to` is replaced. `to` appears durably and completely, or not at
 *   all.
 * @throws {AgentError} `IDENTITY_REJECTED` if no secret key fits; `SNAPSHOT_DAMAGED` if the sealed
 *   file was changed, cut off or extended, or if it contains another file than expected;
 *   `FILE_PACKED` if this release of Node has no zstd; `NO_SPACE`, the other codes of the file
 *   system, and `THREAD_DIED`. Rejects with the reason of an aborted signal.
 */
export async function openSealed(
  program: ThreadProgram,
  file: FileToOpen,
  options: ThreadOptions,
): Promise<void> {
  await replaceFile(file.to, async (to) => {
    const job = { job: 'open-sealed', params: { ...file, to } satisfies FileToOpen };
    await runInThread(program, job, options);
  });
}

async function replaceFile<T>(path: string, write: (partial: string) => Promise<T>): Promise<T> {
  const partial = path + PARTIAL_SUFFIX;
  // From before a crash.
  await rm(partial, { force: true });
  try {
    const written = await write(partial);
    await renameDurably(partial, path);
    return written;
  } catch (error) {
    await rm(partial, { force: true });
    throw error;
  }
}
