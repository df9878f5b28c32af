import { majorityOf } from '../../../base/majority.ts';
import type { Proposal, RestorePlan } from '../../../formats/recovery/plan.ts';
import type { ClusterAssessment } from '../../assessment/assess-cluster.ts';
import type { OtherCluster } from '../../assessment/members/current-cluster.ts';
import {
  hasDataOf,
  hasNothing,
  isWipedHost,
  memberIdOf,
  runsLearner,
  servingHosts,
  type ClusterEvidence,
  type HostEvidence,
  type SilentHost,
} from '../../assessment/members/evidence.ts';
import { findReplacements, type Replacement } from '../../assessment/members/find-replacements.ts';
import { lossOfStray, strayText, withStraysWiped } from '../../assessment/members/find-strays.ts';
import { isBlank } from '../../assessment/members/member-logs.ts';
import { quorumOfMember } from '../../assessment/members/member-quorum.ts';
import { urlsOfOtherMembers } from '../../assessment/members/other-members.ts';
import { historyStatus } from '../../history/history-status.ts';
import { proposalOf, type Advice } from '../commands/advice.ts';
import { undoCommand } from '../commands/commands.ts';
import { addMissingAgents, recoverHosts } from './missing-agents.ts';
import { recommendPlan, restoreFrom, saveFirst } from './recommend-restore.ts';
import { restoreLostData } from './restore-lost-data.ts';

const LOSS_OF_JOIN = 'nothing: the running members have all data';

/** `adviseActions`, as the agent sends it. */
export function recommendActions(...facts: Parameters<typeof adviseActions>): Proposal[] {
  return adviseActions(...facts).map(proposalOf);
}

/**
 * Returns the possible repairs of the cluster, the least destructive first. A restore discards all data that is not in
 * its snapshot. Starting or adding a member discards nothing.
 *
 * @param plan - The restore that can be run now, if any.
 */
export function adviseActions(
  collected: ClusterEvidence,
  assessment: ClusterAssessment,
  plan: RestorePlan | undefined,
): Advice[] {
  const evidence = withStraysWiped(collected);
  const { quorum, others } = assessment;
  const outdated = evidence.silent.filter(({ isOutdated }) => isOutdated);
  if (outdated.length > 0) return [upgradeHosts(outdated)];
  const rivals = others.filter((other) => other.serving.length > 0 && !isFoundedEmpty(other, assessment));
  if (rivals.length > 0) return rivals.map((rival) => chooseCluster(rival, assessment));
  return 'value' in quorum && quorum.value
    ? repairMembers(evidence, assessment)
    : recoverCluster(evidence, assessment, plan);
}

/**
 * Whether new hosts founded this cluster beside one with data, and nobody has used it. With the old token, it has the ID
 * of a cluster that a restore has replaced.
 */
function isFoundedEmpty(
  { clusterId, agents }: OtherCluster,
  { hosts, newest, generations }: ClusterAssessment,
): boolean {
  if (generations.some((one) => one.clusterId === clusterId)) return false;
  return (newest?.revision ?? 0) > 1 && hosts.filter(({ agent }) => agents.includes(agent)).every(hasNothing);
}

/** Only the operator can decide which of two clusters has the right data. */
function chooseCluster(
  { clusterId, agents, serving, replacedBy }: OtherCluster,
  { clusterId: current = 'unknown', quorum, generations }: ClusterAssessment,
): Advice {
  if (historyStatus({ clusterId, memberId: undefined }, generations).kind === 'fork') {
    // A rejoin is refused during a fork.
    const what = 'decide which data to keep, and restore all hosts from it';
    return {
      action: 'decide',
      hosts: agents,
      loss: 'the data that you give up',
      what,
    };
  }
  const state = 'value' in quorum && quorum.value ? 'also has quorum' : 'has no quorum';
  const undo =
    replacedBy === undefined ? '' : `. To keep cluster ${clusterId}, run \`${undoCommand(replacedBy)}\``;
  return {
    action: 'decide',
    hosts: agents,
    loss: 'the writes of the cluster that you give up',
    what: `decide which cluster to keep: ${clusterId} serves on ${serving.join(', ')}, and the current cluster ${current} ${state}${undo}. To keep cluster ${current}, run the command below on each of ${agents.join(', ')}`,
    command: { name: 'member rejoin' },
  };
}

