import type { PieceSummary } from '../../formats/log-piece.ts';
import type { StoreFindings } from '../../formats/offsite/store-claim.ts';
import { REVISION_STEP } from '../../formats/revision-step.ts';
import { isUsable, type OffsiteCopies } from './list-copies.ts';
import type { OffsiteCopy } from './offsite-copy.ts';
import type { OwnCluster } from './offsite-context.ts';

const DAY_MS = 86_400_000;
/** Each host uploads once a day. A cluster that has stored nothing for longer has stopped. */
const STOPPED_AFTER_MS = 2 * DAY_MS;

/** Returns the cluster that stored the copy. For a copy of 0.1.0, only that of the snapshot is known. */
export function writerOf({ upload, manifest }: OffsiteCopy): string | undefined {
  return upload?.clusterId ?? manifest.clusterId;
}

/** Returns a time at which the cluster that stored the copy existed. */
function writtenAtMs({ upload, manifest }: OffsiteCopy): number {
  return Date.parse(upload?.clusterId === undefined ? manifest.takenAt : manifest.stored.at);
}

/**
 * Finds another cluster that has stored a copy since the first one of this host's cluster. The cluster
 * that a restore replaced has not. Pure.
 */
export function findOtherCluster(
  { copies, storeNowMs }: Pick<OffsiteCopies, 'copies' | 'storeNowMs'>,
  own: Pick<OwnCluster, 'id' | 'undoneIds'>,
): StoreFindings['otherCluster'] {
  const usable = copies.filter(isUsable).toSorted((a, b) => a.storedAtMs - b.storedAtMs);
  const first = usable.find((copy) => own.id !== undefined && writerOf(copy) === own.id);
  if (first === undefined) return undefined;
  for (const copy of usable.toReversed()) {
    const { storedAtMs, manifest } = copy;
    // The times of some stores have whole seconds.
    if (storedAtMs < first.storedAtMs || storeNowMs - storedAtMs > STOPPED_AFTER_MS) return undefined;
    const clusterId = writerOf(copy);
    if (clusterId === undefined || clusterId === own.id || own.undoneIds.includes(clusterId)) continue;
    if (writtenAtMs(copy) <= writtenAtMs(first)) continue;
    return { clusterId, by: manifest.stored.by, storedAt: new Date(storedAtMs).toISOString() };
  }
  return undefined;
}

/** What the copies show of one cluster. The times are those of the snapshots. */
interface Span {
  /** The best copy. */
  readonly copy: OffsiteCopy;
  readonly firstMs: number;
  /** Of the first snapshot with the last revision. A cluster without quorum can take later ones. */
  readonly changedMs: number;
  readonly lastMs: number;
}

export interface NewestOfClusters {
  readonly copy: OffsiteCopy;
  /** The best copy of a cluster that ran at the same time. Only the operator knows which one is the real one. */
  readonly rival?: OffsiteCopy | undefined;
}

/**
 * Returns the copy with the newest data, among clusters whose history this host may not know. Revisions
 * alone cannot decide: a practice restore raises them far above those of production. Pure.
 *
 * A cluster replaces an earlier one that has stopped, unless it has less data. While both run, the
 * earlier one is the original.
 *
 * @param copies - The usable ones, the best of each cluster first.
 * @param pieces - Of the log in the store. They show long before the next copy that a cluster goes on, as after an undo.
 */
export function findNewestCopy(
  copies: readonly OffsiteCopy[],
  pieces: readonly PieceSummary[] = [],
): NewestOfClusters | undefined {
  const spans = spansOf(copies).map((span) => withLog(span, pieces));
  let [newest] = spans;
  if (newest === undefined) return undefined;
  let rival: Span | undefined;
  for (const later of spans.slice(1)) {
    if (runsBeside(newest, later)) rival = later;
    else if (!hasLessData(later, newest)) newest = later;
  }
  const isRecent = rival !== undefined && newest.lastMs - rival.lastMs <= STOPPED_AFTER_MS;
  return { copy: newest.copy, rival: isRecent ? rival?.copy : undefined };
}

/** Whether the earlier cluster went on after the later one began, and has not stopped long before it. */
function runsBeside(earlier: Span, later: Span): boolean {
  // The cluster and the date of an imported file are unknown.
  if ([earlier, later].some(({ copy }) => copy.manifest.clusterId === undefined)) return false;
  return earlier.changedMs > later.firstMs && later.lastMs - earlier.lastMs <= STOPPED_AFTER_MS;
}

/** For example, new hosts have started an empty cluster. A revision that a restore skipped is no data. */
function hasLessData({ copy: { manifest: a } }: Span, { copy: { manifest: b } }: Span): boolean {
  return a.revision < b.revision && a.revision % REVISION_STEP < b.revision % REVISION_STEP;
}

/**
 * A host that was down reads old entries late, so the time of a look does not date its entries.
 * But entries that come after a look prove that the cluster changed after it.
 */
function withLog(span: Span, pieces: readonly PieceSummary[]): Span {
  const changedMs = pieces
    .filter(({ clusterId }) => clusterId === span.copy.manifest.clusterId)
    .map(({ afterMs = 0, firstMs = 0, lastMs = 0 }) => (firstMs < lastMs ? firstMs : afterMs))
    .reduce((latest, ms) => Math.max(latest, ms), span.changedMs);
  return { ...span, changedMs, lastMs: Math.max(span.lastMs, changedMs) };
}

/** Returns the span of each cluster, the earliest first. */
function spansOf(copies: readonly OffsiteCopy[]): Span[] {
  const spans = new Map<string | undefined, Span>();
  for (const copy of copies) {
    const { clusterId, revision, takenAt } = copy.manifest;
    const atMs = Date.parse(takenAt);
    const span = spans.get(clusterId) ?? { copy, firstMs: atMs, changedMs: atMs, lastMs: atMs };
    spans.set(clusterId, {
      copy: span.copy,
      firstMs: Math.min(span.firstMs, atMs),
      changedMs: revision === span.copy.manifest.revision ? Math.min(span.changedMs, atMs) : span.changedMs,
      lastMs: Math.max(span.lastMs, atMs),
    });
  }
  return [...spans.values()].sort((a, b) => a.firstMs - b.firstMs);
}
