import { randomBytes } from 'node:crypto';
import { link, open, rename, rm, stat, type FileHandle } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { AgentError, messageOf, systemCodeOf, withFileSystemCode } from '../../../base/errors/agent-error.ts';
import { atPath } from '../../../base/errors/file-system-error.ts';
import { PARTIAL_SUFFIX, syncDirectory } from '../../../base/files/durable-file.ts';
import { ifPresent } from '../../../base/files/if-present.ts';

/** Errors from `link` on file systems without hard links. */
const LINK_UNSUPPORTED = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EMLINK'];
/** Errors that mean that the directory is missing or not writable for this user. */
const UNWRITABLE = ['EACCES', 'EPERM', 'EROFS', 'ENOENT', 'ENOTDIR'];

/**
 * Writes a new file with mode 0600, durably and completely or not at all.
 *
 * @param to - Must not exist.
 * @param receive - Passes the content to `write`, in order. The file appears after it resolves.
 * @throws {AgentError} `EXPORT_TARGET_EXISTS`, `EXPORT_TARGET_UNWRITABLE`, `NO_SPACE`, and the
 *   errors of `receive`. Nothing remains then.
 */
export async function exportFile<T>(
  to: string,
  receive: (write: (chunk: Buffer) => Promise<void>) => Promise<T>,
): Promise<T> {
  const partial = join(dirname(to), `.${basename(to)}.${randomBytes(4).toString('hex')}${PARTIAL_SUFFIX}`);
  try {
    await refuseExisting(to);
    const received = await atPath(to, writeTo(await open(partial, 'wx', 0o600), receive));
    await moveWithoutReplacing(partial, to);
    await syncDirectory(dirname(to));
    return received;
  } catch (error) {
    throw explain(to, error);
  } finally {
    await rm(partial, { force: true }).catch(() => undefined);
  }
}

async function writeTo<T>(file: FileHandle, receive: Parameters<typeof exportFile<T>>[1]): Promise<T> {
  try {
    const received = await receive((chunk) => file.appendFile(chunk));
    await file.sync();
    return received;
  } finally {
    await file.close();
  }
}

/** Unlike a rename, a link never replaces a file that was created at `to` in the meantime. */
async function moveWithoutReplacing(from: string, to: string): Promise<void> {
  try {
    await link(from, to);
  } catch (error) {
    if (!LINK_UNSUPPORTED.includes(systemCodeOf(error) ?? '')) throw error;
    await refuseExisting(to);
    await rename(from, to);
  }
}

async function refuseExisting(path: string): Promise<void> {
  if ((await ifPresent(stat(path))) === undefined) return;
  throw new AgentError('EXPORT_TARGET_EXISTS', `${path} already exists`);
}

function explain(to: string, error: unknown): unknown {
  const code = systemCodeOf(error) ?? '';
  if (error instanceof AgentError) return error;
  const options = { cause: error, details: { path: to } };
  if (code === 'EEXIST') return new AgentError('EXPORT_TARGET_EXISTS', `${to} already exists`, options);
  if (!UNWRITABLE.includes(code)) return withFileSystemCode(error);
  const found = `cannot write to ${dirname(to)}: ${messageOf(error)}`;
  return new AgentError('EXPORT_TARGET_UNWRITABLE', found, options);
}
