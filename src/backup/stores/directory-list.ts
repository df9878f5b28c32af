import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { asAgentError, systemCodeOf } from '../../base/agent-error.ts';
import { collect, mapInBatches } from '../../base/batches.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import { isRemoteName } from './remote-name.ts';
import type { RemoteFile } from './remote-store.ts';

/** Each call to a file server takes a round trip. */
const ENTRIES_AT_ONCE = 16;
/** Errors that one entry can have while the others work. */
const OF_ONE_ENTRY = ['EACCES', 'EPERM', 'EIO', 'EUCLEAN'];

interface Walk {
  readonly root: string;
  /** Of the names. */
  readonly prefix: string;
  /** Only names after this one. */
  readonly after: string;
  readonly signal: AbortSignal;
}

/**
 * Returns the files below a directory whose names begin with the prefix, also hidden ones, sorted by
 * name. Does not follow symbolic links.
 *
 * @throws The errors of the file system for the root and its entries. Deeper entries get a `problem`.
 */
export async function* walkDirectory(walk: Walk): AsyncIterable<RemoteFile> {
  for (const top of await namesIn(walk, '')) {
    const names = top.endsWith('/') ? await namesIn(walk, top) : [top];
    for await (const files of mapInBatches(names, ENTRIES_AT_ONCE, (name) => filesAt(walk, name)))
      yield* files;
  }
}

/** The name of a directory ends with `/`. */
async function namesIn({ root, prefix, after, signal }: Walk, directory: string): Promise<string[]> {
  signal.throwIfAborted();
  const rest = prefix.slice(directory.length);
  if (rest.includes('/')) {
    // The prefix names the only entry that matters, and the directory can have very many.
    const name = directory + rest.slice(0, rest.indexOf('/'));
    if (!isRemoteName(name)) return [];
    return (await ifPresent(lstat(join(root, name))))?.isDirectory() === true ? [`${name}/`] : [];
  }
  const entries = (await ifPresent(readdir(join(root, directory), { withFileTypes: true }))) ?? [];
  return entries
    .filter((entry) => entry.name.startsWith(rest) && (entry.isDirectory() || entry.isFile()))
    .map((entry) => directory + entry.name + (entry.isDirectory() ? '/' : ''))
    .filter((name) => name > after || (name.endsWith('/') && after.startsWith(name)))
    .sort();
}

async function filesAt(walk: Walk, name: string): Promise<RemoteFile[]> {
  try {
    if (name.endsWith('/')) {
      const names = await namesIn(walk, name);
      return (await collect(mapInBatches(names, ENTRIES_AT_ONCE, (each) => filesAt(walk, each)))).flat();
    }
    // Another host can have removed the file.
    const stats = await ifPresent(lstat(join(walk.root, name)));
    return stats === undefined ? [] : [{ name, sizeBytes: stats.size, storedAtMs: stats.mtimeMs }];
  } catch (error) {
    if (!OF_ONE_ENTRY.includes(systemCodeOf(error) ?? '')) throw error;
    return [{ name, sizeBytes: 0, storedAtMs: 0, problem: asAgentError(error).message }];
  }
}
