import { refusesSnapshots } from '../../etcd/client/grpc-calls/snapshot-stream.ts';
import type { AgentStatus } from '../../formats/methods/control.ts';
import { operationPhase } from '../../formats/recovery/journal.ts';
import { PROBLEM_IDS } from '../../formats/status/problem.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';
import type { MonitorFacts } from '../parts/monitor-facts.ts';
import { sample, type Sample } from './metrics.ts';

const RUN_OUTCOMES = ['done', 'skipped', 'failed', 'interrupted'] as const;

/** Converts the status into Prometheus samples. Unknown values have no sample. */
export function metricSamples(status: AgentStatus, facts: MonitorFacts): Sample[] {
  return [
    ...agentSamples(status),
    ...problemSamples(status),
    ...snapshotSamples(status, facts),
    ...offsiteSamples(status),
    ...riskSamples(status),
    ...scheduleSamples('etcd_lifeboat_schedule', status.schedule),
    ...testRestoreSamples(status, facts),
    ...etcdSamples(status.etcd, hasLostData(status)),
    ...peerSamples(status.peers),
    ...restoreSamples(status, facts),
    ...hostSamples(facts),
  ];
}

function agentSamples({ release, checks = [] }: AgentStatus): Sample[] {
  const ready = checks.every(({ passed }) => passed);
  return [
    sample('etcd_lifeboat_build_info', 1, { version: release, node_version: process.versions.node }),
    sample('etcd_lifeboat_ready', ready),
    ...checks.map(({ check, passed }) => sample('etcd_lifeboat_check_passed', passed, { check })),
  ];
}

function problemSamples({ etcd, problems = [] }: AgentStatus): Sample[] {
  // One host cannot tell whether another one knows an off-site copy.
  const known = PROBLEM_IDS.filter(
    (id) => id !== 'no-offsite-copy' && (etcd.revision !== undefined || !/^(alarm|quota)-/.test(id)),
  );
  const found = new Set(problems.map(({ id }) => id));
  return known.map((problem) => sample('etcd_lifeboat_problem', found.has(problem), { problem }));
}

function snapshotSamples({ etcd, snapshots }: AgentStatus, facts: MonitorFacts): Sample[] {
  const { futureDated, grades = {}, newestVerified, newestVerifiedAt, running, totalBytes } = snapshots;
  const { failedVerifications, staleAfterSeconds } = facts;
  return [
    ...Object.entries(grades).map(([grade, count]) => sample('etcd_lifeboat_snapshots', count, { grade })),
    ...(totalBytes === undefined
      ? []
      : [
          sample('etcd_lifeboat_snapshots_bytes', totalBytes),
          sample('etcd_lifeboat_snapshots_dated_in_future', futureDated?.count ?? 0),
        ]),
    sample('etcd_lifeboat_snapshot_running', running !== undefined),
    sample('etcd_lifeboat_failed_verifications_total', failedVerifications.new, { snapshot: 'new' }),
    sample('etcd_lifeboat_failed_verifications_total', failedVerifications.stored, { snapshot: 'stored' }),
    ...(staleAfterSeconds === undefined || refusesSnapshots(etcd)
      ? []
      : [sample('etcd_lifeboat_snapshot_stale_after_seconds', staleAfterSeconds)]),
    ...(newestVerifiedAt === undefined
      ? []
      : [sample('etcd_lifeboat_newest_verified_snapshot_timestamp_seconds', seconds(newestVerifiedAt))]),
    ...(newestVerified === undefined
      ? []
      : [
          sample('etcd_lifeboat_newest_verified_snapshot_size_bytes', newestVerified.sizeBytes),
          sample('etcd_lifeboat_newest_verified_snapshot_revision', newestVerified.revision),
        ]),
  ];
}

