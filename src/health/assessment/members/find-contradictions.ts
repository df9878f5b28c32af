import { committedRevisionOf } from '../../../formats/snapshot/committed-revision.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import type { OtherCluster } from './current-cluster.ts';
import { clusterOfHost, memberIdOf, type HostEvidence } from './evidence.ts';
import { strayText } from './find-strays.ts';

/** Returns one sentence for each fact that contradicts another one, or that a restore would hide. */
export function findContradictions(
  hosts: readonly HostEvidence[],
  others: readonly OtherCluster[],
): string[] {
  const strays = hosts
    .filter(({ stray }) => stray !== undefined)
    .map(({ agent }) => `${strayText(agent)}. The restore stops that cluster, and sets its data aside.`);
  return [...strays, ...others.map(otherClusterText), ...copiedMembers(hosts), ...differentSnapshots(hosts)];
}

function otherClusterText({ clusterId, agents, replacedBy }: OtherCluster): string {
  const why = replacedBy === undefined ? 'no known restore connects the two' : `${replacedBy} replaced it`;
  return `${agents.join(', ')}: the data belongs to cluster ${clusterId}, not to the current cluster (${why}).`;
}

/** Two hosts with the same member ID: a disk or a directory was copied. */
function copiedMembers(hosts: readonly HostEvidence[]): string[] {
  const owners = new Map<string, string[]>();
  for (const host of hosts) {
    const memberId = memberIdOf(host);
    const key = `${clusterOfHost(host) ?? ''} ${memberId ?? ''}`;
    if (memberId !== undefined) owners.set(key, [...(owners.get(key) ?? []), host.agent]);
  }
  return [...owners]
    .filter(([, agents]) => agents.length > 1)
    .map(
      ([key, agents]) => `${agents.join(' and ')} have data of the same member (${key.split(' ')[1] ?? ''}).`,
    );
}

/** Two members that have different keys at the same revision: at least one database is corrupted. */
function differentSnapshots(hosts: readonly HostEvidence[]): string[] {
  const byRevision = new Map<string, Map<number, SnapshotManifest>>();
  for (const manifest of hosts.flatMap(({ snapshots }) => snapshots)) {
    const { hashKv, clusterId, grade } = manifest;
    if (hashKv === undefined || clusterId === undefined || grade === 'failed') continue;
    if (committedRevisionOf(manifest) < hashKv.revision) continue;
    const key = `${clusterId} ${hashKv.revision} ${hashKv.compactRevision}`;
    const hashes = byRevision.get(key) ?? new Map<number, SnapshotManifest>();
    byRevision.set(key, hashes.set(hashKv.hash, manifest));
  }
  return [...byRevision.values()]
    .filter((hashes) => hashes.size > 1)
    .map((hashes) => {
      const ids = [...hashes.values()].map(({ id }) => id);
      return `Snapshots ${ids.join(' and ')} have the same revision but different keys: a member is corrupted. Compare them with \`lifeboat snapshot diff\`.`;
    });
}
