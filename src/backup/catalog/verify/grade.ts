import { isPointSnapshot } from '../../../formats/snapshot/point-snapshot.ts';
import { isDisputed } from '../../../formats/snapshot/snapshot-dispute.ts';
import type {
  Grade,
  SnapshotManifest,
  SnapshotVerification,
} from '../../../formats/snapshot/snapshot-manifest.ts';

const STRENGTH = { failed: 0, raw: 1, hashed: 2, booted: 3 } as const satisfies Record<Grade, number>;

/** Returns true if a restore may use the snapshot without `--skip-hash-check`. */
export function isVerified(manifest: Pick<SnapshotManifest, 'grade'>): boolean {
  return manifest.grade === 'hashed' || manifest.grade === 'booted';
}

/** Returns true if the agent may choose the snapshot by itself: it is verified, not disputed, and no point in time. */
export function canBeLatest(manifest: SnapshotManifest): boolean {
  return isVerified(manifest) && !isDisputed(manifest) && !isPointSnapshot(manifest);
}

/** Sorts the grade of the more thorough verification first. */
export function compareGrade(a: Grade, b: Grade): number {
  return STRENGTH[b] - STRENGTH[a];
}

/**
 * Returns the manifest with one more verification.
 *
 * A weaker verification does not lower the grade, except to `failed`. After `failed`, only a
 * successful test restore raises the grade: a matching hash does not explain the earlier failure.
 * The manifest keeps only the newest verification of each grade and method, so that regular checks
 * do not make it grow.
 */
export function withVerification(
  manifest: SnapshotManifest,
  verification: SnapshotVerification,
): SnapshotManifest {
  const others = manifest.verifications.filter(
    (earlier) => earlier.grade !== verification.grade || earlier.by !== verification.by,
  );
  return {
    ...manifest,
    grade: gradeAfter(manifest.grade, verification.grade),
    verifications: [...others, verification],
  };
}

function gradeAfter(current: Grade, verified: Grade): Grade {
  if (verified === 'failed' || verified === 'booted') return verified;
  if (current === 'failed') return current;
  return compareGrade(verified, current) < 0 ? verified : current;
}