function offsiteSamples({ offsite }: AgentStatus): Sample[] {
  if (offsite === undefined) return [];
  const { newestAt, staleAfterSeconds } = offsite;
  return [
    sample('etcd_lifeboat_offsite_copy_stale_after_seconds', staleAfterSeconds),
    ...(newestAt === undefined
      ? []
      : [sample('etcd_lifeboat_newest_offsite_copy_timestamp_seconds', seconds(newestAt))]),
  ];
}

function riskSamples({ atRisk, recovery }: AgentStatus): Sample[] {
  const lost = atRisk?.what === 'everything' ? Infinity : atRisk?.seconds;
  const limit = atRisk?.limitSeconds;
  return [
    sample('etcd_lifeboat_recoverable', Number(recovery?.passed ?? false)),
    ...(lost === undefined ? [] : [sample('etcd_lifeboat_writes_at_risk_seconds', lost)]),
    ...(limit === undefined ? [] : [sample('etcd_lifeboat_writes_at_risk_limit_seconds', limit)]),
  ];
}

function testRestoreSamples(
  { snapshots, testRestores }: AgentStatus,
  { testRestoreStaleAfterSeconds }: MonitorFacts,
): Sample[] {
  const { newestBootedAt } = snapshots;
  return [
    sample('etcd_lifeboat_test_restore_running', testRestores?.running === true),
    ...(newestBootedAt === undefined
      ? []
      : [
          sample(
            'etcd_lifeboat_test_restore_newest_booted_snapshot_timestamp_seconds',
            seconds(newestBootedAt),
          ),
        ]),
    ...(testRestoreStaleAfterSeconds === undefined
      ? []
      : [sample('etcd_lifeboat_test_restore_stale_after_seconds', testRestoreStaleAfterSeconds)]),
    ...scheduleSamples('etcd_lifeboat_test_restore', testRestores?.schedule),
  ];
}

/** The name prefixes of the two schedules, which have the same metrics. */
type ScheduleMetrics = 'etcd_lifeboat_schedule' | 'etcd_lifeboat_test_restore';

function scheduleSamples(metrics: ScheduleMetrics, schedule: AgentStatus['schedule']): Sample[] {
  if (schedule === undefined) return [];
  const { counts = {}, dropped, last, missed, next } = schedule;
  return [
    ...RUN_OUTCOMES.map((outcome) => sample(`${metrics}_runs_total`, counts[outcome] ?? 0, { outcome })),
    sample(`${metrics}_runs_missed_total`, missed),
    sample(`${metrics}_runs_dropped_total`, dropped),
    ...(next === undefined ? [] : [sample(`${metrics}_next_run_timestamp_seconds`, seconds(next))]),
    ...(last === undefined ? [] : lastRunSamples(metrics, last)),
  ];
}

function lastRunSamples(
  metrics: ScheduleMetrics,
  last: NonNullable<NonNullable<AgentStatus['schedule']>['last']>,
): Sample[] {
  const { endedAt, outcome: ended, startedAt } = last;
  const durationSeconds = startedAt === undefined ? undefined : seconds(endedAt) - seconds(startedAt);
  return [
    sample(`${metrics}_last_run_timestamp_seconds`, seconds(endedAt)),
    ...(durationSeconds === undefined
      ? []
      : [sample(`${metrics}_last_run_duration_seconds`, durationSeconds)]),
    ...RUN_OUTCOMES.map((outcome) => sample(`${metrics}_last_run_outcome`, outcome === ended, { outcome })),
  ];
}

function hasLostData({ etcd, problems = [] }: AgentStatus): boolean {
  return etcd.snapshotAhead !== undefined || problems.some(({ id }) => id === 'history-ended');
}

/** The refusal of a learner is a response, too. */
function responds({ memberId, isLearner }: AgentStatus['etcd']): boolean {
  return memberId !== undefined || isLearner === true;
}

/** A learner that refuses the status does not tell whether it has a leader. */
function leaderSamples({ isLearner, leaderId, memberId }: AgentStatus['etcd']): Sample[] {
  const isUnknown = isLearner === true && memberId === undefined;
  return [
    ...(isUnknown ? [] : [sample('etcd_lifeboat_etcd_has_leader', leaderId !== undefined)]),
    sample('etcd_lifeboat_etcd_is_leader', leaderId !== undefined && leaderId === memberId),
  ];
}