/** A cluster with quorum needs no restore, unless it lost data. Its failed members can be repaired one by one. */
function repairMembers(evidence: ClusterEvidence, assessment: ClusterAssessment): Advice[] {
  const { hosts, silent } = evidence;
  const serving = servingHosts(hosts).filter(({ etcd }) => etcd?.clusterId === assessment.clusterId);
  const lostData = restoreLostData(serving, evidence);
  // The host that does not answer can have the real data.
  if (lostData !== undefined) return [...recoverHosts(silent, hosts), lostData];
  const cluster = serving[0]?.etcd;
  const replacements = cluster === undefined ? [] : findReplacements(evidence, cluster);
  const repairs = hosts
    .filter((host) => !serving.includes(host) && !runsLearner(host))
    .map((host) => {
      const replacement = replacements.find((one) => one.host === host && host.problems.length === 0);
      return replacement === undefined ? repairMember(host, assessment) : replace(replacement);
    });
  const missing = silent.filter(({ agent }) => !replacements.some(({ agents }) => agents.includes(agent)));
  const actions = [...saveBeforeExit(serving), ...repairs, ...recoverHosts(missing, hosts)];
  if (actions.length > 0) return actions;
  const unseen = urlsOfOtherMembers(hosts, serving);
  if (unseen.length > 0)
    return [checkMembers(`the cluster has quorum, but no agent reports the state of ${unseen.join(', ')}`)];
  return [
    { action: 'nothing', what: `the cluster has quorum and all members are running (${names(serving)})` },
  ];
}

/** An etcd whose files were removed serves until it exits. The quorum can end with it. */
function saveBeforeExit(serving: readonly HostEvidence[]): Advice[] {
  const wiped = serving.filter(({ isWiped }) => isWiped === true);
  const source = serving.find((host) => !wiped.includes(host)) ?? wiped[0];
  if (wiped.length === 0 || source === undefined) return [];
  const what = `take a snapshot now: etcd on ${names(wiped)} still runs, but its files are gone, so it can fail at any moment`;
  return [{ action: 'restore', hosts: [source.agent], what, command: { name: 'snapshot save' } }];
}

function repairMember(host: HostEvidence, assessment: ClusterAssessment): Advice {
  const { agent, found } = host;
  if (host.stray !== undefined && host.problems.length === 0) return rejoinStray(host);
  if (isStartedEmpty(host, assessment))
    return rejoin(host, 'the host is wiped, and etcd was started there without data');
  if (hasDoubt(host)) return checkHost(host);
  const other = assessment.otherData.find(({ clusterId }) => clusterId === host.data?.clusterId);
  if (other !== undefined) {
    const loss = `what clients wrote to cluster ${other.clusterId} alone, up to revision ${other.newest.revision}`;
    return { ...rejoin(host, 'the host has the data of another cluster'), loss };
  }
  if (!holdsData(host, assessment))
    return rejoin(host, isWipedHost(host) ? 'the host is wiped' : 'the host has no data of the cluster');
  if (found === 'restarting')
    return rejoin(host, 'etcd is restarting. If it exits again and again, and its log shows damaged data');
  if (found === 'running') return checkHost(host);
  return startMembers([host], `the cluster has quorum, and ${agent} still has its data`);
}

/** Whether etcd on this host waits for peers with an empty log, or has founded an empty cluster of its own. */
function isStartedEmpty(host: HostEvidence, { clusterId }: ClusterAssessment): boolean {
  const { data, problems, found, etcd } = host;
  if (data === undefined || problems.length > 0 || found !== 'running' || !hasNothing(host)) return false;
  return data.clusterId !== clusterId || (isBlank(data) && etcd === undefined);
}

