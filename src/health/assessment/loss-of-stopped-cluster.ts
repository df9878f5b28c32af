import type { Generation } from '../../formats/generation.ts';
import type { SnapshotPosition } from '../history/ancestry.ts';
import { assessLoss } from './assess-loss.ts';
import type { HostEvidence } from './evidence.ts';
import type { MeasuredLoss } from './loss-text.ts';
import { measuredLoss } from './measured-loss.ts';
import { findNewestData } from './newest-data.ts';

interface StoppedCluster {
  readonly clusterId: string;
  /** The hosts with their data, as the operation set it aside. */
  readonly hosts: readonly Pick<HostEvidence, 'agent' | 'peerUrls' | 'data'>[];
  readonly generations: readonly Generation[];
}

/** Returns what a finished restore lost, from the data of the members that it stopped. */
export function lossOfStoppedCluster(
  { clusterId, hosts, generations }: StoppedCluster,
  snapshot: SnapshotPosition,
): MeasuredLoss {
  const newest = findNewestData({
    ...{ clusterId, generations },
    hosts: hosts.map((host) => ({ ...host, knownMembers: [], snapshots: [] })),
    quorum: { value: false, source: 'the restore stopped all members' },
  });
  return measuredLoss(assessLoss({ snapshot, clusterId, newest, generations }));
}
