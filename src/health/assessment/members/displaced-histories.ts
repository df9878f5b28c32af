import { hasSameName } from '../../../backup/archive/piece-names.ts';
import type { HostRecords } from '../../../backup/histories/map-histories.ts';
import { awaitsDecision, withoutEnded, type EndedHistory } from '../../../formats/cluster/history.ts';
import { mergeEnded } from '../../history/ended-histories.ts';
import { servingHosts, type HostEvidence } from './evidence.ts';

/** Returns what the hosts have recorded, for the map of histories. */
export function recordsOfHosts({
  hosts = [],
  clusterId,
  generations,
  displaced = [],
  newest,
}: Assessed): HostRecords {
  const present = hosts.flatMap(({ histories }) => histories?.present ?? []);
  return { clusterId, generations, present, ended: allEndedIn(hosts), displaced, revision: newest?.revision };
}

export interface Assessed extends Pick<HostRecords, 'generations'> {
  readonly clusterId?: string | undefined;
  readonly hosts?: readonly HostEvidence[];
  readonly displaced?: readonly EndedHistory[];
  readonly newest?: { readonly revision: number };
}

/** A host that is behind still has the end of a history to which the cluster has come back. */
function allEndedIn(hosts: readonly HostEvidence[]): EndedHistory[] {
  const serving = servingHosts(hosts).flatMap(({ histories }) => histories ?? []);
  const isBack = (one: EndedHistory): boolean =>
    serving.length > 0 && serving.every(({ present }) => hasSameName(one, present));
  return mergeEnded(...hosts.map(({ histories }) => histories?.ended ?? [])).filter((each) => !isBack(each));
}

/** Returns the histories that a cluster replaced, as its hosts know them. */
export function endedHistoriesOf(
  hosts: readonly HostEvidence[],
  clusterId: string | undefined,
): EndedHistory[] {
  return allEndedIn(hosts).filter(({ nextClusterId }) => nextClusterId === clusterId);
}

/**
 * Returns the ended histories whose data counts only if the operator names it. An undecided one
 * still counts while nobody has written to the new one, and while no history has quorum and a
 * member still has the old one.
 */
export function displacedHistoriesOf(
  hosts: readonly HostEvidence[],
  clusterId: string | undefined,
): EndedHistory[] {
  const ended = endedHistoriesOf(hosts, clusterId);
  const isIn = ({ histories, data }: HostEvidence, one: EndedHistory): boolean =>
    data?.clusterId === one.clusterId && hasSameName(one, histories?.present);
  const isWritten = hosts.some((host) => {
    const members = ended.some((one) => isIn(host, one)) ? [] : [host.etcd, host.data];
    return [...members, ...withoutEnded(host.snapshots, ended)].some(
      (each) => each?.clusterId === clusterId && (each?.revision ?? 0) > 1,
    );
  });
  const isLeft = (one: EndedHistory): boolean =>
    servingHosts(hosts).length > 0 || !hosts.some((host) => isIn(host, one));
  return ended.filter((one) => !awaitsDecision(one) || (isWritten && isLeft(one)));
}

/** Returns the evidence without the snapshots of some histories. Their revisions say nothing. */
export function withoutSnapshotsOf(
  hosts: readonly HostEvidence[],
  ended: readonly EndedHistory[],
): readonly HostEvidence[] {
  return ended.length === 0
    ? hosts
    : hosts.map((host) => ({ ...host, snapshots: withoutEnded(host.snapshots, ended) }));
}
