import { rm } from 'node:fs/promises';
import type { OnBytes } from '../../base/encodings/hash-file.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { copyFileDurably, type CopyOptions, type FileCopy } from '../../base/files/copy-file.ts';
import { readMetaPages, sameMeta } from '../../etcd/bbolt/meta-pages.ts';
import { databaseOf } from '../../etcd/data-directory/paths.ts';
import type { BackupContext } from './backup-context.ts';
import type { CopiedDatabase } from './copied-database.ts';

interface CopyDatabaseOptions extends PlainCopyOptions {
  /** Why a running member sent no snapshot stream. Missing if it was not asked. */
  readonly streamError?: ErrorCode | undefined;
}

/**
 * Copies the database of the local member while etcd does not change it. Needs no answer from etcd.
 *
 * @param to - Path that does not exist yet. Removed after an error. The file is synced, its
 *   directory is not.
 * @throws {AgentError} The errors of `copyUnchanged`.
 */
export async function copyDatabase(
  { settings, isMemberRunning }: Pick<BackupContext, 'settings' | 'isMemberRunning'>,
  to: string,
  { streamError, ...options }: CopyDatabaseOptions,
): Promise<CopiedDatabase> {
  const wasRunning = await isMemberRunning();
  const copy = await copyUnchanged({ from: databaseOf(settings.dataDir), to }, options);
  const reflinked = copy.method === 'reflink';
  if (wasRunning) {
    if (streamError === undefined) return { method: 'plain-copy', reflinked };
    const note = `Copied without a snapshot stream (${streamError}). The last writes before the copy, up to about 100 ms, may be missing.`;
    return { method: 'plain-copy', reflinked, note };
  }
  if (!(await isMemberRunning())) return { method: 'offline-copy', reflinked };
  return { method: 'plain-copy', reflinked, note: 'The member was started during the copy.' };
}

interface PlainCopyOptions extends Pick<CopyOptions, 'fullSpeedIn'> {
  readonly signal: AbortSignal;
  readonly onBytes: OnBytes;
}

const MAX_ATTEMPTS = 4;

/**
 * Copies a database file without a pin. Repeats the copy if etcd committed a transaction during it.
 *
 * bbolt writes a transaction to pages that the previous state does not use, and its meta page last.
 * So if both meta pages are unchanged, all pages of their state are unchanged too.
 *
 * The copy does not contain writes that etcd has only in the WAL, about the last 100 ms.
 *
 * @param to - Path that does not exist yet. Removed after an error.
 * @throws {AgentError} `COPY_TORN` after four attempts, and the errors of `copyFileDurably` and
 *   `readMetaPages`.
 */
export async function copyUnchanged(
  { from, to }: { readonly from: string; readonly to: string },
  options: PlainCopyOptions,
): Promise<FileCopy> {
  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt += 1) {
    const before = await readMetaPages(from);
    const copy = await copyFileDurably(from, to, options);
    const [copied, after] = [await readMetaPages(to), await readMetaPages(from)];
    if (sameMeta(before, copied) && sameMeta(before, after)) return copy;
    await rm(to, { force: true });
  }
  throw new AgentError(
    'COPY_TORN',
    `etcd changed ${from} during each of ${MAX_ATTEMPTS} attempts to copy it`,
    {
      details: { path: from },
    },
  );
}
