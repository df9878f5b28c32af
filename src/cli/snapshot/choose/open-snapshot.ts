import type { OnBytes } from '../../../base/encodings/hash-file.ts';
import { openPageFile, type PageFile } from '../../../etcd/bbolt/page-file.ts';
import { READER_GONE_EXIT_STATUS } from '../../exit-status.ts';
import type { Session } from '../../session.ts';
import { detectChange } from './detect-change.ts';
import { findSnapshot, type FoundSnapshot } from './find-snapshot.ts';

/** A snapshot that is open for reading. */
export interface OpenSnapshot extends FoundSnapshot {
  readonly file: PageFile;
}

/**
 * Opens snapshots, runs `work` with them, and closes them. Fails if a file changed in the meantime, as the
 * database of a running member does.
 *
 * @returns The exit status of `work`, or 141 when the reader closed the pipe.
 * @throws {AgentError} `COPY_TORN`, and what `findSnapshot`, `openPageFile` and `work` throw.
 */
export async function lookInto(
  session: Session,
  words: readonly string[],
  work: (snapshots: readonly OpenSnapshot[], signal: AbortSignal) => Promise<number>,
): Promise<number> {
  const { stdoutGone } = session.surroundings;
  const open: (OpenSnapshot & { readonly requireUnchanged: () => void })[] = [];
  try {
    for (const word of words) {
      const found = await findSnapshot(session, word);
      const requireUnchanged = detectChange(found.path);
      open.push({ ...found, requireUnchanged, file: openPageFile(found.path) });
    }
    return await work(open, stdoutGone);
  } catch (error) {
    if (stdoutGone.aborted) return READER_GONE_EXIT_STATUS;
    throw error;
  } finally {
    for (const { file } of open) file.close();
    for (const { requireUnchanged } of open) requireUnchanged();
  }
}

export interface SnapshotReading {
  readonly onBytes: OnBytes;
  /** Clears the progress. Call it before printing anything else. */
  readonly onRead: () => void;
}

/** Shows the reading progress, because a large snapshot takes a while before its first key. */
export function showReading(session: Session, { name, file }: OpenSnapshot): SnapshotReading {
  const display = session.openProgress();
  return {
    onBytes: (bytes) => display?.show({ phase: `reading ${name}`, bytes, totalBytes: file.sizeBytes }),
    onRead: () => display?.clear(),
  };
}
