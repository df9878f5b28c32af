import type { OperationView } from '../../formats/recovery/operation-view.ts';
import type { Proposal } from '../../formats/recovery/plan.ts';
import type { ClusterStatus, HostSummary } from '../../formats/status/cluster-status.ts';
import { parseCommand } from '../../formats/status/next-command.ts';
import type { StatusProblem } from '../../formats/status/problem.ts';
import { assessCluster, type ClusterAssessment } from '../assessment/assess-cluster.ts';
import {
  clusterOfHost,
  hasDataOf,
  isWipedHost,
  servingHosts,
  type ClusterEvidence,
} from '../assessment/members/evidence.ts';
import { withStraysWiped } from '../assessment/members/find-strays.ts';
import { isOver } from '../assessment/overview/current-operation.ts';
import { mergeTimeline } from '../assessment/overview/timeline.ts';
import { mergeCovered } from '../assessment/protection/covered-times.ts';
import { describeRisk } from '../assessment/protection/writes-at-risk.ts';
import { describeSurvivors, saveSurvivor } from './actions/describe-survivors.ts';
import { recommendActions } from './actions/recommend-actions.ts';
import { proposalOf } from './commands/advice.ts';
import { NOT_STORED_YET, withWork } from './describe-work.ts';
import { findClusterProblems } from './problems/cluster-problems.ts';

/**
 * Returns the state of the cluster and the next commands, from the facts of all hosts. Pure.
 *
 * @param silentSinceMs - When the last of the silent hosts fell silent.
 */
export function summarizeCluster(
  collected: ClusterEvidence,
  summaries: readonly HostSummary[],
  nowMs: number,
  silentSinceMs = nowMs,
): ClusterStatus {
  const evidence = withStraysWiped(collected);
  const assessment = assessCluster(evidence);
  const { quorum } = assessment;
  const generations = evidence.hosts.flatMap((host) => host.generations);
  const activities = summaries.map(({ activity = [] }) => activity);
  const problems = findClusterProblems(evidence, summaries);
  // Before the first start of a cluster, no host has lost anything.
  const wiped =
    evidence.hosts.every(isWipedHost) && evidence.silent.length === 0
      ? []
      : evidence.hosts
          .filter((host) => isWipedHost(host) || host.data?.isRefilled === true)
          .map(({ agent }) => agent);
  const save = hasOnlySurvivors(evidence, assessment)
    ? saveSurvivor(evidence, assessment, { summaries, silentSinceMs })
    : [];
  const hosts = hostsOf(evidence, assessment, summaries);
  const status: ClusterStatus = {
    at: new Date(nowMs).toISOString(),
    ...headlineOf(evidence, assessment, problems),
    quorum: 'unknown' in quorum ? 'unknown' : quorum.value ? 'yes' : 'no',
    ...describeProtection(hosts, nowMs),
    hosts: hosts.map((host) => (wiped.includes(host.agent) ? { ...host, isWiped: true } : host)),
    silent: evidence.silent.map(({ agent, message, mismatch }) => ({
      agent,
      message,
      ...(mismatch && { reinstalled: mismatch.reinstalled }),
    })),
    ...(problems.length === 0 ? {} : { problems }),
    proposals: [...save.map(proposalOf), ...nextActions(evidence, assessment, problems)],
    timeline: mergeTimeline(activities, generations, nowMs),
  };
  return withWork(status, summaries, nowMs - silentSinceMs);
}

/** Adds the release of each agent that has one in `releases`. */
export function withReleases(
  status: ClusterStatus,
  releases: ReadonlyMap<string, string | undefined>,
): ClusterStatus {
  const withRelease = <Host extends { readonly agent: string }>(host: Host): Host => {
    const release = releases.get(host.agent);
    return release === undefined ? host : { ...host, release };
  };
  return { ...status, hosts: status.hosts.map(withRelease), silent: status.silent.map(withRelease) };
}

/** Adds an operation. Until it is over, the headline and the next command are about it. */
export function withOperation(status: ClusterStatus, view: OperationView | undefined): ClusterStatus {
  if (view === undefined) return status;
  if (isOver(view)) return { ...status, operation: withoutEarlyCleanUp(view, status) };
  const { operation, phase, failure, next } = view;
  const isStuck = phase === 'stuck';
  const why = failure === undefined ? '' : `: ${failure.message}`;
  const [command] = next;
  // The operation stops members on purpose.
  const { doubt: _, inProgress: _work, awaited: _awaited, ...known } = status;
  return {
    ...known,
    operation: view,
    headline: isStuck ? `Restore ${operation} is stuck.` : `A restore is running: ${phase}.`,
    proposals: [
      {
        action: isStuck ? 'decide' : 'nothing',
        hosts: [],
        loss: 'nothing',
        what: isStuck ? `restore ${operation} needs a decision${why}` : 'follow the restore',
        ...(command === undefined ? {} : { command }),
      },
    ],
  };
}

