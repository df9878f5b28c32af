import { constants, type Stats } from 'node:fs';
import { access, open, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { AgentError, messageOf, systemCodeOf } from '../../../base/errors/agent-error.ts';
import { namesIn } from '../../../base/files/directories.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { databaseIn, memberDirOf, walDirIn } from '../../../etcd/data-directory/paths.ts';
import { followWal } from '../../../etcd/wal/read/read-wal.ts';
import { hasLog, SEGMENT_NAME } from '../../../etcd/wal/records/wal-entries.ts';
import type { GivenFile, SentFile } from '../../../formats/snapshot/sent-file.ts';

const READ_BYTES = 1 << 20;

interface Part {
  readonly path: string;
  readonly sizeBytes: number;
}

/**
 * Opens a snapshot file or a copy of a data directory, with the rights of this process. Only reads.
 *
 * @throws {AgentError} `FILE_UNREADABLE`, also from the bytes. Its cause has a code of the system if
 *   a process with other rights can succeed.
 */
export async function openGiven(path: string, signal: AbortSignal): Promise<GivenFile> {
  try {
    if ((await stat(path)).isDirectory()) return await openDirectory(path);
    const database = await readableFile(path);
    const logBeside = await findLogBeside(path, signal);
    return { file: { ...describeFile(database), ...(logBeside && { logBeside }) }, bytes: read([database]) };
  } catch (cause) {
    signal.throwIfAborted();
    throw unreadablePath(path, cause);
  }
}

/** Whether `openGiven` failed only for this process: the path is hidden from it, or forbidden. */
export function isOutOfReach(error: unknown): boolean {
  return error instanceof AgentError && systemCodeOf(error.cause) !== undefined;
}

async function openDirectory(path: string): Promise<GivenFile> {
  const member = await findMemberDir(path);
  const database = await readableFile(databaseIn(member));
  const wal = walDirIn(member);
  const names = (await namesIn(wal)).filter((name) => SEGMENT_NAME.test(name));
  const parts = await Promise.all(names.map((name) => readableFile(join(wal, name))));
  const segments = parts.map((part) => ({ name: basename(part.path), sizeBytes: part.sizeBytes }));
  return { file: { ...describeFile(database), segments }, bytes: read([database, ...parts]) };
}

/** Accepts the data directory, `member` under any name, and `member/snap`. */
async function findMemberDir(path: string): Promise<string> {
  for (const member of [memberDirOf(path), path, ...(basename(path) === 'snap' ? [dirname(path)] : [])])
    if ((await ifPresent(stat(databaseIn(member)))) !== undefined) return member;
  throw new Error('it is a directory without member/snap/db. Name a data directory, or a snapshot file');
}

async function readableFile(path: string): Promise<Part & Pick<Stats, 'mtimeMs'>> {
  const found = await stat(path);
  if (!found.isFile()) throw new Error('it is not a regular file');
  await access(path, constants.R_OK);
  return { path, sizeBytes: found.size, mtimeMs: found.mtimeMs };
}

function describeFile({ sizeBytes, mtimeMs }: Part & Pick<Stats, 'mtimeMs'>): SentFile {
  return { sizeBytes, modifiedMs: Math.max(0, mtimeMs) };
}

/** Reads the end of the log, if the file is `snap/db` of a data directory. */
async function findLogBeside(path: string, signal: AbortSignal): Promise<SentFile['logBeside']> {
  const member = dirname(dirname(path));
  if (databaseIn(member) !== path) return undefined;
  const dataDir = memberDirOf(dirname(member)) === member ? dirname(member) : member;
  try {
    if (!(await hasLog(walDirIn(member)))) return undefined;
    const lastSegment = { afterIndex: Number.MAX_SAFE_INTEGER - 1, open: () => undefined };
    const { memberId, lastIndex } = (await followWal(walDirIn(member), lastSegment, signal)).facts;
    return { dataDir, end: { memberId, lastIndex } };
  } catch {
    signal.throwIfAborted();
    return { dataDir };
  }
}

async function* read(parts: readonly Part[]): AsyncGenerator<Buffer> {
  const buffer = Buffer.allocUnsafeSlow(READ_BYTES);
  for (const { path, sizeBytes } of parts) {
    try {
      await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
      for (let position = 0; position < sizeBytes;) {
        const { bytesRead } = await file.read(
          buffer,
          0,
          Math.min(READ_BYTES, sizeBytes - position),
          position,
        );
        if (bytesRead === 0) throw new Error(`it ends after ${position} of ${sizeBytes} bytes`);
        position += bytesRead;
        yield buffer.subarray(0, bytesRead);
      }
    } catch (cause) {
      throw unreadablePath(path, cause);
    }
  }
}

export function unreadablePath(path: string, cause: unknown): AgentError {
  return new AgentError('FILE_UNREADABLE', `cannot read ${path}: ${messageOf(cause)}`, { cause });
}
