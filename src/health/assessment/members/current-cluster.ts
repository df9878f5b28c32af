import type { Generation } from '../../../formats/cluster/generation.ts';
import { historyStatus, type HistoryStatus } from '../../history/history-status.ts';
import { clusterOfHost, memberIdOf, servingHosts, type HostEvidence } from './evidence.ts';
import { hasWrites, isBlank } from './member-logs.ts';

type Evidence = Pick<HostEvidence, 'agent' | 'etcd' | 'clusterId' | 'memberId' | 'data'>;

/** A cluster that some hosts have data of, although it is not the current one. */
export interface OtherCluster {
  readonly clusterId: string;
  readonly agents: readonly string[];
  /** The operation that replaced this cluster. Missing if no known operation did. */
  readonly replacedBy?: string;
  /** The agents whose members serve this cluster with quorum. */
  readonly serving: readonly string[];
}

export interface ClustersOnHosts {
  /** The cluster that a restore would replace. Missing if no host has ever seen a cluster. */
  readonly clusterId?: string | undefined;
  readonly others: readonly OtherCluster[];
}

/** The hosts with data of one cluster, and the operation that replaced it. */
interface Holders {
  readonly hosts: readonly Evidence[];
  readonly replaced: Extract<HistoryStatus, { kind: 'superseded' }> | undefined;
}

/**
 * Finds the current cluster: the newest one in the restore history, even if most hosts still have data of an older one.
 * Between clusters that no known restore connects, writes decide, and then the number of hosts.
 */
export function findClusters(
  hosts: readonly Evidence[],
  generations: readonly Generation[],
): ClustersOnHosts {
  const found = holdersOfClusters(hosts, generations);
  const clusterId = currentOf(found, generations);
  const others = [...found]
    .filter(([id]) => id !== clusterId)
    .map(([id, { hosts: holders, replaced }]) => ({
      clusterId: id,
      ...(replaced === undefined ? {} : { replacedBy: replaced.by.operation }),
      agents: holders.map(({ agent }) => agent),
      serving: servingHosts(holders).map(({ agent }) => agent),
    }));
  return { clusterId, others };
}

function holdersOfClusters(
  hosts: readonly Evidence[],
  generations: readonly Generation[],
): Map<string, Holders> {
  const found = new Map<string, Holders>();
  for (const host of hosts) {
    const clusterId = clusterOfHost(host);
    if (clusterId === undefined) continue;
    const status = historyStatus({ clusterId, memberId: memberIdOf(host) }, generations);
    const known = found.get(clusterId);
    found.set(clusterId, {
      hosts: [...(known?.hosts ?? []), host],
      replaced: status.kind === 'superseded' ? status : known?.replaced,
    });
  }
  return found;
}

function currentOf(
  found: ReadonlyMap<string, Holders>,
  generations: readonly Generation[],
): string | undefined {
  const votes = new Map<string, number>();
  // Two new hosts can found an empty cluster. They must not outvote the last host with data.
  const written = new Set<string>();
  for (const [id, { hosts, replaced }] of found) {
    const newest = replaced?.newest.clusterId ?? id;
    // A start on an empty disk with another token founds a cluster that nobody has used.
    const used = hosts.filter(({ data }) => data === undefined || !isBlank(data));
    votes.set(newest, (votes.get(newest) ?? 0) + used.length);
    if (replaced !== undefined || mayHaveWrites(id, used, generations)) written.add(newest);
  }
  const [best] = [...votes].sort(
    (a, b) => Number(written.has(b[0])) - Number(written.has(a[0])) || b[1] - a[1],
  );
  // Hosts that lost their data can still know the last restore.
  return best?.[0] ?? generations.findLast(({ revokedBy }) => revokedBy === undefined)?.clusterId;
}

function mayHaveWrites(id: string, hosts: readonly Evidence[], generations: readonly Generation[]): boolean {
  const isRestored = generations.some(({ clusterId }) => clusterId === id);
  return isRestored || hosts.some(({ data }) => data === undefined || hasWrites(data));
}