/** The old data can be needed again while members are missing. */
function withoutEarlyCleanUp(view: OperationView, { quorum, silent }: ClusterStatus): OperationView {
  if (quorum === 'yes' && silent.length === 0) return view;
  return { ...view, next: view.next.filter((line) => parseCommand(line)?.name !== 'restore clean') };
}

/** Whether hosts do not answer, and no member on the others is seen to serve. */
function hasOnlySurvivors({ hosts, silent }: ClusterEvidence, { quorum }: ClusterAssessment): boolean {
  const hasQuorum = 'value' in quorum && quorum.value;
  return !hasQuorum && hosts.length > 0 && silent.some(({ isOutdated }) => isOutdated !== true);
}

function headlineOf(
  evidence: ClusterEvidence,
  assessment: ClusterAssessment,
  problems: readonly StatusProblem[],
): Pick<ClusterStatus, 'headline' | 'doubt'> {
  const { quorum } = assessment;
  if ('unknown' in quorum) {
    return hasOnlySurvivors(evidence, assessment)
      ? describeSurvivors(evidence, quorum.unknown)
      : { headline: `It is unknown whether the cluster works: ${quorum.unknown}.` };
  }
  const count = servingText(evidence, assessment);
  if (!quorum.value) return { headline: `The cluster has no quorum: ${count}.` };
  const critical = problems.find(({ severity }) => severity === 'critical');
  return { headline: critical === undefined ? `The cluster works: ${count}.` : `${critical.title}.` };
}

function servingText({ hosts }: ClusterEvidence, { clusterId }: ClusterAssessment): string {
  const serving = servingHosts(hosts).filter((host) => clusterOfHost(host) === clusterId).length;
  // A fenced host still knows the members of an older cluster.
  const lists = hosts
    .filter((host) => clusterOfHost(host) === clusterId)
    .map(({ etcd, knownMembers }) => etcd?.members ?? knownMembers);
  // The list of a serving member is the present one. Any other can be from before a promotion.
  const present = servingHosts(hosts).find((host) => clusterOfHost(host) === clusterId)?.etcd?.members;
  const voters = lists.map((list) => list.filter(({ isLearner }) => isLearner !== true).length);
  const members = Math.max(serving, ...voters) || hosts.length;
  const known = present ?? lists.flat();
  const voterNames = known.filter(({ isLearner }) => isLearner !== true).map(({ name }) => name);
  const kind = known.every(({ name }) => voterNames.includes(name)) ? 'member' : 'voting member';
  return `${serving} of ${members === 1 ? `1 ${kind} serves` : `${members} ${kind}s serve`}`;
}

/** Returns a status with newer figures of its hosts. */
export function withNewerHosts(
  status: ClusterStatus,
  hosts: ClusterStatus['hosts'],
  nowMs: number,
): ClusterStatus {
  const newer = { ...status, hosts, at: new Date(nowMs).toISOString(), ...describeProtection(hosts, nowMs) };
  return status.offsite === NOT_STORED_YET ? { ...newer, offsite: NOT_STORED_YET } : newer;
}

/** Returns what the store and the log protect, from the parts that the hosts tell. */
function describeProtection(
  hosts: ClusterStatus['hosts'],
  nowMs: number,
): Pick<ClusterStatus, 'atRisk' | 'covered' | 'offsite'> {
  const covered = mergeCovered(hosts.map((host) => host.covered));
  return { ...describeRisk(hosts, nowMs), ...(covered && { covered }) };
}

/** A stray or a replaced member has writes of its own, which say nothing about the cluster. */
function hostsOf(
  { hosts }: ClusterEvidence,
  { clusterId }: ClusterAssessment,
  summaries: readonly HostSummary[],
): ClusterStatus['hosts'] {
  return summaries
    .map(({ activity: _, vitals: _vitals, atRisk, covered, ...host }) => {
      const isMember = hosts.some((each) => each.agent === host.agent && hasDataOf(each, clusterId));
      return isMember && atRisk !== undefined ? { ...host, atRisk, ...(covered && { covered }) } : host;
    })
    .sort((a, b) => (a.agent < b.agent ? -1 : 1));
}

function nextActions(
  evidence: ClusterEvidence,
  assessment: ClusterAssessment,
  problems: readonly StatusProblem[],
): Proposal[] {
  // The usual advice is to rejoin, which is refused during a fork.
  const fork = problems.find(({ id }) => id === 'fork');
  if (fork !== undefined) {
    const what = 'decide which data to keep, and restore all hosts from it';
    return [{ action: 'decide', hosts: fork.hosts, loss: 'the data that you give up', what }];
  }
  return recommendActions(evidence, assessment, undefined);
}
