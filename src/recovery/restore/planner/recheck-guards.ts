import { AgentError } from '../../../base/errors/agent-error.ts';
import { formatCount } from '../../../base/text/units.ts';
import type { Generation } from '../../../formats/cluster/generation.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import type { OperationPlan, PlanHost, UndoDecision } from '../../../formats/recovery/plan.ts';
import { lossOf, type ClusterAssessment } from '../../../health/assessment/assess-cluster.ts';
import { lossText } from '../../../health/assessment/loss/loss-text.ts';
import { isWipedHost } from '../../../health/assessment/members/evidence.ts';
import { successorOf, type Successor } from '../../../health/history/successors.ts';
import { collectFacts } from '../../../health/survey/collect-facts.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import { requireReachablePeers } from '../gate/probe-urls.ts';
import { plannedState } from '../plan/hosts.ts';
import { refuseFailingStarts } from '../plan/next-starts.ts';
import { assessSeen } from '../plan/plan-restore.ts';
import { requireSameRelease } from '../plan/plan-versions.ts';
import type { GuardStage } from '../protocol/coordinator-state.ts';
import { askNextStarts } from './ask-next-starts.ts';
import { requireDeadHosts } from './plan-operation.ts';

/**
 * Repeats the checks of the plan before etcd is stopped, and before the commit decision.
 *
 * @throws {AgentError} `GUARD_CHANGED`, `GUARD_QUORUM_ALIVE`, `GUARD_QUORUM_UNKNOWN`,
 *   `GUARD_PEERS_UNREACHABLE` or `GUARD_HOST_ALIVE` if the situation is worse than in the confirmed plan.
 *   Also the errors of `refuseFailingStarts`.
 */
export async function recheckGuards(
  { call, rejected }: { readonly call: CallAgent; readonly rejected: readonly string[] },
  plan: OperationPlan,
  stage: GuardStage,
  signal: AbortSignal,
): Promise<void> {
  if (stage === 'before-stop') {
    const agents = plan.decided.hosts.map(({ agent }) => agent);
    const { facts, silent, openUrls } = await collectFacts({ call, rejected }, agents, signal);
    const gone = silent[0];
    if (gone !== undefined)
      throw new AgentError('GUARD_CHANGED', `${gone.agent} is unreachable: ${gone.message}`);
    requireSameHosts(plan, facts);
    const dead = plan.decided.without.map(({ agent }) => agent);
    const unreachable = dead.map((agent) => ({ agent, message: 'declared dead' }));
    const assessment = assessSeen({ facts, silent: unreachable, openUrls }, dead);
    requireSameCluster(plan, facts, assessment);
    requireNoWorseLoss(plan, assessment);
    refuseFailingStarts(plan.decided, await askNextStarts(call, plan.decided, signal));
    await requireReachablePeers(call, plan, facts, signal);
  }
  await requireDeadHosts(call, plan, signal);
}

function requireSameHosts(plan: OperationPlan, facts: readonly HostFacts[]): void {
  for (const host of plan.decided.hosts) {
    const now = facts.find(({ agent }) => agent === host.agent);
    if (now?.journalId !== host.journalId) {
      throw new AgentError('GUARD_CHANGED', `${host.agent} was reimaged after the plan was made`);
    }
    requireSameData(host, now);
    if (now.dataDir !== host.dataDir || now.walDir !== host.walDir) {
      throw new AgentError(
        'GUARD_CHANGED',
        `${host.agent}: the data or WAL directory was reconfigured after the plan was made`,
      );
    }
    requireSameRelease(host, now);
    const problem = now.problems[0];
    if (problem !== undefined) throw new AgentError('GUARD_CHANGED', `${host.agent}: ${problem.message}`);
  }
}

function requireSameData({ agent, found }: PlanHost, now: HostFacts): void {
  // An etcd that starts without data leaves a database, and no log or a blank one.
  const isStillLost =
    found === 'absent' && (now.isLogMissing === true || isWipedHost(now)) && now.etcd === undefined;
  if (isStillLost || (plannedState(now) === 'absent') === (found === 'absent')) return;
  const change =
    found === 'absent'
      ? 'had no etcd data when the plan was made, but has some now'
      : 'had etcd data when the plan was made, but has none now';
  throw new AgentError('GUARD_CHANGED', `${agent} ${change}`);
}

const WHY_NOT_NEWEST = {
  followed: 'a later restore has finished',
  undone: 'it has been undone',
  undo: 'it is itself an undo',
  fork: 'another restore replaced the same cluster',
  unknown: 'no host has a record of it',
} as const satisfies Record<Exclude<Successor['kind'], 'newest'>, string>;

/** Refuses if another operation has replaced the cluster since the plan was confirmed. */
function requireSameCluster(
  { decided }: OperationPlan,
  facts: readonly HostFacts[],
  { clusterId: now, generations }: ClusterAssessment,
): void {
  if ('undoes' in decided) requireStillUndoable(decided, facts, generations);
  const planned = decided.supersedes?.clusterId;
  if (planned !== undefined && now !== undefined && now !== planned) {
    throw new AgentError(
      'GUARD_CHANGED',
      `the hosts belonged to cluster ${planned} when the plan was confirmed, and belong to ${now} now`,
    );
  }
}

function requireStillUndoable(
  decided: UndoDecision,
  facts: readonly HostFacts[],
  generations: readonly Generation[],
): void {
  const { operation } = decided.undoes;
  const { kind } = successorOf(operation, generations);
  if (kind !== 'newest') {
    throw new AgentError(
      'GUARD_CHANGED',
      `${operation} is no longer the newest restore: ${WHY_NOT_NEWEST[kind]}`,
    );
  }
  const kept = decided.hosts.filter(({ action }) => action === 'keep').map(({ agent }) => agent);
  const moved = facts.find(
    ({ agent, clusterId }) => kept.includes(agent) && clusterId !== decided.returnsTo.clusterId,
  );
  if (moved !== undefined) {
    throw new AgentError(
      'GUARD_CHANGED',
      `the plan keeps the data of ${moved.agent} in cluster ${decided.returnsTo.clusterId}, but the host now belongs to ${moved.clusterId ?? 'none'}`,
    );
  }
}

/** Refuses to lose more than the operator confirmed. */
function requireNoWorseLoss({ decided, measured }: OperationPlan, assessment: ClusterAssessment): void {
  // The confirmed plan already states that all writes until the stop are discarded.
  if ('undoes' in decided || decided.discardCurrent) return;
  requireLostQuorum(assessment);
  const { known = 0 } = lossOf(assessment, decided.snapshot);
  const { lostRevisions = 0, lostAtMost = 0 } = measured;
  if (known <= Math.max(lostRevisions, lostAtMost)) return;
  const { source = 'a host', revision = 0 } = assessment.newest ?? {};
  throw new AgentError(
    'GUARD_CHANGED',
    `the restore would lose ${formatCount(known)} revisions, because ${source} is at revision ${formatCount(revision)} now. The confirmed plan loses ${lossText(measured)}`,
  );
}

function requireLostQuorum({ quorum }: ClusterAssessment): void {
  if ('unknown' in quorum)
    throw new AgentError('GUARD_QUORUM_UNKNOWN', `the cluster may have quorum: ${quorum.unknown}`);
  if (quorum.value)
    throw new AgentError('GUARD_QUORUM_ALIVE', `the cluster has quorum again: ${quorum.source}`);
}
