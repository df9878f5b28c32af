import { AgentError } from '../../base/errors/agent-error.ts';
import { majorityOf } from '../../base/majority.ts';
import type { MemberIdentity } from '../../formats/cluster/generation.ts';
import type { JoinDecision, MemberFacts } from '../../formats/recovery/membership.ts';
import { REJOIN_COMMAND } from '../../health/advice/commands/commands.ts';
import { listsAmongOthers } from '../../health/assessment/members/find-strays.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';
import { requireQuorumWithout } from '../../health/assessment/quorum/remaining-quorum.ts';
import type { HistoryStatus } from '../../health/history/history-status.ts';
import type { EtcdRun } from './assess-etcd.ts';
import { agentsOfMember, namedMember, type KnownHosts } from './lost-hosts.ts';

export type JoinInput = (
  | { readonly kind: 'rejoin'; readonly enlarge?: boolean }
  | { readonly kind: 'replace'; readonly name: string }
) & {
  /** The operator allows to stop an etcd that has a process but does not respond. */
  readonly stopEtcd?: boolean;
};

export interface JoinCircumstances extends KnownHosts {
  readonly memberName: string;
  readonly peerUrls: readonly string[];
  /** The identity of the data on this host, if any. */
  readonly identity: MemberIdentity | undefined;
  /** The members that this host had, from the restore history and from the records of the peers. */
  readonly formerMembers?: readonly MemberIdentity[];
  readonly status: HistoryStatus | undefined;
  /** Whether the data or WAL directory has data, even if its identity cannot be read. */
  readonly hasData: boolean;
  /** The revision of the stopped member on this host. Missing if it cannot be read. */
  readonly committedRevision?: number | undefined;
  /** Whether etcd runs on this host. */
  readonly localEtcd: EtcdRun;
  /** Set if etcd created the data on an empty disk. `blank`: it never had a leader. `empty`: it has no writes. */
  readonly unused?: 'blank' | 'empty' | undefined;
  /** See `isFoundedAlone`. */
  readonly isFoundedAlone?: boolean;
  /** Whether the agent already knows that this host is a stray. */
  readonly isStray?: boolean;
}

type Member = NonNullable<MemberFacts['etcd']>['members'][number];
type Serving = MemberFacts & { readonly etcd: NonNullable<MemberFacts['etcd']> };

/**
 * Decides how this host becomes a member, from the operator's request and the collected facts.
 * Pure.
 *
 * @throws {AgentError} `MEMBER_CURRENT`, `MEMBER_ALIVE`, `MEMBER_UNKNOWN`, `MEMBER_NO_QUORUM`,
 *   `MEMBER_NO_ROOM`, `MEMBER_FORK`, `MEMBER_AHEAD`.
 */
export function decideJoin(input: JoinInput, circumstances: JoinCircumstances): JoinDecision {
  const found = withStrayWiped(circumstances);
  const serving = servingPeers(input, found);
  const [first] = serving;
  const { clusterId, members } = first.etcd;
  const { stopsEtcd, seen } = withStoppableEtcd(input, found, clusterId);
  const current = currentMember(seen, clusterId, members);
  refuseIfRunning(seen, clusterId, current);
  refuseIfAhead(seen, serving);
  const named = lostMembers(input, members, current, seen);
  const former = current === undefined ? formerEntry(members, named, { ...seen, clusterId }) : [];
  const lost = [...named, ...former];
  const { remove, reuse } = conflictingEntries(members, lost, seen);
  requireQuorumWithout(remove, members, { clusterId, peers: seen.peers });
  const left = members.filter(({ id }) => !remove.some((gone) => gone.id === id) && id !== reuse?.id);
  const asLearner =
    reuse === undefined ? canAddLearner(left, healthyVoters(left, serving)) : reuse.isLearner === true;
  return {
    kind: input.kind,
    clusterId,
    memberName: seen.memberName,
    peerUrls: [...seen.peerUrls],
    remove,
    ...(reuse === undefined ? {} : { reuse: reuse.id }),
    asLearner,
    voters: left.filter(({ isLearner }) => isLearner !== true).length + 1,
    through: serving.map(({ agent }) => agent).sort(),
    ...(seen.identity === undefined ? {} : { replaces: seen.identity }),
    ...whyDown(seen, current),
    ...(stopsEtcd ? { stopsEtcd } : {}),
    ...agentsToForget(remove, seen),
  };
}

