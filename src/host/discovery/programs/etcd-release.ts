/** A release of etcd or of one of its tools, without suffixes such as `-rc.1` and `+git`. */
export interface Release {
  readonly major: number;
  readonly minor: number;
  readonly patch: number;
}

/**
 * The newest minor release with which restores are tested. A later one can change the format of the data.
 */
const NEWEST_TESTED = { major: 3, minor: 7 } as const;

/** Reports whether a version, such as `3.8.0`, is known to be newer than the tested releases. */
export function isUntested(version = ''): boolean {
  const release = parseRelease(version);
  return release !== undefined && isAtLeast(release, NEWEST_TESTED.major, NEWEST_TESTED.minor + 1);
}

/** Finds the version in a text such as `etcdutl version: 3.6.14`. */
export function findVersion(text: string): string | undefined {
  return /\b\d{1,4}\.\d{1,4}\.\d{1,6}\b/.exec(text)?.[0];
}

/** Returns `undefined` when the text does not start with three numbers. */
export function parseRelease(version: string): Release | undefined {
  const [, major, minor, patch] = /^v?(\d{1,4})\.(\d{1,4})\.(\d{1,6})(?!\d)/.exec(version) ?? [];
  if (major === undefined || minor === undefined || patch === undefined) return undefined;
  return { major: Number(major), minor: Number(minor), patch: Number(patch) };
}

/** Reports whether `release` is `major.minor` or later. */
export function isAtLeast(release: Release, major: number, minor: number): boolean {
  return release.major > major || (release.major === major && release.minor >= minor);
}

/** Returns the later of two versions. An unknown one never is. */
export function newerVersion(one: string | undefined, other: string | undefined): string | undefined {
  const [a, b] = [one, other].map((version) => parseRelease(version ?? ''));
  if (a === undefined || b === undefined) return a === undefined ? other : one;
  return (a.major - b.major || a.minor - b.minor || a.patch - b.patch) >= 0 ? one : other;
}
