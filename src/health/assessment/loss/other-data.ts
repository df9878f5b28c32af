import { majorityOf } from '../../../base/majority.ts';
import type { Generation } from '../../../formats/cluster/generation.ts';
import type { OtherCluster } from '../members/current-cluster.ts';
import type { HostEvidence } from '../members/evidence.ts';
import { hasWrites } from '../members/member-logs.ts';
import { findNewestData, type NewestData } from './newest-data.ts';

/** The data of a cluster that is not the current one. A restore replaces it too. */
export interface OtherData {
  readonly clusterId: string;
  readonly newest: NewestData;
}

interface OtherClusters {
  readonly others: readonly OtherCluster[];
  readonly hosts: readonly HostEvidence[];
  readonly generations: readonly Generation[];
}

/** Returns the other clusters that can have writes which no earlier restore has discarded. */
export function findOtherData({ others, hosts, generations }: OtherClusters): OtherData[] {
  return others.flatMap((other) => {
    const { clusterId, agents } = other;
    const holders = hosts
      .filter(({ agent }) => agents.includes(agent))
      .map((host) => ({ ...host, snapshots: [] }));
    const quorum = { unknown: 'it is not the current cluster' };
    const newest = findNewestData({ clusterId, hosts: holders, quorum, generations });
    if (newest === undefined) return [];
    const isUsed = newest.revision > 1 || (newest.logEnd !== undefined && hasWrites(newest.logEnd));
    return isUsed && mayHaveContinued(other, newest, generations) ? [{ clusterId, newest }] : [];
  });
}

/** A replaced cluster can go on if the restore left out a majority of its members. */
function mayHaveContinued(
  { replacedBy, agents, serving }: OtherCluster,
  { logEnd }: NewestData,
  generations: readonly Generation[],
): boolean {
  if (replacedBy === undefined || serving.length > 0) return true;
  const voters = logEnd?.members.filter(({ isLearner }) => isLearner !== true).length ?? Infinity;
  const restored = generations.find(({ operation }) => operation === replacedBy)?.members?.length ?? voters;
  return agents.length >= majorityOf(voters) || voters - restored >= majorityOf(voters);
}
