import type { Stats } from 'node:fs';
import { lstat, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { lookAt } from '../../base/disks/directory-access.ts';
import { AgentError, messageOf, systemCodeOf } from '../../base/errors/agent-error.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import { readUpTo } from '../../base/files/input-file.ts';
import { escapeControlCharacters } from '../../base/text/control-characters.ts';
import { formatBytes } from '../../base/text/units.ts';
import {
  isIncludablePath,
  MAX_INCLUDE_PROBLEMS,
  MAX_INCLUDED_FILE_BYTES,
  MAX_INCLUDED_FILES,
  MAX_INCLUDED_TOTAL_BYTES,
  sha256Of,
  type IncludedFile,
  type IncludedFiles,
  type IncludeProblem,
} from '../../formats/snapshot/included-files.ts';
import { parkedPathOf } from '../../host/supervisor/parked-manifest.ts';

export type CollectedFiles = Pick<IncludedFiles, 'files' | 'problems'>;

export interface IncludeSettings {
  /** The paths of `snapshots.include`. */
  readonly include: readonly string[];
  /** The snapshot directory. It is never included, because each snapshot would contain the earlier ones. */
  readonly directory: string;
}

/** The files of the agent beside a manifest. */
const OWN_DOTFILE = /^(?:\..+)?\.lifeboat-[a-z\d.-]+$/s;
const PARKED_NAME = /^\.(.+)\.lifeboat-parked$/s;
/** Ends the walk through a wrong directory early. */
const MAX_VISITS = 4 * MAX_INCLUDED_FILES;
/** Each path that hangs blocks one of the four threads that Node has for files. */
const MAX_HANGING = 2;

/**
 * Reads the files of `snapshots.include`, in the order of that list. Never rejects: what it cannot read is
 * in `problems`. A link to a file counts as that file. A link to a directory is followed only if the list
 * names it. A parked manifest has its real name.
 */
export async function collectFiles({ include, directory }: IncludeSettings): Promise<CollectedFiles> {
  const collector = new Collector(directory);
  for (const path of include) await collector.addEntry(path);
  return collector.result();
}

/** Whether a snapshot with the `stored` files has all that a new one would get. */
export function hasAllFiles(stored: readonly IncludedFile[], present: readonly IncludedFile[]): boolean {
  const describe = ({ path, mode, uid, gid, sha256 }: IncludedFile): string =>
    JSON.stringify([path, mode, uid, gid, sha256]);
  const known = new Set(stored.map(describe));
  return present.every((file) => known.has(describe(file)));
}

/** For example `/etc/a.key: it does not exist`. */
export function includeProblemText({ path, problem }: IncludeProblem): string {
  return `${path}: ${problem}`;
}

class Collector {
  readonly #snapshotDirectory: string;
  readonly #files: IncludedFile[] = [];
  readonly #problems: IncludeProblem[] = [];
  readonly #visited = new Set<string>();
  readonly #hanging = new Set<string>();
  #totalBytes = 0;

  constructor(snapshotDirectory: string) {
    this.#snapshotDirectory = snapshotDirectory;
  }

  result(): CollectedFiles {
    return { files: this.#files, problems: this.#problems };
  }

  async addEntry(entry: string): Promise<void> {
    if (this.#hanging.size < MAX_HANGING) await this.#add(entry, entry);
    else this.#report(entry, 'unreadable', 'it was not read, because other included paths do not respond');
  }

  /** @param entry - The configured path, which is `path` or above it. */
  async #add(entry: string, path: string): Promise<void> {
    // An entry can name a link that the walk through an earlier entry did not follow.
    if (this.#files.some((file) => file.path === path) || (path !== entry && this.#visited.has(path))) return;
    this.#visited.add(path);
    if (!isIncludablePath(path)) {
      this.#report(path, 'unreadable', 'its name is too long or has control characters');
      return;
    }
    try {
      const found = await lookAt(entry, () => readAlsoParked(path));
      if (found.stats.isDirectory()) await this.#addDirectory(entry, path);
      else if (found.stats.isFile()) this.#addFile(path, found);
      // A socket or a pipe in a directory has no content to lose.
      else if (path === entry) this.#report(path, 'unreadable', 'it is not a regular file or a directory');
    } catch (error) {
      this.#reportError(entry, path, error);
    }
  }

  async #addDirectory(entry: string, path: string): Promise<void> {
    if (`${path}/`.startsWith(`${this.#snapshotDirectory}/`)) {
      this.#report(path, 'unreadable', 'it belongs to the snapshot directory');
      return;
    }
    if (path !== entry && (await lookAt(entry, () => lstat(path))).isSymbolicLink()) {
      this.#report(path, 'unreadable', 'it is a link to a directory, which needs its own entry');
      return;
    }
    this.#forgetProblem(path);
    for (const name of realNames(await lookAt(entry, () => readdir(path)))) {
      if (this.#hanging.has(entry)) return;
      if (this.#visited.size >= MAX_VISITS) {
        this.#report(entry, 'too-large', `it has too many entries: the limit is ${MAX_INCLUDED_FILES} files`);
        return;
      }
      await this.#add(entry, join(path, name));
    }
  }

  #addFile(path: string, { stats: { mode, uid, gid }, content }: Found): void {
    if (content === undefined) {
      this.#report(path, 'too-large', `it is larger than ${formatBytes(MAX_INCLUDED_FILE_BYTES)}`);
    } else if (this.#files.length >= MAX_INCLUDED_FILES) {
      this.#report(path, 'too-large', `a snapshot includes at most ${MAX_INCLUDED_FILES} files`);
    } else if (this.#totalBytes + content.length > MAX_INCLUDED_TOTAL_BYTES) {
      this.#report(path, 'too-large', `a snapshot includes at most ${formatBytes(MAX_INCLUDED_TOTAL_BYTES)}`);
    } else {
      this.#totalBytes += content.length;
      const stored = { sha256: sha256Of(content), content: content.toString('base64') };
      this.#files.push({ path, mode: mode & 0o777, uid, gid, ...stored });
    }
  }

  #reportError(entry: string, path: string, error: unknown): void {
    const code = systemCodeOf(error);
    if (error instanceof AgentError && error.code === 'DIRECTORY_UNRESPONSIVE') {
      this.#hanging.add(entry);
      this.#report(path, 'unreadable', 'its file system does not respond');
    } else if (code === 'ENOENT' || code === 'ENOTDIR') this.#report(path, 'missing', 'it does not exist');
    else if (code === 'EACCES') this.#report(path, 'unreadable', 'the agent may not read it');
    else this.#report(path, 'unreadable', messageOf(error));
  }

  #report(path: string, kind: 'missing' | 'unreadable' | 'too-large', problem: string): void {
    const shown = escapeControlCharacters(path).slice(0, 4096);
    this.#forgetProblem(shown);
    if (this.#problems.length < MAX_INCLUDE_PROBLEMS)
      this.#problems.push({ path: shown, kind, problem: escapeControlCharacters(problem).slice(0, 512) });
  }

  #forgetProblem(path: string): void {
    const index = this.#problems.findIndex((each) => each.path === path);
    if (index >= 0) this.#problems.splice(index, 1);
  }
}

function realNames(names: readonly string[]): string[] {
  const real = names.map((name) => PARKED_NAME.exec(name)?.[1] ?? name);
  return [...new Set(real.filter((name) => !OWN_DOTFILE.test(name)))].sort();
}

interface Found {
  readonly stats: Stats;
  /** `undefined` if it is too large, or no regular file. */
  readonly content: Buffer | undefined;
}

/**
 * The parked manifest comes first: under a hold, a directory or a foreign file can have its real name. The
 * last try finds a manifest that was parked meanwhile.
 */
async function readAlsoParked(path: string): Promise<Found> {
  const parked = parkedPathOf(path);
  // The longer name can exceed the limit of the file system.
  const readParked = (): Promise<Found | undefined> => read(parked).catch(() => undefined);
  return (await readParked()) ?? (await ifPresent(read(path))) ?? (await readParked()) ?? (await read(path));
}

/** Opens only regular files: opening a pipe or a device can block, or have effects. */
async function read(path: string): Promise<Found> {
  const stats = await stat(path);
  return { stats, content: stats.isFile() ? await readUpTo(path, MAX_INCLUDED_FILE_BYTES) : undefined };
}
