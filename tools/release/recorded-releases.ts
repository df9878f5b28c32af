import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** One directory for each release, named after its commit. Never edit these files. */
export const RELEASES = join(import.meta.dirname, '..', '..', 'test', 'releases');

/** The directory in which the recorded files were written. The configurations contain this path. */
export const RECORDED_ROOT = '/dev/shm/lifeboat-release';

/** `interface.json`: all that a program can use. */
export interface ReleaseInterface {
  readonly commit: string;
  readonly committedAt: string;
  /** For example `restore plan` and `restore plan --file`. */
  readonly commands: readonly string[];
  readonly configKeys: readonly string[];
  /** For example `USAGE 2`, with the exit status. */
  readonly errorCodes: readonly string[];
  readonly metrics: readonly string[];
  /** See `useCluster`. */
  readonly outputs: Readonly<Record<string, readonly string[]>>;
  /** Missing for the first release, whose agents cannot work with later ones. */
  readonly shared?: SharedFormats;
}

/** What agents of different releases read from each other. */
export interface SharedFormats {
  readonly protocol: number;
  readonly fields: readonly string[];
  /** The objects in which this release refuses an unknown field. */
  readonly closed: readonly string[];
}

/** Returns the releases, oldest first. */
export function recordedReleases(): ReleaseInterface[] {
  return readdirSync(RELEASES, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(
      ({ name }) =>
        JSON.parse(readFileSync(join(RELEASES, name, 'interface.json'), 'utf8')) as ReleaseInterface,
    )
    .toSorted((a, b) => Date.parse(a.committedAt) - Date.parse(b.committedAt));
}

/** Returns the path of the archive with the files that a release wrote. */
export function recordedFilesOf(commit: string): string {
  return join(RELEASES, commit, 'files.tar.gz');
}
