import { collect } from '../../base/batches.ts';
import { sortedFiles } from '../stores/remote-name.ts';
import type { RemoteFile } from '../stores/remote-store.ts';
import type { StoreSession } from '../stores/store-session.ts';
import { COPIES_PREFIX, nameIn } from './copy-names.ts';

/** The listed files of one snapshot. */
export interface CopyDirectory {
  readonly id: string;
  readonly files: readonly RemoteFile[];
}

class UnsortedList extends Error {}

export function fileIn({ id, files }: CopyDirectory, file: string): RemoteFile | undefined {
  const name = nameIn(id, file);
  return files.find((each) => each.name === name);
}

/**
 * Passes the directories of the store to `use` while the list arrives, so that it is never in memory as a
 * whole. If a server does not sort its list, calls `use` again with a sorted one.
 *
 * @param id - Lists only this directory.
 * @throws {AgentError} The errors of `StoreSession`.
 */
export async function withDirectories<T>(
  session: Pick<StoreSession, 'scan'>,
  use: (directories: AsyncIterable<CopyDirectory>) => Promise<T>,
  id?: string,
): Promise<T> {
  const prefix = id === undefined ? COPIES_PREFIX : nameIn(id, '');
  try {
    return await use(directoriesIn(session.scan(prefix)));
  } catch (error) {
    if (!(error instanceof UnsortedList)) throw error;
    return await use(directoriesIn(sortedFiles(await collect(session.scan(prefix)))));
  }
}

async function* directoriesIn(
  listed: Iterable<RemoteFile> | AsyncIterable<RemoteFile>,
): AsyncIterable<CopyDirectory> {
  let directory: { readonly id: string; readonly files: RemoteFile[] } | undefined;
  for await (const file of listed) {
    const end = file.name.indexOf('/', COPIES_PREFIX.length);
    if (end === -1) continue;
    const id = file.name.slice(COPIES_PREFIX.length, end);
    if (directory !== undefined && directory.id !== id) {
      if (`${id}/` < `${directory.id}/`) throw new UnsortedList();
      yield directory;
      directory = undefined;
    }
    (directory ??= { id, files: [] }).files.push(file);
  }
  if (directory !== undefined) yield directory;
}
