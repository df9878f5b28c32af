import { REVISION_STEP } from '../../formats/cluster/revision-step.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { timeOf, type Files } from './group-files.ts';

// Finds the newest data among clusters whose restores no host knows. Pure.

/** Each host uploads once a day. A cluster that has stored nothing for longer has stopped. */
export const STOPPED_AFTER_MS = 2 * 86_400_000;

/** What the snapshots show of one cluster, with their times. */
interface Span {
  readonly best: SnapshotManifest;
  readonly firstMs: number;
  /** Of the first snapshot with the last revision. A cluster without quorum can take later ones. */
  readonly changedMs: number;
  readonly lastMs: number;
}

export interface NewestOfClusters {
  readonly newest: SnapshotManifest;
  /** The best snapshot of each cluster that ran beside an earlier one. */
  readonly beside: readonly SnapshotManifest[];
  /** The last of these, unless it stopped long ago. Only the operator knows which is the real one. */
  readonly second?: SnapshotManifest | undefined;
}

/**
 * Returns the snapshot with the newest data. Revisions alone cannot decide: a practice restore raises
 * them far above those of production.
 *
 * A cluster replaces an earlier one that has stopped, unless it has less data. While both run, the
 * earlier one is the original.
 *
 * @param histories - The one that stands for each cluster first, each with its best snapshot first.
 *   Pieces show long before the next copy that a cluster goes on, as after an undo.
 */
export function rankClusters(histories: readonly Files[]): NewestOfClusters | undefined {
  const spans = spansOf(histories);
  let [newest] = spans;
  if (newest === undefined) return undefined;
  const beside: Span[] = [];
  for (const later of spans.slice(1)) {
    if (runsBeside(newest, later)) beside.push(later);
    else if (!hasLessData(later, newest)) newest = later;
  }
  const last = beside.at(-1);
  const isRecent = last !== undefined && newest.lastMs - last.lastMs <= STOPPED_AFTER_MS;
  return {
    newest: newest.best,
    beside: beside.map(({ best }) => best),
    second: isRecent ? last.best : undefined,
  };
}

/** Whether the earlier cluster went on after the later one began, and has not stopped long before it. */
function runsBeside(earlier: Span, later: Span): boolean {
  // The cluster and the date of an imported file are unknown.
  if ([earlier, later].some(({ best }) => best.clusterId === undefined)) return false;
  return earlier.changedMs > later.firstMs && later.lastMs - earlier.lastMs <= STOPPED_AFTER_MS;
}

/** For example, new hosts have started an empty cluster. A revision that a restore skipped is no data. */
function hasLessData({ best: a }: Span, { best: b }: Span): boolean {
  return a.revision < b.revision && a.revision % REVISION_STEP < b.revision % REVISION_STEP;
}

/** Returns the span of each cluster, the earliest first. */
function spansOf(histories: readonly Files[]): Span[] {
  const spans = new Map<string | undefined, Span>();
  for (const { best, firstMs, changedMs, lastMs } of histories.flatMap((files) => spanOf(files) ?? [])) {
    const span = spans.get(best.clusterId) ?? { best, firstMs, changedMs, lastMs };
    spans.set(best.clusterId, {
      best: span.best,
      firstMs: Math.min(span.firstMs, firstMs),
      changedMs: Math.max(span.changedMs, changedMs),
      lastMs: Math.max(span.lastMs, lastMs),
    });
  }
  return [...spans.values()].sort((a, b) => a.firstMs - b.firstMs);
}

function spanOf({ snapshots, pieces }: Files): Span | undefined {
  const [best] = snapshots;
  if (best === undefined) return undefined;
  const times = snapshots.map(timeOf);
  // A host that was down reads old entries late, so the time of a look does not date its entries.
  // But entries that come after a look prove that the cluster changed after it.
  const changedMs = pieces.reduce(
    (latest, { afterMs = 0, firstMs = 0, lastMs = 0 }) =>
      Math.max(latest, firstMs < lastMs ? firstMs : afterMs),
    Math.min(...snapshots.filter(({ revision }) => revision === best.revision).map(timeOf)),
  );
  return { best, firstMs: Math.min(...times), changedMs, lastMs: Math.max(changedMs, ...times) };
}
