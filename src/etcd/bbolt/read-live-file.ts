import { AgentError } from '../../base/errors/agent-error.ts';
import { openPageFile, type PageFile } from './page-file.ts';

const MAX_READS = 50;

/**
 * Reads a database to which etcd may be writing. Reads again after an error if a transaction ended during the read,
 * because etcd can then have reused the pages.
 *
 * @param read - Calls `requireUnchanged` after it has read the pages that etcd replaces.
 * @throws {AgentError} The errors of `openPageFile` and `read`.
 */
export function readLiveFile<T>(path: string, read: (file: PageFile) => T): T {
  for (let attempt = 1; ; attempt += 1) {
    using file = attempt < MAX_READS ? tryOpen(path) : openPageFile(path);
    if (file === undefined) continue;
    try {
      return read(file);
    } catch (error) {
      if (attempt === MAX_READS || file.isUnchanged()) throw error;
    }
  }
}

/** Returns `undefined` for a file that looks damaged, because etcd can have extended it while it was opened. */
function tryOpen(path: string): PageFile | undefined {
  try {
    return openPageFile(path);
  } catch (error) {
    if (error instanceof AgentError && error.code === 'SNAPSHOT_DAMAGED') return undefined;
    throw error;
  }
}
