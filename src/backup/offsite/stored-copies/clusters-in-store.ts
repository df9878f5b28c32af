import type { StoreFindings } from '../../../formats/offsite/store-claim.ts';
import { STOPPED_AFTER_MS } from '../../histories/rank-clusters.ts';
import type { OwnCluster } from '../store/offsite-context.ts';
import type { OffsiteCopy } from '../store/offsite-copy.ts';
import { isUsable, type OffsiteCopies } from './list-copies.ts';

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
