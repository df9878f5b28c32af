import type { LogEnd } from './snapshot-manifest.ts';

/**
 * Returns the revision up to which all writes in a snapshot were committed. Later ones are from the end of a dead member's
 * log, which its cluster can have replaced.
 */
export function committedRevisionOf({
  revision,
  logEnd: end,
}: {
  readonly revision: number;
  readonly logEnd?: LogEnd | undefined;
}): number {
  return end === undefined ? revision : Math.min(revision, end.committedRevision);
}
