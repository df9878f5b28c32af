import { identifyCluster } from '../../etcd/data-directory/restored-cluster.ts';
import { lookupOf } from './etcd-settings.ts';
import type { FoundEtcd } from './found-etcd.ts';

/** Returns the ID of the cluster that etcd would found if it started without data. `undefined` if it would found none. */
export function clusterOfEmptyStart({
  launch,
  settings,
}: Pick<FoundEtcd, 'launch' | 'settings'>): string | undefined {
  const look = lookupOf(launch);
  const { initialCluster } = settings;
  if (look('initial-cluster-state')?.value === 'existing' || initialCluster.length === 0) return undefined;
  const members = [...new Set(initialCluster.map(({ name }) => name))].map((name) => ({
    name,
    peerUrls: initialCluster.filter((pair) => pair.name === name).map(({ url }) => url),
  }));
  return identifyCluster({ token: look('initial-cluster-token')?.value ?? 'etcd-cluster', members })
    .clusterId;
}
