import { createHash } from 'node:crypto';
import { readFileSync, readdirSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

/**
 * Contains a Go module for each minor release. It pins the patch release and, in go.sum, every
 * hash.
 */
const MODULES = join(import.meta.dirname, 'etcd-modules');

export const ETCD_PROGRAMS = ['etcd', 'etcdctl', 'etcdutl'] as const;

/** A release of etcd that is built from the published Go modules. */
export interface EtcdRelease {
  /** `3.6` */
  readonly minor: string;
  /** `3.6.16` */
  readonly version: string;
  /** The directory with its go.mod and go.sum. */
  readonly moduleDirectory: string;
  /** SHA-256 of both files. A build with another pin is not reused. */
  readonly pin: string;
  /** The directory of the build. Either complete or missing. */
  readonly directory: string;
}

/**
 * Returns the cache directory. It is outside the repository, so that a new checkout can reuse the
 * builds.
 */
export function cacheRoot(): string {
  return join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'etcd-lifeboat');
}

/** Returns the pinned releases, oldest first. */
export function pinnedReleases(): EtcdRelease[] {
  const minors = readdirSync(MODULES).sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  return minors.map((minor) => {
    const moduleDirectory = join(MODULES, minor);
    const goMod = readFileSync(join(moduleDirectory, 'go.mod'), 'utf8');
    const goSum = readFileSync(join(moduleDirectory, 'go.sum'), 'utf8');
    const version = /go\.etcd\.io\/etcd\/server\/v3 v(\S+)/.exec(goMod)?.[1];
    if (version?.startsWith(`${minor}.`) !== true)
      throw new Error(`${moduleDirectory}/go.mod requires etcd ${version ?? 'of no release'}`);
    const pin = createHash('sha256').update(goMod).update('\0').update(goSum).digest('hex');
    return { minor, version, moduleDirectory, pin, directory: join(cacheRoot(), `etcd-${version}`) };
  });
}

/** Returns the directory with the built programs, for LIFEBOAT_ETCD_BIN. */
export function programsOf(release: EtcdRelease): string {
  return join(release.directory, 'bin');
}

/** Whether the release is built from the current modules. The build contains its pin. */
export function isBuilt(release: EtcdRelease): boolean {
  try {
    return readFileSync(join(release.directory, 'pin'), 'utf8') === release.pin;
  } catch {
    return false;
  }
}