function recoverCluster(
  evidence: ClusterEvidence,
  assessment: ClusterAssessment,
  plan: RestorePlan | undefined,
): Advice[] {
  const { hosts, silent, declaredDead } = evidence;
  const { quorum } = assessment;
  const lost = silent.filter(({ agent }) => !declaredDead.includes(agent));
  const unjoined = hosts.every(hasNothing) ? addMissingAgents(evidence) : [];
  if (unjoined.length > 0) return [...recoverHosts(lost, hosts), ...unjoined, ...restoreFrom(plan)];
  const proposals = regainQuorum(hosts, lost, assessment);
  if (plan !== undefined)
    return [...proposals, ...saveFirst(evidence, assessment, plan), ...restoreFrom(plan)];
  // Reinstalled hosts are not dead, so no restore without them is recommended.
  if (lost.some(({ mismatch }) => mismatch !== undefined))
    return [
      ...proposals.filter(({ command }) => command?.name === 'member start'),
      ...recoverHosts(lost, hosts),
    ];
  const repairs = proposals.length > 0 ? proposals : recoverHosts(lost, hosts);
  const checks = repairs.length === 0 && 'unknown' in quorum ? [checkMembers(quorum.unknown)] : repairs;
  return [...checks, ...recommendPlan(evidence, assessment)];
}

/** Returns the ways to a quorum without a restore. */
function regainQuorum(
  hosts: readonly HostEvidence[],
  lost: readonly SilentHost[],
  assessment: ClusterAssessment,
): Advice[] {
  const { quorum } = assessment;
  const { holders, members } = findVoters(hosts, assessment);
  const needed = majorityOf(members);
  const down = holders.filter(({ found }) => found !== 'running');
  // After a start without quorum, etcd does not respond. That needs no check of its own.
  const isExpected = ({ isEtcdSilent, problems }: HostEvidence): boolean =>
    'value' in quorum && isEtcdSilent === true && problems.length === 0;
  const proposals = hosts.filter((host) => hasDoubt(host) && !isExpected(host)).map(checkHost);
  if (holders.length >= needed && down.length > 0) {
    const why = `${holders.length} of ${members} members still have their data, and a quorum needs ${needed}`;
    proposals.push({ ...startMembers(down, why), loss: lossOfStart(assessment) });
  } else if (holders.length >= needed && 'value' in quorum) {
    proposals.push(checkConnections(holders, members));
  } else if (holders.length + lost.length >= needed) {
    proposals.push(...recoverHosts(lost, hosts));
  }
  return proposals;
}

/** The logs of a majority have all acknowledged writes, unless some of them are in doubt. */
function lossOfStart({ newest }: ClusterAssessment): string {
  const { doubts = [], decisiveLog, revision = 0 } = newest ?? {};
  const isSafe = doubts.length === 0 || decisiveLog !== undefined || revision <= 1;
  return isSafe ? 'nothing' : `an unknown number of revisions (${doubts.join('; ')})`;
}

function startMembers(hosts: readonly HostEvidence[], why: string): Advice {
  const restarting = hosts.filter(({ found }) => found === 'restarting');
  return {
    action: 'start',
    hosts: hosts.map(({ agent }) => agent),
    what:
      restarting.length === 0
        ? `start etcd on ${names(hosts)}: ${why}`
        : `read the etcd log on ${names(restarting)} to find out why etcd keeps stopping, then start etcd on ${names(hosts)}: ${why}`,
    command: { name: 'member start' },
  };
}

function checkConnections(hosts: readonly HostEvidence[], members: number): Advice {
  return {
    action: 'start',
    hosts: hosts.map(({ agent }) => agent),
    what: `${hosts.length} of ${members} members run (${names(hosts)}) but cannot form a quorum: check the network, the clocks and the certificates between them`,
    command: { name: 'doctor', options: { '--all': true } },
  };
}

/** Some members have no agent, so only the operator can check them. */
function checkMembers(why: string): Advice {
  return { action: 'start', what: `check the members without an agent: ${why}` };
}

