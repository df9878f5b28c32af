import { collect } from '../../../base/tasks/batches.ts';
import { sortedFiles } from '../../stores/remote/remote-name.ts';
import type { RemoteFile } from '../../stores/remote/remote-store.ts';
import type { StoreSession } from '../../stores/thread/store-session.ts';
import { COPIES_PREFIX, EXPIRED_NAME, MANIFEST_NAME, nameIn, PIN_NAME } from '../store/copy-names.ts';

/** The listed files of one snapshot. */
export interface CopyDirectory {
  readonly id: string;
  readonly files: readonly RemoteFile[];
}

/** @param after - The name of a file. Begins with the directory after its own. */
export type ListDirectories = (after?: string) => AsyncIterable<CopyDirectory>;

class UnsortedList extends Error {}

export function fileIn({ id, files }: CopyDirectory, file: string): RemoteFile | undefined {
  const name = nameIn(id, file);
  return files.find((each) => each.name === name);
}

/** Returns when a copy was marked as expired, by the clock of the store. `undefined` if it has a pin, or no mark. */
export function markTimeOf(directory: CopyDirectory): number | undefined {
  const isIntact = fileIn(directory, MANIFEST_NAME) !== undefined && problemIn(directory) === undefined;
  if (!isIntact || fileIn(directory, PIN_NAME) !== undefined) return undefined;
  return fileIn(directory, EXPIRED_NAME)?.storedAtMs;
}

/** Returns why the directory, or one of its files, cannot be examined. */
export function problemIn({ files }: CopyDirectory): string | undefined {
  return files.find(({ problem }) => problem !== undefined)?.problem;
}

/**
 * Passes the directories of the store to `use` while the list arrives, so that it is never in memory as a
 * whole. If a server does not sort its list, or ignores `after`, calls `use` again with a sorted one.
 *
 * @param id - Lists only this directory.
 * @throws {AgentError} The errors of `StoreSession`.
 */
export async function withDirectories<T>(
  session: Pick<StoreSession, 'scan'>,
  use: (list: ListDirectories) => Promise<T>,
  id?: string,
): Promise<T> {
  const prefix = id === undefined ? COPIES_PREFIX : nameIn(id, '');
  try {
    return await use((after) => directoriesIn(session.scan(prefix, after), after));
  } catch (error) {
    if (!(error instanceof UnsortedList)) throw error;
    const files = sortedFiles(await collect(session.scan(prefix)));
    return await use((after = '') =>
      directoriesIn(
        files.filter(({ name }) => name > after),
        after,
      ),
    );
  }
}

async function* directoriesIn(
  listed: Iterable<RemoteFile> | AsyncIterable<RemoteFile>,
  after = '',
): AsyncIterable<CopyDirectory> {
  let lastId = idIn(after);
  let files: RemoteFile[] | undefined;
  for await (const file of listed) {
    const id = idIn(file.name);
    if (id === '') continue;
    if (id !== lastId) {
      if (lastId !== '' && `${id}/` < `${lastId}/`) throw new UnsortedList();
      if (files !== undefined) yield { id: lastId, files };
      [lastId, files] = [id, []];
    }
    files?.push(file);
  }
  if (files !== undefined) yield { id: lastId, files };
}

/** Empty for a name outside of the directories. */
function idIn(name: string): string {
  const end = name.indexOf('/', COPIES_PREFIX.length);
  return end === -1 ? '' : name.slice(COPIES_PREFIX.length, end);
}
