/** One metric family of `/metrics`. */
export interface MetricDefinition {
  readonly type: 'gauge' | 'counter';
  /**
   * The help text in Prometheus and in docs/metrics.md. Names the file of counters that survive a
   * restart.
   */
  readonly help: string;
  /** Label values come from the configuration or from a fixed list, so their number is limited. */
  readonly labels?: readonly string[];
}

/**
 * All metrics of the agent. Names are public, because alert rules and dashboards use them: never
 * rename a metric or change its meaning. Times are Unix timestamps, so that PromQL can compute
 * ages.
 */
export const METRICS = {
  // The agent
  etcd_lifeboat_build_info: {
    type: 'gauge',
    help: 'Always 1. The labels contain the versions of the agent and of Node.js.',
    labels: ['version', 'node_version'],
  },
  etcd_lifeboat_ready: {
    type: 'gauge',
    help: '1 if all checks of /readyz pass. This host can then start a restore.',
  },
  etcd_lifeboat_check_passed: {
    type: 'gauge',
    help: '1 if this check of /readyz passes.',
    labels: ['check'],
  },
  etcd_lifeboat_problem: {
    type: 'gauge',
    help: '1 while this host sees the problem, for example alarm-nospace. docs/monitoring.md lists them. Those about alarms and the quota are missing while the member does not respond.',
    labels: ['problem'],
  },

  // Snapshots
  etcd_lifeboat_newest_verified_snapshot_timestamp_seconds: {
    type: 'gauge',
    help: 'Time of the newest verified snapshot on this host, never in the future. Of a snapshot dated in the future: the time when the agent first saw it. Missing if there is none. Copied and imported files do not count, because the age of their data is unknown.',
  },
  etcd_lifeboat_newest_verified_snapshot_size_bytes: {
    type: 'gauge',
    help: 'Size of the newest verified snapshot.',
  },
  etcd_lifeboat_newest_verified_snapshot_revision: {
    type: 'gauge',
    help: 'Revision of the newest verified snapshot. A restore of this snapshot loses all later revisions.',
  },
  etcd_lifeboat_snapshot_stale_after_seconds: {
    type: 'gauge',
    help: 'Age at which the newest verified snapshot counts as stale. Set by monitoring.snapshotMaxAgeSeconds or derived from the schedule. Missing without both.',
  },
  etcd_lifeboat_snapshots: {
    type: 'gauge',
    help: 'Snapshots stored on this host, by verification grade. unreadable: the manifest cannot be read, or the file is missing or truncated.',
    labels: ['grade'],
  },
  etcd_lifeboat_snapshots_dated_in_future: {
    type: 'gauge',
    help: 'Snapshots on this host with a date in the future. The clock was ahead when they were taken, or is behind now.',
  },
  etcd_lifeboat_snapshots_bytes: {
    type: 'gauge',
    help: 'Total size of all snapshots stored on this host.',
  },
  etcd_lifeboat_snapshot_running: {
    type: 'gauge',
    help: '1 while the agent takes a snapshot, scheduled or on command.',
  },
  etcd_lifeboat_newest_offsite_copy_timestamp_seconds: {
    type: 'gauge',
    help: 'Time of the newest verified off-site copy, or when this host last saw that the copy has all of its data. Missing if there is none.',
  },
  etcd_lifeboat_offsite_copy_stale_after_seconds: {
    type: 'gauge',
    help: 'Age at which the newest off-site copy counts as stale: twice snapshots.offsite.everyMinutes. Missing if no copies are configured.',
  },
  etcd_lifeboat_recoverable: {
    type: 'gauge',
    help: '1 if the last check of the disks and the off-site store found that a recovery would work, and would lose no more than the schedules explain. Otherwise 0.',
  },
  etcd_lifeboat_writes_at_risk_seconds: {
    type: 'gauge',
    help: 'What would be lost if all disks failed now: the oldest acknowledged write that the off-site store lacks is at most this old. 0 if the store has all writes. +Inf without a store. Missing while this host cannot tell.',
  },
  etcd_lifeboat_writes_at_risk_limit_seconds: {
    type: 'gauge',
    help: 'The writes at risk stay below this while the uploads work. If the log is uploaded: three times snapshots.log.everySeconds and a minute. Otherwise the ages at which a snapshot and a copy are stale, added up. Missing if this host stores no copies.',
  },
  etcd_lifeboat_failed_verifications_total: {
    type: 'counter',
    help: 'Failed verifications since the agent started. new: a new snapshot, which was not stored. stored: a stored snapshot, which now has the grade failed.',
    labels: ['snapshot'],
  },

  // Schedule
  etcd_lifeboat_schedule_runs_total: {
    type: 'counter',
    help: 'Scheduled snapshot runs by outcome. skipped: nothing had changed, or a restore was running. Survives restarts (schedule.json).',
    labels: ['outcome'],
  },
  etcd_lifeboat_schedule_runs_missed_total: {
    type: 'counter',
    help: 'Scheduled snapshot runs that were missed because the agent was stopped or busy, or because the clock jumped. Survives restarts (schedule.json).',
  },
  etcd_lifeboat_schedule_runs_dropped_total: {
    type: 'counter',
    help: 'Scheduled snapshot runs that were dropped because the previous run was still running. Survives restarts (schedule.json).',
  },
  etcd_lifeboat_schedule_next_run_timestamp_seconds: {
    type: 'gauge',
    help: 'Time of the next scheduled snapshot run. Missing without a schedule.',
  },
  etcd_lifeboat_schedule_last_run_timestamp_seconds: {
    type: 'gauge',
    help: 'Time when the last scheduled snapshot run ended. Survives restarts (schedule.json).',
  },
  etcd_lifeboat_schedule_last_run_duration_seconds: {
    type: 'gauge',
    help: 'Duration of the last scheduled snapshot run.',
  },
  etcd_lifeboat_schedule_last_run_outcome: {
    type: 'gauge',
    help: '1 for the outcome of the last scheduled snapshot run, 0 for all other outcomes.',
    labels: ['outcome'],
  },

  // Test restores
  etcd_lifeboat_test_restore_newest_booted_snapshot_timestamp_seconds: {
    type: 'gauge',
    help: 'Time of the newest snapshot on this host that booted in a test restore, never in the future. Missing if there is none. Copied and imported files do not count.',
  },
  etcd_lifeboat_test_restore_stale_after_seconds: {
    type: 'gauge',
    help: 'Maximum age difference between the newest verified snapshot and the newest booted snapshot: twice the longest interval of testRestore.schedule. Missing without that schedule.',
  },
  etcd_lifeboat_test_restore_running: {
    type: 'gauge',
    help: '1 while a test restore runs on this host: scheduled, on command or as part of a restore.',
  },
  etcd_lifeboat_test_restore_runs_total: {
    type: 'counter',
    help: 'Scheduled test restores by outcome. skipped: the newest verified snapshot had already booted, or a restore was running. Survives restarts (test-restore-schedule.json).',
    labels: ['outcome'],
  },
  etcd_lifeboat_test_restore_runs_missed_total: {
    type: 'counter',
    help: 'Scheduled test restores that were missed because the agent was stopped or busy, or because the clock jumped. Survives restarts (test-restore-schedule.json).',
  },
  etcd_lifeboat_test_restore_runs_dropped_total: {
    type: 'counter',
    help: 'Scheduled test restores that were dropped because the previous one was still running. Survives restarts (test-restore-schedule.json).',
  },
  etcd_lifeboat_test_restore_next_run_timestamp_seconds: {
    type: 'gauge',
    help: 'Time of the next scheduled test restore. Missing without testRestore.schedule.',
  },
  etcd_lifeboat_test_restore_last_run_timestamp_seconds: {
    type: 'gauge',
    help: 'Time when the last scheduled test restore ended. Survives restarts (test-restore-schedule.json).',
  },
  etcd_lifeboat_test_restore_last_run_duration_seconds: {
    type: 'gauge',
    help: 'Duration of the last scheduled test restore.',
  },
  etcd_lifeboat_test_restore_last_run_outcome: {
    type: 'gauge',
    help: '1 for the outcome of the last scheduled test restore, 0 for all other outcomes.',
    labels: ['outcome'],
  },

  // etcd
  etcd_lifeboat_etcd_up: {
    type: 'gauge',
    help: '1 if the member on this host responds to the agent.',
  },
  etcd_lifeboat_etcd_process_running: {
    type: 'gauge',
    help: '1 if the supervisor reports that the etcd process is running.',
  },
  etcd_lifeboat_etcd_has_quorum: {
    type: 'gauge',
    help: '1 if a linearizable read through the member succeeds. 0 if the member has no leader. Missing if it is unknown, for example for a learner.',
  },
  etcd_lifeboat_etcd_is_learner: {
    type: 'gauge',
    help: '1 if the member is a learner.',
  },
  etcd_lifeboat_etcd_has_leader: {
    type: 'gauge',
    help: '1 if the member knows the leader of the cluster.',
  },
  etcd_lifeboat_etcd_is_leader: {
    type: 'gauge',
    help: '1 if the member is the leader.',
  },
  etcd_lifeboat_etcd_data_lost: {
    type: 'gauge',
    help: '1 if the running cluster does not continue its history, or has a lower revision than its snapshot on this host.',
  },
  etcd_lifeboat_etcd_revision: {
    type: 'gauge',
    help: 'Revision of the member. Missing while the member does not respond.',
  },
  etcd_lifeboat_etcd_database_size_bytes: {
    type: 'gauge',
    help: 'Database size of the member. Missing while the member does not respond.',
  },
  etcd_lifeboat_etcd_info: {
    type: 'gauge',
    help: 'Always 1 while the member responds. The cluster ID changes with each restore.',
    labels: ['version', 'cluster_id', 'member_id'],
  },

  // Peers
  etcd_lifeboat_peers: {
    type: 'gauge',
    help: 'Number of peers in the configuration of this agent.',
  },
  etcd_lifeboat_peer_connected: {
    type: 'gauge',
    help: '1 while this agent is connected to the agent of this peer.',
    labels: ['peer'],
  },

  // Restores
  etcd_lifeboat_operation_phase: {
    type: 'gauge',
    help: '1 for the phase of the restore that is running or stuck on this host, 0 for all other phases. All are 0 without such a restore.',
    labels: ['phase'],
  },
  etcd_lifeboat_operation_start_timestamp_seconds: {
    type: 'gauge',
    help: 'Start time of the restore that is running or stuck on this host. Missing without such a restore.',
  },
  etcd_lifeboat_restores_total: {
    type: 'counter',
    help: 'Restores in which this host took part, by outcome. Survives restarts (audit.jsonl).',
    labels: ['outcome'],
  },
  etcd_lifeboat_hooks_total: {
    type: 'counter',
    help: 'Runs of the commands restore.preStop, restore.postRestore and restore.onFailure on this host, by outcome. Survives restarts (audit.jsonl).',
    labels: ['hook', 'outcome'],
  },
  etcd_lifeboat_audit_log_sound: {
    type: 'gauge',
    help: '1 while the audit log is writable and the part that the agent has read is intact.',
  },
  etcd_lifeboat_hold: {
    type: 'gauge',
    help: '1 while a restore holds this host. During a hold, only the agent can start etcd.',
  },
  etcd_lifeboat_fenced: {
    type: 'gauge',
    help: '1 while the agent keeps the member on this host stopped because a restore superseded it. Ends when the member has rejoined.',
  },
  etcd_lifeboat_fork: {
    type: 'gauge',
    help: '1 if the operator must decide which cluster to keep: several restores started from the cluster of this host, or a restore replaced it while it still has quorum. The agent then fences no member.',
  },

  // The host
  etcd_lifeboat_filesystem_free_bytes: {
    type: 'gauge',
    help: 'Free space for the agent on the file system of this directory.',
    labels: ['directory'],
  },
  etcd_lifeboat_filesystem_size_bytes: {
    type: 'gauge',
    help: 'Size of the file system of this directory.',
    labels: ['directory'],
  },
  etcd_lifeboat_certificate_expiry_timestamp_seconds: {
    type: 'gauge',
    help: 'Expiry time of this certificate file. For a chain: the earliest expiry. For a CA file: the latest. Missing if the file is unreadable.',
    labels: ['certificate'],
  },

  // The process, with the standard names of Prometheus
  process_cpu_seconds_total: {
    type: 'counter',
    help: 'User and system CPU time of the agent, without its child processes.',
  },
  process_resident_memory_bytes: {
    type: 'gauge',
    help: 'Resident memory of the agent.',
  },
  process_start_time_seconds: {
    type: 'gauge',
    help: 'Start time of the agent.',
  },
  process_open_fds: {
    type: 'gauge',
    help: 'Number of open file descriptors of the agent.',
  },
  etcd_lifeboat_event_loop_busy_seconds_total: {
    type: 'counter',
    help: "Busy time of the agent's event loop. If it grows by almost 1 second per second, the agent is overloaded.",
  },
} as const satisfies Record<string, MetricDefinition>;

export type MetricName = keyof typeof METRICS;
