import { MAX_CLOCK_DIFFERENCE_MS } from '../../../base/text/age.ts';
import { compareHistories } from '../../../formats/cluster/history.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { HAS_LOST_DATA } from '../../catalog/retention/retention.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';
import type { OffsiteCopy } from '../store/offsite-copy.ts';
import { markBooted } from '../stored-copies/booted-mark.ts';
import { pinCopy } from './pin-copy.ts';

/**
 * Records in the store why copies must stay: a test restore on this host booted one, or the cluster has
 * lost the data of one.
 *
 * @param copies - The trusted and verified ones, best first.
 * @param latest - The newest verified snapshot on this host.
 * @throws {AgentError} The errors of `markBooted` and `pinCopy`.
 */
export async function protectCopies(
  context: OffsiteContext,
  copies: readonly OffsiteCopy[],
  latest: SnapshotManifest,
  signal: AbortSignal,
): Promise<void> {
  const booted = (await context.catalog.list()).filter(({ grade }) => grade === 'booted');
  const tested = copies.find(({ manifest }) => booted.some(({ sha256 }) => sha256 === manifest.sha256));
  if (tested?.manifest.grade === 'hashed') await markBooted(context, tested.manifest, signal);

  const lost = copies.filter(({ manifest }) => hasLostData(manifest, latest) || isEnded(context, manifest));
  for (const origin of new Set(lost.map(({ manifest }) => manifest.history?.origin))) {
    const own = lost.filter(({ manifest }) => manifest.history?.origin === origin);
    const [highest] = own;
    // A member that is only behind the others never has less data than in its earlier snapshots.
    const isProven = own.some(
      ({ manifest }) =>
        manifest.memberId === latest.memberId ||
        compareHistories(manifest, latest) === 'other' ||
        isEnded(context, manifest),
    );
    if (highest !== undefined && highest.pinReason === undefined && isProven)
      await pinCopy(context, { id: highest.manifest.id, reason: HAS_LOST_DATA }, signal);
  }
}

function isEnded({ lineage }: OffsiteContext, copy: SnapshotManifest): boolean {
  return copy.revision > 1 && lineage(copy) === 'ended';
}

/**
 * Whether the copy has data that its cluster has lost: a later snapshot is from another history,
 * or has a lower revision. See `findEndedHistory`.
 */
export function hasLostData(copy: SnapshotManifest, latest: SnapshotManifest): boolean {
  const isSameCluster = copy.clusterId !== undefined && copy.clusterId === latest.clusterId;
  if (isSameCluster && compareHistories(copy, latest) === 'other')
    return copy.revision > 1 && copy.takenAt < latest.takenAt;
  const isEarlier = Date.parse(copy.takenAt) + MAX_CLOCK_DIFFERENCE_MS < Date.parse(latest.takenAt);
  return isSameCluster && isEarlier && copy.revision > latest.revision;
}
