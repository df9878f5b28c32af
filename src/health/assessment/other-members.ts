import type { HostEvidence } from './evidence.ts';

type Evidence = Pick<HostEvidence, 'peerUrls' | 'etcd' | 'knownMembers'>;

/**
 * Returns the URLs of known members that run on none of the hosts. Such a member can be running, so a restore probes
 * these URLs first.
 *
 * @param sources - The hosts whose member lists are read.
 */
export function urlsOfOtherMembers(hosts: readonly Evidence[], sources = hosts): string[] {
  const own = new Set(hosts.flatMap((host) => host.peerUrls));
  const members = sources.flatMap((host) => host.etcd?.members ?? host.knownMembers);
  const others = members.filter((member) => !member.peerUrls.some((url) => own.has(url)));
  return [...new Set(others.flatMap((member) => [...member.peerUrls, ...member.clientUrls]))].sort();
}
