import type { SnapshotManifest } from './snapshot-manifest.ts';

/**
 * Ends the text of a verification whose test restore ran the checks of the acceptance gate. It is text
 * because release 0.1.0 refuses new fields in a manifest.
 */
export const PASSED_GATE = '; passed the checks of the acceptance gate';

/** The grade `booted` alone does not show it: neither release 0.1.0 nor a test without a login runs them. */
export function hasPassedGate({
  grade,
  verifications,
}: Pick<SnapshotManifest, 'grade' | 'verifications'>): boolean {
  return grade === 'booted' && verifications.some(({ by }) => by?.endsWith(PASSED_GATE));
}