function etcdSamples(etcd: AgentStatus['etcd'], isDataLost: boolean): Sample[] {
  const { clusterId, dbSizeBytes, memberId, process: state, revision, version } = etcd;
  const isLearner = etcd.isLearner === true;
  const quorum = quorumOfMember(etcd);
  const info =
    version === undefined || clusterId === undefined || memberId === undefined
      ? undefined
      : { version, cluster_id: clusterId, member_id: memberId };
  return [
    sample('etcd_lifeboat_etcd_up', responds(etcd)),
    sample('etcd_lifeboat_etcd_process_running', state === 'running'),
    ...(quorum === 'unknown' ? [] : [sample('etcd_lifeboat_etcd_has_quorum', quorum === 'yes')]),
    sample('etcd_lifeboat_etcd_is_learner', isLearner),
    ...(info === undefined ? [] : [sample('etcd_lifeboat_etcd_data_lost', isDataLost)]),
    ...leaderSamples(etcd),
    ...(info === undefined ? [] : [sample('etcd_lifeboat_etcd_info', 1, info)]),
    ...(revision === undefined ? [] : [sample('etcd_lifeboat_etcd_revision', revision)]),
    ...(dbSizeBytes === undefined ? [] : [sample('etcd_lifeboat_etcd_database_size_bytes', dbSizeBytes)]),
  ];
}

function peerSamples(peers: AgentStatus['peers']): Sample[] {
  return [
    sample('etcd_lifeboat_peers', peers.length),
    ...peers.map(({ name, state }) =>
      sample('etcd_lifeboat_peer_connected', state === 'connected', { peer: name }),
    ),
  ];
}

function restoreSamples({ etcd, fence }: AgentStatus, { operation, audit }: MonitorFacts): Sample[] {
  const mustDecide = fence?.state === 'fork' || fence?.state === 'rival';
  const { problem, damage } = audit.state;
  return [
    ...operationPhase.options.map((phase) =>
      sample('etcd_lifeboat_operation_phase', phase === operation?.phase, { phase }),
    ),
    ...(operation === undefined
      ? []
      : [sample('etcd_lifeboat_operation_start_timestamp_seconds', seconds(operation.startedAt))]),
    ...Object.entries(audit.counts.restores).map(([outcome, count]) =>
      sample('etcd_lifeboat_restores_total', count, { outcome }),
    ),
    ...Object.entries(audit.counts.hooks).flatMap(([hook, outcomes]) =>
      Object.entries(outcomes).map(([outcome, count]) =>
        sample('etcd_lifeboat_hooks_total', count, { hook, outcome }),
      ),
    ),
    sample('etcd_lifeboat_audit_log_sound', problem === undefined && damage === undefined),
    sample('etcd_lifeboat_hold', etcd.heldBy !== undefined),
    sample('etcd_lifeboat_fenced', fence?.state === 'superseded' || fence?.state === 'rejoining'),
    sample('etcd_lifeboat_fork', mustDecide),
  ];
}

function hostSamples({ certificates, fileSystems }: MonitorFacts): Sample[] {
  return [
    ...Object.entries(fileSystems).flatMap(([directory, { freeBytes, sizeBytes }]) => [
      sample('etcd_lifeboat_filesystem_free_bytes', freeBytes, { directory }),
      sample('etcd_lifeboat_filesystem_size_bytes', sizeBytes, { directory }),
    ]),
    ...certificates.flatMap(({ certificate, expiresAtMs }) =>
      expiresAtMs === undefined
        ? []
        : [sample('etcd_lifeboat_certificate_expiry_timestamp_seconds', expiresAtMs / 1000, { certificate })],
    ),
  ];
}

function seconds(isoTime: string): number {
  return Date.parse(isoTime) / 1000;
}
