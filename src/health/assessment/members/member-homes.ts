import type { KnownMember } from '../../../formats/cluster/generation.ts';
import { memberIdOf, type HostEvidence } from './evidence.ts';

export type Home = Pick<HostEvidence, 'memberName' | 'peerUrls' | 'etcd' | 'memberId'>;
type Member = Pick<KnownMember, 'id' | 'name' | 'peerUrls'>;

/**
 * Returns the host on which a member belongs, with or without its data.
 *
 * The peer URL decides first. The member list can spell a URL differently than the host, for
 * example with a name for an address. Then the member's name decides, or its ID if it has no name.
 * Data under another name is a copy, and the member can run elsewhere.
 */
export function homeOf<Host extends Home>(member: Member, hosts: readonly Host[]): Host | undefined {
  const isNamed = (host: Host): boolean =>
    member.name === ''
      ? member.id !== undefined && member.id === memberIdOf(host)
      : member.name === host.memberName;
  return hosts.find((host) => hasUrlOf(host, member)) ?? hosts.find(isNamed);
}

export function hasUrlOf(host: Pick<Home, 'peerUrls'>, member: Pick<Member, 'peerUrls'>): boolean {
  return member.peerUrls.some((url) => host.peerUrls.includes(url));
}
