import type { KnownMember } from '../../../formats/cluster/generation.ts';
import type { HostEvidence } from './evidence.ts';
import { hasUrlOf, homeOf, type Home } from './member-homes.ts';

type Evidence = Home & Pick<HostEvidence, 'found' | 'knownMembers'>;

/**
 * Returns the URLs of known members that run on none of the hosts. Such a member can be running, so a restore probes
 * these URLs first.
 *
 * @param sources - The hosts whose member lists are read.
 */
export function urlsOfOtherMembers(hosts: readonly Evidence[], sources = hosts): string[] {
  return urlsOf(sources, (member) => homeOf(member, hosts) === undefined);
}

/** Returns the URLs at which a member can run that no agent reports. */
export function urlsToProbe(hosts: readonly Evidence[]): string[] {
  return urlsOf(hosts, (member) => {
    const home = homeOf(member, hosts);
    return home === undefined || mayRunElsewhere(member, home);
  });
}

/** Whether an etcd at the URL of the member would be another machine: one that had this name before. */
export function mayRunElsewhere(member: KnownMember, home: Evidence): boolean {
  return !hasUrlOf(home, member) && (home.found === 'absent' || home.found === 'stopped');
}

function urlsOf(sources: readonly Evidence[], isWanted: (member: KnownMember) => boolean): string[] {
  const members = sources.flatMap((host) => host.etcd?.members ?? host.knownMembers).filter(isWanted);
  return [...new Set(members.flatMap((member) => [...member.peerUrls, ...member.clientUrls]))].sort();
}