/** A stray joins like a host without data, although its etcd can run and have a quorum of its own. */
function withStrayWiped(found: JoinCircumstances): JoinCircumstances {
  const { isFoundedAlone = false, isStray = false, memberName, peerUrls, peers } = found;
  const own = { memberName, peerUrls: [...peerUrls] };
  const isListed = peers.some(({ etcd }) => listsAmongOthers(etcd?.members ?? [], own));
  if (!isStray && !(isFoundedAlone && isListed)) return found;
  return { ...withFailedEtcd(found), identity: undefined, hasData: false, unused: undefined };
}

/** Counts etcd as failed if the join may stop it: with the consent of the operator, or if it has only waited for peers. */
function withStoppableEtcd(
  { stopEtcd = false }: JoinInput,
  found: JoinCircumstances,
  clusterId: string,
): { readonly stopsEtcd: boolean; readonly seen: JoinCircumstances } {
  const { runs } = found.localEtcd;
  const isForeign = hasUnusedCluster(found, clusterId);
  if (found.unused === 'blank' && (runs !== 'yes' || isForeign))
    return { stopsEtcd: false, seen: withFailedEtcd(found) };
  const stopsEtcd = stopEtcd && (runs === 'unknown' || (runs === 'yes' && isForeign));
  return { stopsEtcd, seen: stopsEtcd ? withFailedEtcd(found) : found };
}

/** Whether the data on this host is that of another cluster, which nobody has used. */
function hasUnusedCluster({ unused, identity }: JoinCircumstances, clusterId: string): boolean {
  return unused !== undefined && identity !== undefined && identity.clusterId !== clusterId;
}

function agentsToForget(
  remove: JoinDecision['remove'],
  seen: JoinCircumstances,
): Pick<JoinDecision, 'forget'> {
  const forget = [...new Set(remove.flatMap((member) => agentsOfMember(member, seen)))];
  return forget.length === 0 ? {} : { forget };
}

function withFailedEtcd(seen: JoinCircumstances): JoinCircumstances {
  const { evidence } = seen.localEtcd;
  return { ...seen, localEtcd: { runs: 'no', cause: 'failed', evidence } };
}

/** Set if the data on this host may still be good, because no newer cluster replaced it. */
function whyDown(
  { hasData, identity, localEtcd }: JoinCircumstances,
  current: Member | undefined,
): Pick<JoinDecision, 'etcdIs'> {
  const mayBeGood = current !== undefined || (hasData && identity === undefined);
  return mayBeGood && localEtcd.runs === 'no' ? { etcdIs: localEtcd.cause } : {};
}

/** Returns the peers whose members serve the target cluster with quorum. */
function servingPeers(input: JoinInput, seen: JoinCircumstances): [Serving, ...Serving[]] {
  const { status: standing, peers } = seen;
  if (standing?.kind === 'fork') {
    const operations = standing.generations.map(({ operation }) => operation).join(' and ');
    throw new AgentError(
      'MEMBER_FORK',
      `restores ${operations} replaced the same cluster, so the agent cannot choose which one to join`,
    );
  }
  const serving = peers.filter(
    (peer): peer is Serving => quorumOfMember(peer.etcd) === 'yes' && peer.etcd?.isLearner === false,
  );
  const wanted = standing?.kind === 'superseded' ? standing.newest.clusterId : undefined;
  const clusters = [...new Set(serving.map(({ etcd }) => etcd.clusterId))];
  const clusterId = wanted ?? onlyCluster(clusters, seen);
  const [first, ...others] = serving.filter(({ etcd }) => etcd.clusterId === clusterId);
  if (first !== undefined) return [first, ...others];
  const found =
    clusters.length === 0
      ? 'no connected peer serves a cluster with quorum'
      : `peers serve ${clusters.join(' and ')}`;
  const needed = wanted === undefined ? `one cluster to ${input.kind}` : `cluster ${wanted}`;
  throw new AgentError('MEMBER_NO_QUORUM', `this host needs ${needed}, but ${found}`);
}

function onlyCluster(served: readonly string[], seen: JoinCircumstances): string | undefined {
  // Other new hosts can serve the empty cluster of this one.
  const real = served.length === 1 ? served : served.filter((id) => hasUnusedCluster(seen, id));
  return real.length === 1 ? real[0] : undefined;
}

