import type { Generation, KnownMember } from '../../../formats/cluster/generation.ts';
import {
  type Answer,
  clusterOfHost,
  hasDataOf,
  memberIdOf,
  servingHosts,
  type ClusterEvidence,
  type HostEvidence,
} from '../members/evidence.ts';
import { homeOf } from '../members/member-homes.ts';
import { quorumOfMember } from '../members/member-quorum.ts';
import { mayRunElsewhere } from '../members/other-members.ts';

/**
 * Reports whether the cluster has quorum.
 *
 * "Yes" needs a linearizable read. "No" needs proof that so many voting members are stopped, lost or without a leader
 * that the remaining ones cannot form a majority. The proof must hold for every member list that a host knows, because
 * a host that was down can know an old list. Everything else is unknown.
 */
export function assessQuorum(
  clusterId: string | undefined,
  evidence: ClusterEvidence,
  generations: readonly Generation[],
): Answer<boolean> {
  const own = evidence.hosts.filter((host) => clusterOfHost(host) === clusterId);
  const serving = servingHosts(own);
  if (serving.length > 0) {
    const names = serving.map(({ agent }) => agent).join(', ');
    return { value: true, source: `linearizable reads succeed on ${names}` };
  }
  if (evidence.hosts.length === 0) return { unknown: 'no agent answers' };
  const lists = voterLists(
    own,
    generations.find((generation) => generation.clusterId === clusterId),
  );
  for (const voters of lists) {
    const { doubts, silent, lost } = examineVoters(voters, clusterId, evidence);
    // A lost member can have agreed to a newer member list, in which the members with an unknown state are the majority.
    const possible = doubts.length + (silent ? lost : 0);
    // The newest member list can have one voter more or fewer. Then half of an even number is enough.
    if (doubts.length > 0 && possible >= Math.ceil(voters.length / 2)) return { unknown: doubts.join('; ') };
  }
  // Without a member list, every host with an unknown state can be a member.
  const unasked = lists.length > 0 ? [] : doubtfulHosts(clusterId, evidence);
  if (unasked.length > 0) return { unknown: unasked.join('; ') };
  return { value: false, source: 'no majority of the members can be running with a leader' };
}

/** The voting members of each member list that is known for a cluster. Equal lists appear once. */
function voterLists(hosts: readonly HostEvidence[], created: Generation | undefined): KnownMember[][] {
  // Known even where no host has data of the cluster any more.
  const first = (created?.members ?? []).map((member) => ({ ...member, clientUrls: [] }));
  const named = [
    ...hosts.flatMap(({ etcd, knownMembers }) => [...(etcd?.members ?? []), ...knownMembers]),
    ...first,
  ];
  const lists = new Map<string, KnownMember[]>();
  const add = (members: readonly KnownMember[]): void => {
    const voters = members.filter(({ isLearner }) => isLearner !== true);
    if (voters.length > 0) lists.set(voters.map(keyOf).sort().join(' '), voters);
  };
  add(first);
  for (const { etcd, knownMembers, data } of hosts) {
    // A learner returns no member list.
    add(etcd === undefined || etcd.members.length === 0 ? knownMembers : etcd.members);
    add(
      (data?.members ?? []).map((member) => ({
        ...unnamed,
        ...named.find(({ id }) => id === member.id),
        ...member,
      })),
    );
  }
  return [...lists.values()];
}

const unnamed = { name: '', peerUrls: [], clientUrls: [] };

function keyOf({ id, peerUrls }: KnownMember): string {
  return id ?? [...peerUrls].sort().join(',');
}

interface Examined {
  /** One sentence for each member that can be running with a leader. */
  readonly doubts: readonly string[];
  /** Whether the log of one of these members could not be read, so that its member list is unknown. */
  readonly silent: boolean;
  /** The number of members that are declared dead or have no data. */
  readonly lost: number;
}

