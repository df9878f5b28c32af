import type { Generation } from '../../formats/generation.ts';
import type { RestorePlan } from '../../formats/restore-plan.ts';
import { assessLoss } from './assess-loss.ts';
import type { HostEvidence } from './evidence.ts';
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
    ...{ clusterId, generations },
    hosts: hosts.map((host) => ({ ...host, knownMembers: [], snapshots: [snapshot] })),
    quorum: { value: false, source: 'the restore stopped all members' },
  });
  const { known, atMost } = assessLoss({ snapshot, clusterId, newest, generations });
  const { lostRevisions: planned = 0, lostAtMost, lossUnknown, quorum } = measured;
  // The plan has replayed the log, and the members had no quorum afterwards.
  const isSettled = !discardCurrent && lostAtMost === planned && (known ?? 0) <= planned;
  if (isSettled) return { lostRevisions: planned, lostAtMost };
  // The stop ends only the doubt about later writes. The plan also saw other snapshots and other clusters.
  const mayHaveWritten = quorum === 'alive' || quorum === 'unknown';
  const hasOthers = hosts.some(
    ({ data }) =>
      data !== undefined && data.clusterId !== clusterId && lossUnknown?.includes(data.clusterId) === true,
  );
  const isBelowPlan = 'value' in atMost && atMost.value < planned;
  const staysUnknown = lossUnknown !== undefined && (!mayHaveWritten || hasOthers || isBelowPlan);
  return measuredLoss({
    ...(known === undefined && planned === 0 ? {} : { known: Math.max(known ?? 0, planned) }),
    atMost: staysUnknown ? { unknown: lossUnknown } : atMost,
  });
}
