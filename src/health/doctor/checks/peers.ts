import { inviteAgainCommand, inviteAgainText, mismatchText } from '../../../base/errors/key-mismatch.ts';
import { formatDuration } from '../../../base/text/units.ts';
import type { EtcdMember } from '../../../etcd/client/grpc-calls/cluster.ts';
import type { MemberIdentity } from '../../../formats/cluster/generation.ts';
import type { LinkState } from '../../../mesh/link-table.ts';
import { clockOffset, isClockOff, type ClockSample } from '../../assessment/members/clock-offset.ts';
import { fail, ok, skipped, warn, withSubject, type Check } from './check.ts';

/** Checks the link to each peer, and the release of the peer. */
export function checkPeers(
  links: readonly LinkState[],
  release: string,
  nowMs: number,
  usesTokens = false,
): Check[] {
  if (links.length === 0) return [skipped('mesh.peer', 'no peers are configured')];
  // A host that a peer refuses cannot invite others.
  const refusing = links.find(({ peer, mismatch }) => mismatch?.knownBy === peer);
  const inviteAt = usesTokens ? (refusing === undefined ? 'here' : `on ${refusing.peer}`) : undefined;
  return links.map((link) =>
    withSubject(link.peer, checkLink(link, nowMs, inviteAt) ?? checkRelease(link, release)),
  );
}

/**
 * Returns `undefined` for a connected peer.
 *
 * @param inviteAt - Where to get a token. `undefined` if the configuration names the peers.
 */
function checkLink(link: LinkState, nowMs: number, inviteAt: string | undefined): Check | undefined {
  const usesTokens = inviteAt !== undefined;
  const id = 'mesh.peer';
  const { peer, state, since, lastError, mismatch } = link;
  if (state === 'connected') return undefined;
  if (mismatch !== undefined) return fail(id, mismatchText(mismatch, peer), `${inviteAgainText(mismatch)}.`);
  const lostDisk = `If ${peer} lost its disk, run \`${inviteAgainCommand(peer)}\` ${inviteAt ?? ''}, and the line that it prints on ${peer}.`;
  if (state === 'refused') {
    return fail(
      id,
      `the connection to ${peer} is refused: ${lastError ?? 'unknown reason'}`,
      usesTokens
        ? `Run \`lifeboat doctor\` on ${peer}. ${lostDisk}`
        : 'Compare `mesh.tls` or `mesh.secretFile`, and `agent.name`, on both hosts.',
    );
  }
  const age = formatDuration(Math.max(0, nowMs - since));
  return fail(
    id,
    `no connection to ${peer} for ${age}: ${lastError ?? 'not reached yet'}`,
    `Run \`systemctl status lifeboat.service\` on ${peer}. If the agent is running, check the firewall there${usesTokens ? `. ${lostDisk}` : ' and `mesh.peers` here.'}`,
  );
}

function checkRelease({ peer, release }: LinkState, own: string): Check {
  const id = 'mesh.peer';
  if (release !== undefined && release !== own) {
    return warn(
      id,
      `${peer} runs release ${release} of etcd-lifeboat, this host runs ${own}`,
      'Install the same release on all hosts.',
    );
  }
  return ok(id, `${peer} is connected${release === undefined ? '' : `, release ${release}`}`);
}

export interface MemberCoverage {
  readonly clusterId: string;
  readonly members: readonly Pick<EtcdMember, 'id' | 'name' | 'peerUrls'>[];
  readonly ownMemberId: string;
  /** By the name of the peer. `undefined` if its member is unknown. */
  readonly memberOfPeer: ReadonlyMap<string, MemberIdentity | undefined>;
  /** Whether new hosts join with a token. Otherwise, the configuration names them. */
  readonly usesTokens: boolean;
}

/** Checks that each member of etcd has an agent on its host. A restore needs all hosts. */
export function checkMembers(found: MemberCoverage): Check {
  const id = 'mesh.members';
  const { clusterId, members, ownMemberId, memberOfPeer, usesTokens } = found;
  // After a restore or a replacement, a peer reports its new member within seconds.
  const current = [...memberOfPeer].map(([peer, member]) => ({
    peer,
    memberId: member?.clusterId === clusterId ? member.memberId : undefined,
  }));
  const covered = new Set([ownMemberId, ...current.map(({ memberId }) => memberId)]);
  const left = members.filter((member) => !covered.has(member.id));
  const unknown = current.filter(({ memberId }) => memberId === undefined).map(({ peer }) => peer);
  if (left.length === 0) return ok(id, `each of the ${members.length} members of etcd has an agent`);
  const named = left
    .map(({ name, peerUrls }) => `${name || 'a new member'} (${peerUrls.join(', ')})`)
    .join(', ');
  if (left.length <= unknown.length)
    return skipped(
      id,
      `${unknown.join(', ')} did not report a member yet, so it is unknown whose agent ${named} has`,
    );
  return fail(
    id,
    `${left.length === 1 ? 'a member' : `${left.length} members`} of etcd without an agent: ${named}. A restore needs the agents of all members`,
    usesTokens
      ? 'Run `lifeboat invite` here, and the line that it prints on the host of the member.'
      : 'Install the agent on the host of the member, and add it to `mesh.peers` on all hosts.',
  );
}

/** Checks the clock of a peer. Offsets within the measurement error are ignored. */
export function checkClock(peer: string, samples: readonly ClockSample[]): Check {
  const { offsetMs, errorMs } = clockOffset(samples);
  const direction = offsetMs < 0 ? 'behind' : 'ahead';
  const size = formatDuration(Math.abs(offsetMs));
  const found = `the clock of ${peer} is ${size} ${direction}, ± ${formatDuration(errorMs)}`;
  const check = isClockOff(samples)
    ? warn(
        'mesh.clock',
        found,
        'Check the time synchronization on both hosts: `timedatectl`. The ages of snapshots and certificates depend on the clocks.',
      )
    : ok('mesh.clock', found);
  return withSubject(peer, check);
}