function rejoin(host: HostEvidence, why: string): Advice {
  const { agent, found } = host;
  const present = found === 'absent' ? '' : '; its present data is set aside';
  return {
    action: 'rejoin',
    hosts: [agent],
    loss: LOSS_OF_JOIN,
    what: `${why}: add ${agent} to the running cluster with an empty data directory${present}. Run this on ${agent}`,
    command: { name: 'member rejoin', options: { '--stop-etcd': servesEmpty(host) } },
  };
}

function rejoinStray(host: HostEvidence): Advice {
  return { ...rejoin(host, strayText(host.agent)), loss: lossOfStray(host) ?? LOSS_OF_JOIN };
}

function replace({ host, member }: Replacement): Advice {
  const { agent } = host;
  return {
    action: 'rejoin',
    hosts: [agent],
    loss: LOSS_OF_JOIN,
    what: `${agent} is new, and member ${member.name} is dead: let ${agent} take its place. Run this on ${agent}`,
    command: { name: 'member replace', arg: member.name, options: { '--stop-etcd': servesEmpty(host) } },
  };
}

/** An empty cluster that had a leader can get clients at any time, so only the operator may stop it. */
function servesEmpty(host: HostEvidence): boolean {
  const { found, data } = host;
  return found === 'running' && data !== undefined && hasNothing(host) && !isBlank(data);
}

/** Whether the agent cannot tell the state of its etcd, for example because its configuration is wrong. */
function hasDoubt(host: HostEvidence): boolean {
  const { etcd, found, problems } = host;
  const isAsked = etcd === undefined ? found !== 'running' : quorumOfMember(etcd) !== 'unknown';
  return problems.length > 0 || !(isAsked || runsLearner(host));
}

function checkHost({ agent, etcdProblem, problems }: HostEvidence): Advice {
  const why = problems[0]?.message.split('\n')[0] ?? etcdProblem ?? 'etcd has no leader';
  return {
    action: 'start',
    hosts: [agent],
    what: `check etcd and the agent on ${agent}: ${why}`,
    command: { name: 'doctor' },
  };
}

function upgradeHosts(outdated: readonly SilentHost[]): Advice {
  const hosts = outdated.map(({ agent }) => agent);
  return {
    action: 'start',
    hosts,
    what: `upgrade etcd-lifeboat on ${hosts.join(', ')}, and restart the agent there: its release is too old to report its state`,
  };
}

/** Whether the host has data of the cluster. The data of a fenced host belongs to another cluster. */
function holdsData(host: HostEvidence, { clusterId, newest }: ClusterAssessment): boolean {
  // In a new cluster, an empty log is all that there is.
  const isWiped = newest !== undefined && newest.revision > 1 && newest.wiped.includes(host.agent);
  const isLost = isWiped || host.data?.isNewLog === true || host.data?.isRefilled === true;
  return clusterId !== undefined && hasDataOf(host, clusterId) && !isLost;
}

/**
 * Returns the number of voting members, and one host with the data of each. The newest data decides who the members are.
 * Without it, the largest known member list does.
 */
function findVoters(
  hosts: readonly HostEvidence[],
  assessment: ClusterAssessment,
): { holders: HostEvidence[]; members: number } {
  const best = hosts.find(({ agent }) => agent === assessment.newest?.agent);
  const lists = [best?.data?.members, best?.etcd?.members].filter((list) => (list?.length ?? 0) > 0);
  const known = hosts.map(({ etcd, knownMembers }) => etcd?.members ?? knownMembers);
  const [voters = []] = [...lists, ...known.toSorted((a, b) => b.length - a.length)].map((list = []) =>
    list.filter(({ isLearner }) => isLearner !== true).map(({ id }) => id),
  );
  const seen = new Set<string>();
  const holders = hosts.filter((host) => {
    const id = memberIdOf(host);
    if (!holdsData(host, assessment) || runsLearner(host)) return false;
    if (id === undefined) return true;
    // A removed member, a learner, or a copy of another host's data does not count.
    if (seen.has(id) || (lists.length > 0 && !voters.includes(id))) return false;
    seen.add(id);
    return true;
  });
  return { holders, members: voters.length || hosts.length };
}

function names(hosts: readonly HostEvidence[]): string {
  return hosts.map(({ agent }) => agent).join(', ');
}
