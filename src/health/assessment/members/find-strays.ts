import { majorityOf } from '../../../base/majority.ts';
import type { KnownMember } from '../../../formats/cluster/generation.ts';
import { isWipedHost, type ClusterEvidence, type HostEvidence } from './evidence.ts';
import { homeOf, type Home } from './member-homes.ts';
import { hasWrites } from './member-logs.ts';

// A stray is a host that lost its data, after which its etcd founded a cluster of one member: kubeadm gives the first
// node such an `--initial-cluster`. That cluster can have the IDs of the real one, and an API server writes to it at once.
// So neither IDs nor writes show the accident. The member lists do, or the agent's record of the earlier log.

/** Whether a member list has this host beside other members. */
export function listsAmongOthers(
  members: readonly KnownMember[],
  host: Home,
  hosts: readonly Home[] = [host],
): boolean {
  // An entry without a name never started.
  return members.length > 1 && members.some((one) => one.name !== '' && homeOf(one, hosts) === host);
}

/** Returns the hosts that know the earlier cluster of a stray, itself included. None for any other host. */
export function witnessesAgainst(host: HostEvidence, hosts: readonly HostEvidence[]): HostEvidence[] {
  if (host.data?.isFoundedAlone !== true) return [];
  const { isFoundedAgain = false } = host.data;
  return hosts.filter(
    (other) =>
      (isFoundedAgain && other === host) ||
      [other.etcd?.members ?? [], other.knownMembers].some((members) =>
        listsAmongOthers(members, host, hosts),
      ),
  );
}

/**
 * Whether the agent may stop a stray without the operator. If no witness has data, the operator may be setting up all
 * hosts anew.
 *
 * @param hostCount - The number of configured hosts.
 */
export function mayFenceStray(witnesses: readonly HostEvidence[], hostCount: number): boolean {
  const hasRealData = (host: HostEvidence): boolean =>
    host.data !== undefined && host.data.isFoundedAlone !== true && !isWipedHost(host);
  return witnesses.length >= majorityOf(hostCount) && witnesses.some(hasRealData);
}

/** Returns the evidence with each stray as a wiped host. Its etcd then proves no quorum, and its data is not chosen. */
export function withStraysWiped(evidence: ClusterEvidence): ClusterEvidence {
  const { hosts } = evidence;
  const asWiped = (host: HostEvidence): HostEvidence => {
    const { etcd: _etcd, memberId: _memberId, clusterId, data, ...rest } = host;
    if (data === undefined || witnessesAgainst(host, hosts).length === 0) return host;
    // Without another source, a restore must still name a cluster that it replaces.
    const isOnlySource = hosts.every(
      (other) => other.clusterId === undefined || witnessesAgainst(other, hosts).length > 0,
    );
    return {
      ...rest,
      found: 'stopped',
      isWiped: true,
      isLogMissing: true,
      ...(isOnlySource ? { clusterId: host.histories?.present.clusterId ?? clusterId } : {}),
      stray: { revision: data.revision, hasWrites: hasWrites(data) },
    };
  };
  return { ...evidence, hosts: hosts.map(asWiped) };
}

export function strayText(host: string): string {
  return `${host} lost its data, and its etcd then founded a new cluster of one member`;
}

/** Returns what is given up with the cluster of a stray. `undefined` if nothing was written to it. */
export function lossOfStray({ agent, stray }: HostEvidence): string | undefined {
  return stray?.hasWrites === true
    ? `what clients wrote to the new cluster of ${agent}, up to revision ${stray.revision}`
    : undefined;
}
