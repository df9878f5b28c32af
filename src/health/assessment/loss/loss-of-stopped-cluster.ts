import type { Generation } from '../../../formats/cluster/generation.ts';
import type { RestorePlan } from '../../../formats/recovery/plan.ts';
import type { HostEvidence } from '../members/evidence.ts';
import { assessLoss, type Loss } from './assess-loss.ts';
import type { MeasuredLoss } from './loss-text.ts';
import { measuredLoss } from './measured-loss.ts';
import { findNewestData } from './newest-data.ts';

interface StoppedCluster {
  readonly clusterId: string;
  /** The hosts with their data, as the operation set it aside. */
  readonly hosts: readonly Pick<HostEvidence, 'agent' | 'memberName' | 'peerUrls' | 'data' | 'skipsFsync'>[];
  readonly generations: readonly Generation[];
}

/** Returns what a finished restore lost, from the data of the members that it stopped. */
export function lossOfStoppedCluster(
  { clusterId, hosts, generations }: StoppedCluster,
  { decided: { snapshot, discardCurrent }, measured }: RestorePlan,
): MeasuredLoss {
  const newest = findNewestData({
    clusterId,
    generations,
    hosts: hosts.map((host) => ({ ...host, knownMembers: [], snapshots: [snapshot] })),
    quorum: { value: false, source: 'the restore stopped all members' },
  });
  const found = assessLoss({ snapshot, clusterId, newest, generations });
  const { lostRevisions: planned = 0, lostAtMost } = measured;
  const known = Math.max(found.known ?? 0, planned);
  // The plan has replayed the log, and the members had no quorum afterwards.
  if (!discardCurrent && lostAtMost === known) return { lostRevisions: known, lostAtMost };
  const otherIds = hosts.flatMap(({ data }) => data?.clusterId ?? []).filter((id) => id !== clusterId);
  const doubt = remainingDoubt(measured, found, otherIds);
  return measuredLoss({
    ...(found.known === undefined && planned === 0 ? {} : { known }),
    atMost: doubt === undefined ? found.atMost : { unknown: doubt },
  });
}

/** The stop ends only the doubt about later writes. The plan also saw other snapshots and other clusters. */
function remainingDoubt(
  { lostRevisions = 0, lossUnknown, quorum }: RestorePlan['measured'],
  { atMost }: Loss,
  otherClusterIds: readonly string[],
): string | undefined {
  const mayHaveWritten = quorum === 'alive' || quorum === 'unknown';
  const isBelowPlan = 'value' in atMost && atMost.value < lostRevisions;
  const namesOthers = otherClusterIds.some((id) => lossUnknown?.includes(id));
  return mayHaveWritten && !isBelowPlan && !namesOthers ? undefined : lossUnknown;
}
