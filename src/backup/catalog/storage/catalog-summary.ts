import { GRADES, type Grade, type SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { isInFuture } from '../ranking/dates.ts';
import { isReceived } from '../ranking/ranking.ts';
import { canBeLatest } from '../verify/grade.ts';
import type { IncompleteEntry, UnreadableEntry } from './snapshot-directory.ts';

export type UnusableEntry = IncompleteEntry | UnreadableEntry;

export interface StoredEntries {
  /** Newest data first. */
  readonly manifests: SnapshotManifest[];
  readonly unusable: UnusableEntry[];
}

/** All snapshots of a host in numbers, and the newest ones. */
export interface CatalogSummary {
  /** Number of snapshots with a readable manifest. */
  readonly count: number;
  readonly totalBytes: number;
  readonly grades: Readonly<Record<Grade | 'unreadable', number>>;
  /** Never a disputed one. From another host only if this host has no verified snapshot of its own. Also for the next ones. */
  readonly newestVerified: SnapshotManifest | undefined;
  readonly newestBooted: SnapshotManifest | undefined;
  /** Times for the age of the newest verified and the newest booted snapshot, see `UsableDates`. */
  readonly newestVerifiedAt: string | undefined;
  readonly newestBootedAt: string | undefined;
  /** Snapshots dated in the future, newest data first. */
  readonly futureDated: readonly SnapshotManifest[];
  readonly unusable: readonly UnusableEntry[];
}

/** @param dateOf - Returns the time for the age of the first snapshot that has one, see `UsableDates`. */
export async function summarize(
  { manifests, unusable }: StoredEntries,
  {
    nowMs,
    dateOf,
  }: {
    readonly nowMs: number;
    readonly dateOf: (newestFirst: readonly SnapshotManifest[]) => Promise<string | undefined>;
  },
): Promise<CatalogSummary> {
  const grades = Object.fromEntries(
    GRADES.map((grade) => [grade, manifests.filter((manifest) => manifest.grade === grade).length]),
  ) as Record<Grade, number>;
  const allVerified = manifests.filter(canBeLatest);
  // Copies from other hosts must not hide that this host takes no snapshots any more.
  const own = allVerified.filter((manifest) => !isReceived(manifest));
  const verified = own.length > 0 ? own : allVerified;
  const booted = verified.filter(({ grade }) => grade === 'booted');
  return {
    count: manifests.length,
    totalBytes: manifests.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    grades: { ...grades, unreadable: unusable.length },
    unusable,
    newestVerified: verified[0],
    newestBooted: booted[0],
    newestVerifiedAt: await dateOf(verified),
    newestBootedAt: await dateOf(booted),
    futureDated: manifests.filter((manifest) => isInFuture(manifest, nowMs)),
  };
}
