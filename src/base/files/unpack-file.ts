import { execa, ExecaError } from 'execa';
import { constants } from 'node:fs';
import { open, rm, type FileHandle } from 'node:fs/promises';
import { dirname } from 'node:path';
import { createGunzip } from 'node:zlib';
import { pipeline } from 'node:stream/promises';
import { requireFreeSpace } from '../disks/free-space.ts';
import { AgentError, messageOf, systemCodeOf } from '../errors/agent-error.ts';

/**
 * The size of the content is unknown before the end, so unpacking stops while so much space is left
 * for others on this disk.
 */
const KEPT_FREE_BYTES = 256 << 20;
/** One sync of gigabytes at the end would block etcd on the same disk. */
const SYNC_INTERVAL_BYTES = 32 << 20;

/**
 * Unpacks a file to a new file with mode 0600, and syncs it. Reads and writes in small pieces. Does
 * not sync the directory.
 *
 * @param to - Must not exist. Removed if this fails.
 * @param options - `name` stands for `from` in errors.
 * @throws {AgentError} `SNAPSHOT_DAMAGED` for a truncated or damaged file, `NO_SPACE`,
 *   `COMMAND_NOT_FOUND` without the program `zstd`. Rejects with the reason of an aborted signal.
 */
export async function unpackFile(
  from: string,
  to: string,
  {
    packing,
    name = from,
    signal,
  }: { readonly packing: 'gzip' | 'zstd'; readonly name?: string; readonly signal: AbortSignal },
): Promise<void> {
  signal.throwIfAborted();
  await using source = await open(from, constants.O_RDONLY | constants.O_NONBLOCK);
  const target = await open(to, 'wx', 0o600);
  try {
    const write = (content: AsyncIterable<Buffer>): Promise<void> => writeAll(content, target, dirname(to));
    await (packing === 'gzip' ? gunzip(source, write, signal) : unzstd(source, write, signal));
    await target.sync();
  } catch (error) {
    await rm(to, { force: true });
    signal.throwIfAborted();
    throw explain(error, name, to);
  } finally {
    await target.close();
  }
}

type Write = (content: AsyncIterable<Buffer>) => Promise<void>;

async function gunzip(source: FileHandle, write: Write, signal: AbortSignal): Promise<void> {
  await pipeline(source.createReadStream({ autoClose: false }), createGunzip(), write, { signal });
}

/**
 * Runs the program `zstd`. Node has no zstd before 22.15, and later releases silently ignore all data
 * after the first frame (tested with 24.21).
 */
async function unzstd(source: FileHandle, write: Write, signal: AbortSignal): Promise<void> {
  const zstd = execa('zstd', ['--decompress', '--stdout', '--quiet'], {
    stdin: source.fd as 3,
    buffer: { stdout: false },
    cancelSignal: signal,
  });
  // Both are awaited, so that neither rejection is unhandled. The program's own message comes first.
  const [ended, written] = await Promise.allSettled([zstd, pipeline(zstd.stdout, write, { signal })]);
  if (written.status === 'rejected' && written.reason instanceof AgentError) throw written.reason;
  if (ended.status === 'rejected') throw ended.reason;
  if (written.status === 'rejected') throw written.reason;
}

async function writeAll(
  content: AsyncIterable<Buffer>,
  target: FileHandle,
  directory: string,
): Promise<void> {
  let unsyncedBytes = SYNC_INTERVAL_BYTES;
  for await (const chunk of content) {
    if (unsyncedBytes >= SYNC_INTERVAL_BYTES) {
      await target.datasync();
      await requireFreeSpace(directory, KEPT_FREE_BYTES);
      unsyncedBytes = 0;
    }
    await target.appendFile(chunk);
    unsyncedBytes += chunk.length;
  }
}

function explain(error: unknown, from: string, to: string): unknown {
  if (error instanceof AgentError) return error;
  const code = systemCodeOf(error) ?? '';
  if (code === 'ENOSPC' || code === 'EDQUOT') {
    return new AgentError('NO_SPACE', `cannot write ${to}: ${messageOf(error)}`, { cause: error });
  }
  if (error instanceof ExecaError) {
    if (code === 'ENOENT' || code === 'EACCES') {
      const found = `cannot run zstd (${code}), which unpacks ${from}. Install the package zstd`;
      return new AgentError('COMMAND_NOT_FOUND', found, { cause: error });
    }
    return damaged(from, String(error.stderr).trim() || error.shortMessage, error);
  }
  return code.startsWith('Z_') ? damaged(from, messageOf(error), error) : error;
}

function damaged(from: string, problem: string, cause: unknown): AgentError {
  return new AgentError('SNAPSHOT_DAMAGED', `cannot unpack ${from}: ${problem}`, { cause });
}
