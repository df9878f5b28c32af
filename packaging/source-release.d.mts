/** The names of a build. */
interface SourceRelease {
  /** For the names of packages: `0.2.0`. */
  readonly version: string;
  /** What the program calls itself: `0.2.0+abc1234`. Only the version if the source has no git data of its own. */
  readonly release: string;
}

/** Returns the names of a build from the source in `root`. */
export function sourceRelease(root: string): SourceRelease;
