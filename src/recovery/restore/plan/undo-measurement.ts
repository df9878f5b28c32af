import { formatCount } from '../../../base/text/units.ts';
import type { AuthState } from '../../../formats/cluster/auth-state.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import type { PlanMeasurement, UndoDecision } from '../../../formats/recovery/plan.ts';
import { REJOIN_COMMAND } from '../../../health/advice/commands/commands.ts';
import type { ClusterAssessment } from '../../../health/assessment/assess-cluster.ts';
import { firstRevisionOf, lossOfUndo } from '../../../health/assessment/loss/loss-of-undo.ts';
import { lostAuthWarning } from '../../../health/assessment/loss/loss-text.ts';
import { findUndoneAuth } from '../../../health/assessment/loss/lost-auth.ts';
import { newestMember, ofHost, quorumText, revisionOf } from './measurement.ts';

interface Measuring {
  readonly nowMs: number;
  readonly facts: readonly HostFacts[];
  readonly assessment: ClusterAssessment;
  readonly decided: UndoDecision;
  readonly faultTolerance: number;
  /** Users and roles in the data that the undo returns to. */
  readonly oldAuth: AuthState | undefined;
}

/** Returns the measured part of an undo plan: the numbers and warnings that the operator reads. */
export function measureUndo({
  nowMs,
  facts,
  assessment,
  decided,
  faultTolerance,
  oldAuth,
}: Measuring): PlanMeasurement {
  const { undoes } = decided;
  const { newest } = newestMember(assessment);
  const lostAuth = findUndoneAuth(oldAuth, assessment.newest);
  return {
    at: new Date(nowMs).toISOString(),
    quorum: quorumText(assessment.quorum, facts),
    ...(newest === undefined || assessment.newest === undefined
      ? {}
      : { newest, ...lossOfUndo(undoes, assessment.newest) }),
    faultTolerance,
    warnings: [
      ...(lostAuth === undefined ? [] : [lostAuthWarning(lostAuth)]),
      ...warningsOf(facts, decided, newest?.revision),
    ],
    hosts: facts.map((host) => ({
      agent: host.agent,
      freeBytes: host.dataFreeBytes,
      neededBytes: 0,
      ...revisionOf(host),
      ...ofHost(host),
    })),
  };
}

function warningsOf(
  facts: readonly HostFacts[],
  { undoes, returnsTo, hosts, alarms, without }: UndoDecision,
  newest: number | undefined,
): string[] {
  const from = newest ?? firstRevisionOf(undoes);
  const names = alarms.carried.map(({ alarm }) => alarm).join(', ');
  const unprobed = without.filter(({ urls }) => urls.length === 0).map(({ agent }) => agent);
  return [
    ...(newest === undefined ? ['No member can be read, so the number of lost writes is unknown.'] : []),
    ...(from > returnsTo.revision
      ? [
          `Revisions go back from ${formatCount(from)} to ${formatCount(returnsTo.revision)}, and an undo cannot raise them. Restart clients with watches and caches after the undo.`,
        ]
      : [
          `Revisions up to ${formatCount(from)} had other contents since the restore. Restart clients with watches and caches after the undo.`,
        ]),
    ...hosts.flatMap((host) => (host.action === 'swap' ? [] : [hostWithoutSwapWarning(host)])),
    ...(alarms.action === 'none'
      ? []
      : [`The old cluster has the alarm ${names}. etcd refuses writes until the alarm is disarmed.`]),
    ...facts.flatMap(({ agent, remarks }) => (remarks ?? []).map((remark) => `${agent}: ${remark}.`)),
    ...(unprobed.length === 0
      ? []
      : [
          `The URLs of the other members are unknown, so the agents cannot check whether ${unprobed.join(', ')} is dead.`,
        ]),
  ];
}

function hostWithoutSwapWarning({
  agent,
  action,
  why,
}: Exclude<UndoDecision['hosts'][number], { action: 'swap' }>): string {
  return action === 'keep'
    ? `${agent} keeps its data (${why}). Its etcd rejoins the others after the undo. If it is stopped then, start it.`
    : `${agent} has no member after the undo (${why}). Its present data is set aside. Run \`${REJOIN_COMMAND}\` there after the undo.`;
}