/**
 * Returns the listed member to which the data on this host belongs. A copy of the data of a member
 * that runs on another host does not count.
 */
function currentMember(
  { identity, peers }: JoinCircumstances,
  clusterId: string,
  members: readonly Member[],
): Member | undefined {
  if (identity?.clusterId !== clusterId) return undefined;
  const isCopy = peers.some(
    ({ etcd }) => etcd?.clusterId === clusterId && etcd.memberId === identity.memberId,
  );
  return isCopy ? undefined : members.find(({ id }) => id === identity.memberId);
}

/**
 * @throws {AgentError} `MEMBER_CURRENT` or `MEMBER_ALIVE` if etcd runs or may run on this host, or if
 *   its data belongs to an unrelated cluster.
 */
function refuseIfRunning(seen: JoinCircumstances, clusterId: string, current: Member | undefined): void {
  const { localEtcd, status: standing } = seen;
  if (standing?.kind === 'superseded') return;
  if (hasUnusedCluster(seen, clusterId)) refuseFoundedCluster(localEtcd);
  else refuseUsedData(seen, clusterId, current);
}

function refuseFoundedCluster({ runs }: EtcdRun): void {
  if (runs === 'no') return;
  const message =
    'etcd on this host has founded an empty cluster. To stop it, add `--stop-etcd` to this command';
  throw new AgentError('MEMBER_ALIVE', message);
}

function refuseUsedData(
  { identity, localEtcd }: JoinCircumstances,
  clusterId: string,
  current: Member | undefined,
): void {
  if (current !== undefined && localEtcd.runs === 'yes') {
    throw new AgentError(
      'MEMBER_CURRENT',
      `this host already has the data of member ${current.id} of cluster ${clusterId}, and ${localEtcd.evidence}`,
    );
  }
  if (localEtcd.runs === 'yes') throw new AgentError('MEMBER_ALIVE', localEtcd.evidence);
  if (localEtcd.runs === 'unknown') {
    throw new AgentError(
      'MEMBER_ALIVE',
      `${localEtcd.evidence}. If etcd hangs, add \`--stop-etcd\` to this command`,
    );
  }
  if (identity === undefined || identity.clusterId === clusterId) return;
  throw new AgentError(
    'MEMBER_CURRENT',
    `the data on this host belongs to cluster ${identity.clusterId}, and no known restore replaced it with cluster ${clusterId}`,
  );
}

/**
 * Refuses if the cluster has lost data that this host still has: for example, wiped hosts formed an empty cluster with the
 * old ID.
 */
function refuseIfAhead(
  { identity, committedRevision = 0 }: JoinCircumstances,
  serving: readonly [Serving, ...Serving[]],
): void {
  const { clusterId } = serving[0].etcd;
  const revisions = serving.flatMap(({ etcd: { revision } }) => (revision === undefined ? [] : [revision]));
  if (identity?.clusterId !== clusterId || revisions.length === 0) return;
  const newest = Math.max(...revisions);
  if (committedRevision <= newest) return;
  throw new AgentError(
    'MEMBER_AHEAD',
    `the data on this host has revision ${committedRevision} of cluster ${clusterId}, but the running members have only ${newest}. The cluster has lost data`,
  );
}

interface LostMember {
  readonly member: Member;
  readonly why: string;
}

/** Returns the member that the operator named, or the one whose data etcd refuses on this host. */
function lostMembers(
  input: JoinInput,
  members: readonly Member[],
  current: Member | undefined,
  seen: JoinCircumstances,
): LostMember[] {
  const why = 'its etcd does not run, and its data is set aside';
  const own = current === undefined ? [] : [{ member: current, why }];
  if (input.kind === 'rejoin') return own;
  const member = requireDead(input.name, members, seen);
  if (current !== undefined && member !== current) {
    throw new AgentError(
      'MEMBER_CURRENT',
      `this host has the data of member ${current.name || current.id}, so it cannot replace ${input.name}. Start etcd here, or run \`${REJOIN_COMMAND}\``,
    );
  }
  return current === undefined ? [{ member, why: 'it is lost and replaced by this host' }] : own;
}

/**
 * Returns the entry of this host's lost data, if the cluster lists it under other peer URLs than the
 * configured ones: an address instead of a name, for example. Its ID counts first, then its name.
 */