function examineVoters(
  voters: readonly KnownMember[],
  clusterId: string | undefined,
  evidence: ClusterEvidence,
): Examined {
  const doubts: string[] = [];
  let silent = false;
  let lost = 0;
  const lastSeen = evidence.hosts
    .flatMap(({ peerMembers = [] }) => peerMembers)
    .filter((peer) => peer.clusterId === clusterId);
  for (const member of voters) {
    const agents = lastSeen.filter(({ memberId }) => memberId === member.id).map(({ agent }) => agent);
    const home = answeringHomeOf(member, evidence);
    const isHome = (host: HostEvidence): boolean =>
      host === home || (agents.includes(host.agent) && !runsElsewhere(member, host, evidence));
    const own = evidence.hosts.filter((host) => memberIdOf(host) === (member.id ?? '') || isHome(host));
    const doubtful = own.find((host) => !isOut(host, clusterId));
    if (doubtful !== undefined) {
      doubts.push(whyUnknown(doubtful));
      silent ||= doubtful.data?.clusterId !== clusterId;
    } else if (own.some(isHome)) {
      if (!own.some((host) => hasDataOf(host, clusterId))) lost += 1;
    } else {
      const doubt = doubtAbout(member, { isCopied: own.length > 0, agents }, evidence);
      if (doubt === undefined) lost += 1;
      else doubts.push(doubt);
      silent ||= doubt !== undefined;
    }
  }
  return { doubts, silent, lost };
}

/** Returns the host of a member, unless another machine answers at the URL of the member. */
function answeringHomeOf(member: KnownMember, evidence: ClusterEvidence): HostEvidence | undefined {
  const home = homeOf(member, evidence.hosts);
  return home === undefined || runsElsewhere(member, home, evidence) ? undefined : home;
}

function runsElsewhere(member: KnownMember, host: HostEvidence, { openUrls }: ClusterEvidence): boolean {
  return mayRunElsewhere(member, host) && member.peerUrls.some((url) => openUrls.includes(url));
}

/**
 * Returns why a member without an answering agent can be running, or `undefined` if it cannot.
 *
 * @param found.isCopied - Whether another host has data of this member. The member itself can be on an unreachable host.
 * @param found.agents - The agents that had this member when they answered last.
 */
function doubtAbout(
  { id, name, peerUrls, clientUrls }: KnownMember,
  { isCopied, agents }: { readonly isCopied: boolean; readonly agents: readonly string[] },
  { silent, openUrls, declaredDead }: ClusterEvidence,
): string | undefined {
  const which = name || peerUrls.join(', ') || `member ${id ?? ''}`;
  const open = [...peerUrls, ...clientUrls].find((url) => openUrls.includes(url));
  if (open !== undefined) return `${which}: no agent answers for it, but ${open} accepts connections`;
  if ([name, ...agents].some((dead) => declaredDead.includes(dead))) return undefined;
  // The operator declared every unreachable agent dead. One of them had this member.
  const isCovered = declaredDead.length > 0 && agents.length === 0;
  if ((isCopied || isCovered) && silent.every(({ agent }) => declaredDead.includes(agent))) return undefined;
  return `${which}: no agent answers for it`;
}

/** Returns one sentence for each host whose etcd can be running with a leader. */
function doubtfulHosts(
  clusterId: string | undefined,
  { hosts, silent, declaredDead }: ClusterEvidence,
): string[] {
  return [
    ...hosts.filter((host) => !isOut(host, clusterId)).map(whyUnknown),
    ...silent
      .filter(({ agent }) => !declaredDead.includes(agent))
      .map(({ agent, message }) => `${agent} is unreachable: ${message}`),
  ];
}

/**
 * Reports whether the host's member is proven not to be part of a working quorum of this cluster. A host with a problem
 * proves nothing: its agent may look at the wrong process or URL.
 */
function isOut(host: HostEvidence, clusterId: string | undefined): boolean {
  if (host.etcd !== undefined) return quorumOfMember(host.etcd) === 'no' || host.etcd.clusterId !== clusterId;
  return host.found !== 'running' && host.problems.length === 0;
}

function whyUnknown({ agent, etcdProblem, problems }: HostEvidence): string {
  return `${agent}: ${problems[0]?.message ?? etcdProblem ?? 'etcd runs and does not answer'}`;
}
