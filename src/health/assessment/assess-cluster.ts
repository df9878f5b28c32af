import type { Generation } from '../../formats/generation.ts';
import type { SnapshotPosition } from '../history/ancestry.ts';
import { generationsOf } from '../history/merge-generations.ts';
import { assessLoss, type Loss } from './assess-loss.ts';
import { assessQuorum } from './assess-quorum.ts';
import { findClusters, type ClustersOnHosts } from './current-cluster.ts';
import type { Answer, ClusterEvidence } from './evidence.ts';
import { findContradictions } from './find-contradictions.ts';
import { findNewestData, type NewestData } from './newest-data.ts';

/** What is known about a cluster before a restore. */
export interface ClusterAssessment extends ClustersOnHosts {
  /** Whether the cluster has quorum. */
  readonly quorum: Answer<boolean>;
  readonly generations: readonly Generation[];
  /** Missing if no host has data of the current cluster. */
  readonly newest?: NewestData;
  /** One sentence for each contradiction in the evidence. */
  readonly contradictions: readonly string[];
}

/** Assesses the cluster from the facts of all hosts. Pure. */
export function assessCluster(evidence: ClusterEvidence): ClusterAssessment {
  const { hosts } = evidence;
  const generations = generationsOf(hosts);
  const { clusterId, others } = findClusters(hosts, generations);
  const quorum = assessQuorum(clusterId, evidence, generations);
  const newest =
    clusterId === undefined ? undefined : findNewestData({ clusterId, hosts, quorum, generations });
  return {
    clusterId,
    others,
    quorum,
    generations,
    ...(newest === undefined ? {} : { newest }),
    contradictions: findContradictions(hosts, others),
  };
}

/** Returns what a restore from this snapshot loses. */
export function lossOf(
  { clusterId, newest, generations }: ClusterAssessment,
  snapshot: SnapshotPosition,
): Loss {
  return assessLoss({ snapshot, clusterId, newest, generations });
}
