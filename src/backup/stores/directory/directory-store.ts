import { link, lstat, open, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { randomBytes } from 'node:crypto';
import { constants } from 'node:fs';
import {
  AgentError,
  asAgentError,
  systemCodeOf,
  withFileSystemCode,
} from '../../../base/errors/agent-error.ts';
import { pathExists, removeIfEmpty } from '../../../base/files/directories.ts';
import {
  PARTIAL_SUFFIX,
  renameDurably,
  syncDirectory,
  writeDurably,
} from '../../../base/files/durable-file.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { collect, mapInBatches } from '../../../base/tasks/batches.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { continueCopy } from '../remote/continue-copy.ts';
import { isRemoteName, requireRemoteName } from '../remote/remote-name.ts';
import {
  UNFINISHED_UPLOAD_MS,
  type AccessOptions,
  type ByteRange,
  type RemoteFile,
  type RemoteStore,
  type UploadOptions,
} from '../remote/remote-store.ts';
import { probeDirectoryReading, probeDirectoryWriting } from './directory-probe.ts';
import { makeDirectoryBelow, requireMounted, requireNoLink } from './mounted-directory.ts';

/** Errors of file systems without hard links, such as SMB shares. */
const NO_LINKS = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EINVAL', 'EMLINK'];

/**
 * Copies in a directory of a mounted file system, for example of an NFS server. Unfinished files have
 * hidden names that end with `.partial`.
 *
 * A call hangs while the file server does not respond. So run it in a thread.
 */
export class DirectoryStore implements RemoteStore {
  readonly location: string;
  readonly #clock: Clock;

  /** @param path - On a mounted file system. Created if it is missing. */
  constructor(path: string, clock: Clock) {
    this.location = path;
    this.#clock = clock;
  }

  async putIfAbsent(name: string, content: Uint8Array, signal: AbortSignal): Promise<boolean> {
    return await this.#at(name, signal, async (path) => {
      await makeDirectoryBelow(this.location, dirname(path));
      if (await pathExists(path)) return false;
      const written = join(dirname(path), `.${randomBytes(8).toString('hex')}${PARTIAL_SUFFIX}`);
      await writeDurably(written, (file) => file.writeFile(content));
      try {
        return await publishUnlessTaken(written, path);
      } finally {
        await rm(written, { force: true });
      }
    });
  }

  async uploadFile(name: string, path: string, options: UploadOptions): Promise<void> {
    await this.#at(name, options.signal, async (target) => {
      const { size } = await stat(path);
      if ((await ifPresent(lstat(target)))?.size === size) return;
      await makeDirectoryBelow(this.location, dirname(target));
      const unfinished = join(dirname(target), `.${basename(target)}${PARTIAL_SUFFIX}`);
      await continueCopy(path, unfinished, options);
      try {
        await renameDurably(unfinished, target);
      } catch (error) {
        // Another host can have finished the same upload.
        if (systemCodeOf(error) !== 'ENOENT' || (await ifPresent(lstat(target)))?.size !== size) throw error;
      }
    });
  }

  async *read(name: string, range: ByteRange, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const file = await this.#at(name, signal, async (path) => {
      if (!(await pathExists(path))) {
        throw new AgentError('REMOTE_FILE_UNKNOWN', `${this.location} has no file ${name}`);
      }
      await requireNoLink(this.location, dirname(path));
      return await open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
    });
    const { startByte: start, lengthBytes } = range;
    const end = lengthBytes === undefined ? Infinity : start + lengthBytes - 1;
    if (end < start) {
      await file.close();
      return;
    }
    try {
      for await (const chunk of file.createReadStream({ start, end, highWaterMark: 1 << 20 })) {
        signal.throwIfAborted();
        yield chunk as Buffer;
      }
    } catch (error) {
      throw withFileSystemCode(error);
    }
  }

  async list(prefix: string, signal: AbortSignal): Promise<RemoteFile[]> {
    return await collect(this.scan(prefix, signal));
  }

  async *scan(prefix: string, signal: AbortSignal, after?: string): AsyncIterable<RemoteFile> {
    for await (const file of this.#walk(prefix, signal, after)) {
      if (isRemoteName(file.name.replace(/\/$/, ''))) yield file;
    }
  }

  async remove(name: string, signal: AbortSignal): Promise<void> {
    await this.#at(name, signal, async (path) => {
      if (!(await pathExists(path))) return;
      try {
        await requireNoLink(this.location, dirname(path));
        await rm(path, { force: true });
        await syncDirectory(dirname(path));
      } catch (error) {
        // Another host has removed the last file, and then its directory.
        if (systemCodeOf(error) !== 'ENOENT') throw error;
      }
      for (let parent = dirname(path); parent !== this.location; parent = dirname(parent)) {
        await removeIfEmpty(parent);
      }
    });
  }

  async removeUnfinishedUploads(prefix: string, signal: AbortSignal): Promise<string[]> {
    const storeNow = this.#clock.now() + (await this.clockOffsetMs(signal));
    const removed: string[] = [];
    for await (const { name, storedAtMs, problem } of this.#walk(prefix, signal)) {
      const file = basename(name);
      if (!file.startsWith('.') || !file.endsWith(PARTIAL_SUFFIX)) continue;
      if (problem !== undefined || storeNow - storedAtMs < UNFINISHED_UPLOAD_MS) continue;
      await rm(join(this.location, name), { force: true });
      removed.push(join(dirname(name), file.slice(1, -PARTIAL_SUFFIX.length)));
    }
    return removed;
  }

  /** The file server sets the time of a new file. */
  async clockOffsetMs(signal: AbortSignal, options?: AccessOptions): Promise<number> {
    if (options?.mayWrite === false) return 0;
    return await this.#at('clock', signal, async () => {
      await makeDirectoryBelow(this.location, this.location);
      const probe = join(this.location, `.${randomBytes(8).toString('hex')}${PARTIAL_SUFFIX}`);
      try {
        await writeFile(probe, 'x', { flag: 'wx', mode: 0o600 });
        return (await stat(probe)).mtimeMs - this.#clock.now();
      } finally {
        await rm(probe, { force: true });
      }
    });
  }

  async checkAccess(signal: AbortSignal, { mayWrite }: AccessOptions): Promise<boolean | undefined> {
    return await this.#at('all', signal, async () => {
      await probeDirectoryReading(this, signal);
      if (!mayWrite) return undefined;
      await probeDirectoryWriting(this.location, (path) => new DirectoryStore(path, this.#clock), signal);
      return true;
    });
  }

  keepsVersions(): Promise<boolean> {
    return Promise.resolve(false);
  }

  async #at<T>(name: string, signal: AbortSignal, work: (path: string) => Promise<T>): Promise<T> {
    signal.throwIfAborted();
    requireRemoteName(name);
    try {
      await requireMounted(this.location);
      return await work(join(this.location, name));
    } catch (error) {
      throw withFileSystemCode(error);
    }
  }

  async *#walk(prefix: string, signal: AbortSignal, after = ''): AsyncIterable<RemoteFile> {
    signal.throwIfAborted();
    try {
      await requireMounted(this.location);
      yield* walkDirectory({ root: this.location, prefix, after, signal });
    } catch (error) {
      throw withFileSystemCode(error);
    }
  }
}

/** Two hosts can publish the same name at the same time. A hard link never replaces a file. */
async function publishUnlessTaken(written: string, path: string): Promise<boolean> {
  try {
    await link(written, path);
  } catch (error) {
    const code = systemCodeOf(error) ?? '';
    if (code === 'EEXIST') return false;
    if (!NO_LINKS.includes(code)) throw error;
    if (await pathExists(path)) return false;
    await rename(written, path);
  }
  await syncDirectory(dirname(path));
  return true;
}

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