function formerEntry(
  members: readonly Member[],
  lost: readonly LostMember[],
  {
    formerMembers = [],
    memberName,
    peerUrls,
    peers,
    clusterId,
  }: JoinCircumstances & { readonly clusterId: string },
): LostMember[] {
  const free = members.filter(({ id }) => ownerOf(id, peers) === undefined);
  const byId = free.find(({ id }) =>
    formerMembers.some((one) => one.clusterId === clusterId && one.memberId === id),
  );
  const byName = free.filter(({ name }) => name === memberName);
  const member = byId ?? (byName.length === 1 ? byName[0] : undefined);
  if (member === undefined || lost.some((one) => one.member === member)) return [];
  if (member.peerUrls.some((url) => peerUrls.includes(url))) return [];
  const which = byId === undefined ? 'it has the name of this host' : 'it was the member of this host';
  return [{ member, why: `${which}, but its data is not on this host` }];
}

function ownerOf(memberId: string, peers: readonly MemberFacts[]): MemberFacts | undefined {
  return peers.find((peer) => [peer.etcd?.memberId, peer.identity?.memberId].includes(memberId));
}

function requireDead(name: string, members: readonly Member[], seen: JoinCircumstances): Member {
  const named = namedMember(name, members, seen);
  const alive = seen.peers.find(({ etcd }) => etcd?.memberId === named.id);
  if (alive === undefined) return named;
  throw new AgentError('MEMBER_ALIVE', `member ${name} (${named.id}) is running on ${alive.agent}`);
}

/**
 * Finds the member entries to remove, and an unused entry of this host. No other entry may have its
 * peer URLs.
 *
 * @throws {AgentError} `MEMBER_ALIVE` if an entry with these peer URLs belongs to another host.
 */
function conflictingEntries(
  members: readonly Member[],
  lost: readonly LostMember[],
  { peerUrls, peers, hasData, identity }: JoinCircumstances,
): { readonly remove: JoinDecision['remove']; readonly reuse: Member | undefined } {
  const own = members.filter(
    (member) =>
      !lost.some((one) => one.member === member) && member.peerUrls.some((url) => peerUrls.includes(url)),
  );
  // A member without a name never started, so it never voted.
  const reuse = own.find((member) => member.name === '' && sameUrls(member.peerUrls, peerUrls));
  const stale = own.filter((member) => member !== reuse);
  for (const { id, name } of stale) {
    const owner = ownerOf(id, peers);
    if (owner === undefined) continue;
    throw new AgentError(
      'MEMBER_ALIVE',
      `member ${name || id} has the peer URL of this host, but its data is on ${owner.agent}. Check \`etcd.peerUrls\` on both hosts`,
    );
  }
  const data = hasData && identity === undefined ? 'the data on this host cannot be read' : undefined;
  return {
    remove: [
      ...lost.map(({ member: { id, name }, why }) => ({ id, name, why })),
      ...stale.map(({ id, name }) => ({
        id,
        name,
        why: `it has the peer URL of this host, but ${data ?? 'its data is not on this host'}`,
      })),
    ],
    reuse,
  };
}

/**
 * @throws {AgentError} `MEMBER_NO_ROOM` if a learner exists and another voting member could cost
 *   the quorum.
 */
function canAddLearner(left: readonly Member[], healthy: number): boolean {
  const learner = left.find(({ isLearner }) => isLearner === true);
  if (learner === undefined) return true;
  const voters = left.filter(({ isLearner }) => isLearner !== true).length;
  const needed = majorityOf(voters + 1);
  if (healthy >= needed) return false;
  throw new AgentError(
    'MEMBER_NO_ROOM',
    `the cluster already has the learner ${learner.name || learner.id}, and a new voting member needs ${needed} healthy voting members, but only ${healthy} of ${voters} are healthy`,
  );
}

function healthyVoters(left: readonly Member[], serving: readonly Serving[]): number {
  const healthy = new Set(serving.map(({ etcd }) => etcd.memberId));
  return left.filter(({ id, isLearner }) => isLearner !== true && healthy.has(id)).length;
}

function sameUrls(some: readonly string[], others: readonly string[]): boolean {
  return [...some].sort().join(' ') === [...others].sort().join(' ');
}
