import type { SnapshotPosition } from '../../backup/histories/ancestry.ts';
import type { Generation } from '../../formats/cluster/generation.ts';
import { LOSS_OF_ENDED, withoutEnded, type EndedHistory } from '../../formats/cluster/history.ts';
import { generationsOf } from '../history/merge-generations.ts';
import { assessLoss, hasLogEnd, isLogReplaced, type Loss } from './loss/assess-loss.ts';
import { findLostAuth } from './loss/lost-auth.ts';
import { findNewestData, type NewestData } from './loss/newest-data.ts';
import { findOtherData, type OtherData } from './loss/other-data.ts';
import { findClusters, type ClustersOnHosts } from './members/current-cluster.ts';
import { displacedHistoriesOf, withoutSnapshotsOf } from './members/displaced-histories.ts';
import type { Answer, ClusterEvidence, HostEvidence } from './members/evidence.ts';
import { findContradictions } from './members/find-contradictions.ts';
import { lossOfStray, withStraysWiped } from './members/find-strays.ts';
import { assessQuorum } from './quorum/assess-quorum.ts';

/** What is known about a cluster before a restore. */
export interface ClusterAssessment extends ClustersOnHosts {
  /** Whether the cluster has quorum. */
  readonly quorum: Answer<boolean>;
  readonly generations: readonly Generation[];
  /** See `displacedHistoriesOf`. `hosts` lack their snapshots. */
  readonly displaced: readonly EndedHistory[];
  /** Missing if no host has data of the current cluster. */
  readonly newest?: NewestData;
  /** The other clusters that can have writes of their own. */
  readonly otherData: readonly OtherData[];
  readonly hosts: readonly HostEvidence[];
  /** One sentence for each contradiction in the evidence. */
  readonly contradictions: readonly string[];
}

/** Assesses the cluster from the facts of all hosts. Pure. */
export function assessCluster(collected: ClusterEvidence): ClusterAssessment {
  const evidence = withStraysWiped(collected);
  const generations = generationsOf(evidence.hosts);
  const { clusterId, others } = findClusters(evidence.hosts, generations);
  const displaced = displacedHistoriesOf(evidence.hosts, clusterId);
  const hosts = withoutSnapshotsOf(evidence.hosts, displaced);
  const quorum = assessQuorum(clusterId, evidence, generations);
  const newest =
    clusterId === undefined ? undefined : findNewestData({ clusterId, hosts, quorum, generations });
  return {
    clusterId,
    others,
    quorum,
    generations,
    displaced,
    ...(newest === undefined ? {} : { newest }),
    otherData: findOtherData({ others, hosts, generations }),
    hosts,
    contradictions: findContradictions(hosts, others),
  };
}

/** Whether a snapshot has all entries of the newest log of a member. */
export function hasNewestLog({ clusterId, newest }: ClusterAssessment, snapshot: SnapshotPosition): boolean {
  return newest !== undefined && !isLogReplaced(snapshot, clusterId, newest) && hasLogEnd(snapshot, newest);
}

/** Returns what a restore from this snapshot loses, in the current cluster and in every other one on the hosts. */
export function lossOf(assessment: ClusterAssessment, snapshot: SnapshotPosition): Loss {
  const { clusterId, newest, generations, otherData, hosts, displaced } = assessment;
  if (withoutEnded([snapshot], displaced).length === 0)
    return {
      atMost: { unknown: LOSS_OF_ENDED },
    };
  const loss = assessLoss({ snapshot, clusterId, newest, generations });
  const auth = findLostAuth({ snapshot, clusterId, newest, hosts });
  const ofCurrent = auth === undefined ? loss : { ...loss, auth };
  const ofStrays = hosts.flatMap((host) => lossOfStray(host) ?? []);
  if (otherData.length + ofStrays.length === 0) return ofCurrent;
  const counts = [loss, ...otherData.map((other) => assessLoss({ ...other, snapshot, generations }))].flatMap(
    ({ known }) => known ?? [],
  );
  const reasons = [
    ...otherData.map(
      ({ clusterId: id, newest: { source, revision } }) =>
        `${source} has revision ${revision} of cluster ${id}, whose writes the restore discards too`,
    ),
    ...ofStrays.map((lost) => `the restore also discards ${lost}`),
  ];
  return {
    ...ofCurrent,
    ...(counts.length === 0 ? {} : { known: Math.max(...counts) }),
    atMost: { unknown: [...('unknown' in loss.atMost ? [loss.atMost.unknown] : []), ...reasons].join('; ') },
  };
}
