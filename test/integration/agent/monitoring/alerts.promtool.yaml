# Test cases for the rules in docs/monitoring/alerts.yaml. The agents are h1 and h2. The test removes the
# annotations from the rules, because promtool would otherwise require them here.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a stale snapshot while the revision of the member grows
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_newest_verified_snapshot_timestamp_seconds{job="etcd-lifeboat", instance="h1:7401"}',
          values: '0x300',
        }
      - {
          series: 'etcd_lifeboat_snapshot_stale_after_seconds{job="etcd-lifeboat", instance="h1:7401"}',
          values: '3660x300',
        }
      - {
          series: 'etcd_lifeboat_newest_verified_snapshot_revision{job="etcd-lifeboat", instance="h1:7401"}',
          values: '51x300',
        }
      - { series: 'etcd_lifeboat_etcd_revision{job="etcd-lifeboat", instance="h1:7401"}', values: '163x300' }
    alert_rule_test:
      - { alertname: LifeboatSnapshotStale, eval_time: 1h, exp_alerts: [] }
      - alertname: LifeboatSnapshotStale
        eval_time: 1h10m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'critical' } }
  - name: a stale snapshot while the revision of the member stays the same
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_newest_verified_snapshot_timestamp_seconds{job="etcd-lifeboat", instance="h1:7401"}',
          values: '0x300',
        }
      - {
          series: 'etcd_lifeboat_snapshot_stale_after_seconds{job="etcd-lifeboat", instance="h1:7401"}',
          values: '3660x300',
        }
      - {
          series: 'etcd_lifeboat_newest_verified_snapshot_revision{job="etcd-lifeboat", instance="h1:7401"}',
          values: '51x300',
        }
      - {
          series: 'etcd_lifeboat_etcd_revision{job="etcd-lifeboat", instance="h1:7401"}',
          values: '51x100 _x200',
        }
    alert_rule_test:
      - { alertname: LifeboatSnapshotStale, eval_time: 1h30m, exp_alerts: [] }
      - alertname: LifeboatSnapshotStale
        eval_time: 2h
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'critical' } }
  - name: snapshots dated in the future
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_snapshots_dated_in_future{job="etcd-lifeboat", instance="h1:7401"}',
          values: '0x10 3x60',
        }
    alert_rule_test:
      - { alertname: LifeboatSnapshotDatedInFuture, eval_time: 10m, exp_alerts: [] }
      - alertname: LifeboatSnapshotDatedInFuture
        eval_time: 30m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'warning' } }
  - name: a host whose off-site copies stop, and one without any
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_offsite_copy_stale_after_seconds{job="etcd-lifeboat", instance="h1:7401"}',
          values: '3600x200',
        }
      - {
          series: 'etcd_lifeboat_newest_offsite_copy_timestamp_seconds{job="etcd-lifeboat", instance="h1:7401"}',
          values: '0x200',
        }
      - {
          series: 'etcd_lifeboat_offsite_copy_stale_after_seconds{job="etcd-lifeboat", instance="h2:7401"}',
          values: '3600x200',
        }
    alert_rule_test:
      - { alertname: LifeboatOffsiteCopyStale, eval_time: 20m, exp_alerts: [] }
      - alertname: LifeboatOffsiteCopyStale
        eval_time: 50m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h2:7401', severity: 'warning' } }
      - alertname: LifeboatOffsiteCopyStale
        eval_time: 100m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'warning' } }
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h2:7401', severity: 'warning' } }
  - name: a host with a schedule but without snapshots
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_snapshot_stale_after_seconds{job="etcd-lifeboat", instance="h1:7401"}',
          values: '3660x120',
        }
      - {
          series: 'etcd_lifeboat_snapshot_stale_after_seconds{job="etcd-lifeboat", instance="h2:7401"}',
          values: '3660x120',
        }
      - {
          series: 'etcd_lifeboat_newest_verified_snapshot_timestamp_seconds{job="etcd-lifeboat", instance="h2:7401"}',
          values: '0x120',
        }
    alert_rule_test:
      - { alertname: LifeboatNoVerifiedSnapshot, eval_time: 20m, exp_alerts: [] }
      - alertname: LifeboatNoVerifiedSnapshot
        eval_time: 40m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'critical' } }
  - name: a failed scheduled run, followed by a successful one
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_schedule_last_run_outcome{job="etcd-lifeboat", instance="h1:7401", outcome="failed"}',
          values: '1x30 0x30',
        }
      - {
          series: 'etcd_lifeboat_schedule_last_run_outcome{job="etcd-lifeboat", instance="h1:7401", outcome="done"}',
          values: '0x30 1x30',
        }
    alert_rule_test:
      - alertname: LifeboatSnapshotRunFailed
        eval_time: 10m
        exp_alerts:
          - {
              exp_labels:
                { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'warning', outcome: 'failed' },
            }
      - { alertname: LifeboatSnapshotRunFailed, eval_time: 40m, exp_alerts: [] }
  - name: missed and dropped runs, across a restart of the agent
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_schedule_runs_missed_total{job="etcd-lifeboat", instance="h1:7401"}',
          values: '3x60 4x60',
        }
      - {
          series: 'etcd_lifeboat_schedule_runs_dropped_total{job="etcd-lifeboat", instance="h1:7401"}',
          values: '0x120',
        }
      - {
          series: 'etcd_lifeboat_schedule_runs_missed_total{job="etcd-lifeboat", instance="h2:7401"}',
          values: '2x120',
        }
      - {
          series: 'etcd_lifeboat_schedule_runs_dropped_total{job="etcd-lifeboat", instance="h2:7401"}',
          values: '0x60 1x60',
        }
    alert_rule_test:
      - { alertname: LifeboatSnapshotRunsMissed, eval_time: 30m, exp_alerts: [] }
      - alertname: LifeboatSnapshotRunsMissed
        eval_time: 70m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'warning' } }
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h2:7401', severity: 'warning' } }
  - name: a failed test restore, followed by a successful one
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_test_restore_last_run_outcome{job="etcd-lifeboat", instance="h1:7401", outcome="failed"}',
          values: '1x30 0x30',
        }
      - {
          series: 'etcd_lifeboat_test_restore_last_run_outcome{job="etcd-lifeboat", instance="h1:7401", outcome="done"}',
          values: '0x30 1x30',
        }
      - {
          series: 'etcd_lifeboat_test_restore_last_run_outcome{job="etcd-lifeboat", instance="h2:7401", outcome="skipped"}',
          values: '1x60',
        }
    alert_rule_test:
      - alertname: LifeboatTestRestoreFailed
        eval_time: 10m
        exp_alerts:
          - {
              exp_labels:
                { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'critical', outcome: 'failed' },
            }
      - { alertname: LifeboatTestRestoreFailed, eval_time: 40m, exp_alerts: [] }
  # h1: has newer verified snapshots than the last booted one. h2: the newest snapshot has booted.
  # h3: no snapshot has ever booted. h4: has no schedule for test restores.
  - name: test restores that never complete
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_newest_verified_snapshot_timestamp_seconds{job="etcd-lifeboat", instance="h1:7401"}',
          values: '0+60x400',
        }
      - {
          series: 'etcd_lifeboat_test_restore_newest_booted_snapshot_timestamp_seconds{job="etcd-lifeboat", instance="h1:7401"}',
          values: '0x400',
        }
      - {
          series: 'etcd_lifeboat_test_restore_stale_after_seconds{job="etcd-lifeboat", instance="h1:7401"}',
          values: '7200x400',
        }
      - {
          series: 'etcd_lifeboat_newest_verified_snapshot_timestamp_seconds{job="etcd-lifeboat", instance="h2:7401"}',
          values: '0x400',
        }
      - {
          series: 'etcd_lifeboat_test_restore_newest_booted_snapshot_timestamp_seconds{job="etcd-lifeboat", instance="h2:7401"}',
          values: '0x400',
        }
      - {
          series: 'etcd_lifeboat_test_restore_stale_after_seconds{job="etcd-lifeboat", instance="h2:7401"}',
          values: '7200x400',
        }
      - {
          series: 'etcd_lifeboat_test_restore_stale_after_seconds{job="etcd-lifeboat", instance="h3:7401"}',
          values: '7200x400',
        }
      - { series: 'process_start_time_seconds{job="etcd-lifeboat", instance="h3:7401"}', values: '0x400' }
      - {
          series: 'etcd_lifeboat_newest_verified_snapshot_timestamp_seconds{job="etcd-lifeboat", instance="h4:7401"}',
          values: '0+60x400',
        }
    alert_rule_test:
      - { alertname: LifeboatTestRestoreStale, eval_time: 2h30m, exp_alerts: [] }
      - alertname: LifeboatTestRestoreStale
        eval_time: 4h
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'warning' } }
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h3:7401', severity: 'warning' } }
  - name: a failed verification
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_failed_verifications_total{job="etcd-lifeboat", instance="h1:7401", snapshot="new"}',
          values: '0x10 1x200',
        }
      - {
          series: 'etcd_lifeboat_snapshots{job="etcd-lifeboat", instance="h1:7401", grade="failed"}',
          values: '0x10 0x200',
        }
      - {
          series: 'etcd_lifeboat_snapshots{job="etcd-lifeboat", instance="h1:7401", grade="hashed"}',
          values: '24x210',
        }
      - {
          series: 'etcd_lifeboat_snapshots{job="etcd-lifeboat", instance="h2:7401", grade="unreadable"}',
          values: '1x210',
        }
    alert_rule_test:
      - alertname: LifeboatVerificationFailed
        eval_time: 5m
        exp_alerts:
          - {
              exp_labels:
                { job: 'etcd-lifeboat', instance: 'h2:7401', severity: 'critical', grade: 'unreadable' },
            }
      - alertname: LifeboatVerificationFailed
        eval_time: 20m
        exp_alerts:
          - {
              exp_labels:
                { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'critical', snapshot: 'new' },
            }
          - {
              exp_labels:
                { job: 'etcd-lifeboat', instance: 'h2:7401', severity: 'critical', grade: 'unreadable' },
            }
      - alertname: LifeboatVerificationFailed
        eval_time: 3h
        exp_alerts:
          - {
              exp_labels:
                { job: 'etcd-lifeboat', instance: 'h2:7401', severity: 'critical', grade: 'unreadable' },
            }
  - name: a stuck restore
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_operation_phase{job="etcd-lifeboat", instance="h1:7401", phase="stuck"}',
          values: '0x10 1x60',
        }
      - {
          series: 'etcd_lifeboat_operation_phase{job="etcd-lifeboat", instance="h1:7401", phase="committing"}',
          values: '1x10 0x60',
        }
      - {
          series: 'etcd_lifeboat_operation_start_timestamp_seconds{job="etcd-lifeboat", instance="h1:7401"}',
          values: '0x70',
        }
    alert_rule_test:
      - { alertname: LifeboatRestoreStuck, eval_time: 5m, exp_alerts: [] }
      - alertname: LifeboatRestoreStuck
        eval_time: 12m
        exp_alerts:
          - {
              exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'critical', phase: 'stuck' },
            }
      - { alertname: LifeboatRestoreRunsLong, eval_time: 50m, exp_alerts: [] }
  - name: a long-running restore
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_operation_phase{job="etcd-lifeboat", instance="h1:7401", phase="stuck"}',
          values: '0x70',
        }
      - {
          series: 'etcd_lifeboat_operation_phase{job="etcd-lifeboat", instance="h1:7401", phase="verifying"}',
          values: '1x70',
        }
      - {
          series: 'etcd_lifeboat_operation_start_timestamp_seconds{job="etcd-lifeboat", instance="h1:7401"}',
          values: '0x70',
        }
      - { series: 'etcd_lifeboat_hold{job="etcd-lifeboat", instance="h1:7401"}', values: '1x70' }
      - { series: 'etcd_lifeboat_etcd_up{job="etcd-lifeboat", instance="h1:7401"}', values: '0x70' }
      - { series: 'etcd_lifeboat_etcd_has_quorum{job="etcd-lifeboat", instance="h1:7401"}', values: '0x70' }
    alert_rule_test:
      - { alertname: LifeboatRestoreRunsLong, eval_time: 29m, exp_alerts: [] }
      - alertname: LifeboatRestoreRunsLong
        eval_time: 33m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'critical' } }
      - { alertname: LifeboatHoldWithoutRestore, eval_time: 33m, exp_alerts: [] }
      - { alertname: LifeboatEtcdDown, eval_time: 33m, exp_alerts: [] }
      - { alertname: LifeboatEtcdNoQuorum, eval_time: 33m, exp_alerts: [] }
  - name: a hold without a restore
    interval: 1m
    input_series:
      - { series: 'etcd_lifeboat_hold{job="etcd-lifeboat", instance="h1:7401"}', values: '1x20' }
    alert_rule_test:
      - { alertname: LifeboatHoldWithoutRestore, eval_time: 2m, exp_alerts: [] }
      - alertname: LifeboatHoldWithoutRestore
        eval_time: 6m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'critical' } }
  - name: a supervisor that cannot stop etcd
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_check_passed{job="etcd-lifeboat", instance="h1:7401", check="supervisor"}',
          values: '1x10 0x30',
        }
      - {
          series: 'etcd_lifeboat_check_passed{job="etcd-lifeboat", instance="h1:7401", check="peers"}',
          values: '0x40',
        }
    alert_rule_test:
      - { alertname: LifeboatNotReady, eval_time: 15m, exp_alerts: [] }
      - alertname: LifeboatNotReady
        eval_time: 25m
        exp_alerts:
          - {
              exp_labels:
                { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'warning', check: 'supervisor' },
            }
  - name: lost quorum and a stopped member
    interval: 1m
    input_series:
      - { series: 'etcd_lifeboat_etcd_up{job="etcd-lifeboat", instance="h1:7401"}', values: '1x40' }
      - {
          series: 'etcd_lifeboat_etcd_has_quorum{job="etcd-lifeboat", instance="h1:7401"}',
          values: '1x10 0x30',
        }
      - { series: 'etcd_lifeboat_etcd_up{job="etcd-lifeboat", instance="h2:7401"}', values: '1x10 0x30' }
      - {
          series: 'etcd_lifeboat_etcd_has_quorum{job="etcd-lifeboat", instance="h2:7401"}',
          values: '1x10 0x30',
        }
      - { series: 'etcd_lifeboat_etcd_up{job="etcd-lifeboat", instance="learner:7401"}', values: '1x40' }
    alert_rule_test:
      - { alertname: LifeboatEtcdNoQuorum, eval_time: 9m, exp_alerts: [] }
      - alertname: LifeboatEtcdNoQuorum
        eval_time: 15m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'critical' } }
      - alertname: LifeboatEtcdDown
        eval_time: 15m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h2:7401', severity: 'critical' } }
  - name: a cluster that lost data
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_etcd_data_lost{job="etcd-lifeboat", instance="h1:7401"}',
          values: '0x5 1x20',
        }
    alert_rule_test:
      - { alertname: LifeboatEtcdDataLost, eval_time: 4m, exp_alerts: [] }
      - alertname: LifeboatEtcdDataLost
        eval_time: 10m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'critical' } }
  - name: each problem fires its own alert, and only while it lasts
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_problem{instance="h1:7401", problem="alarm-nospace"}',
          values: '0x5 1x40 0x10',
        }
      - { series: 'etcd_lifeboat_problem{instance="h1:7401", problem="quota-full"}', values: '0x5 1x40 0x10' }
      - {
          series: 'etcd_lifeboat_problem{instance="h1:7401", problem="quota-nearly-full"}',
          values: '0x5 1x40 0x10',
        }
      - {
          series: 'etcd_lifeboat_problem{instance="h1:7401", problem="quota-unknown"}',
          values: '0x5 1x40 0x10',
        }
      - {
          series: 'etcd_lifeboat_problem{instance="h1:7401", problem="alarm-corrupt"}',
          values: '0x5 1x40 0x10',
        }
      - {
          series: 'etcd_lifeboat_problem{instance="h1:7401", problem="members-disagree"}',
          values: '0x5 1x40 0x10',
        }
      - {
          series: 'etcd_lifeboat_problem{instance="h1:7401", problem="restore-differs"}',
          values: '0x5 1x40 0x10',
        }
      - { series: 'etcd_lifeboat_problem{instance="h1:7401", problem="fork"}', values: '0x5 1x40 0x10' }
      - {
          series: 'etcd_lifeboat_problem{instance="h1:7401", problem="two-clusters"}',
          values: '0x5 1x40 0x10',
        }
      - {
          series: 'etcd_lifeboat_problem{instance="h1:7401", problem="audit-unwritable"}',
          values: '0x5 1x40 0x10',
        }
      - {
          series: 'etcd_lifeboat_problem{instance="h1:7401", problem="audit-damaged"}',
          values: '0x5 1x40 0x10',
        }
    alert_rule_test:
      - { alertname: LifeboatEtcdNoSpace, eval_time: 5m, exp_alerts: [] }
      - alertname: LifeboatEtcdNoSpace
        eval_time: 45m
        exp_alerts:
          - { exp_labels: { instance: 'h1:7401', severity: 'critical', problem: 'alarm-nospace' } }
          - { exp_labels: { instance: 'h1:7401', severity: 'critical', problem: 'quota-full' } }
      - { alertname: LifeboatEtcdNoSpace, eval_time: 50m, exp_alerts: [] }
      - { alertname: LifeboatEtcdNearlyFull, eval_time: 5m, exp_alerts: [] }
      - alertname: LifeboatEtcdNearlyFull
        eval_time: 45m
        exp_alerts:
          - { exp_labels: { instance: 'h1:7401', severity: 'warning', problem: 'quota-nearly-full' } }
      - { alertname: LifeboatEtcdNearlyFull, eval_time: 50m, exp_alerts: [] }
      - { alertname: LifeboatEtcdQuotaUnknown, eval_time: 5m, exp_alerts: [] }
      - alertname: LifeboatEtcdQuotaUnknown
        eval_time: 45m
        exp_alerts:
          - { exp_labels: { instance: 'h1:7401', severity: 'warning', problem: 'quota-unknown' } }
      - { alertname: LifeboatEtcdQuotaUnknown, eval_time: 50m, exp_alerts: [] }
      - { alertname: LifeboatEtcdCorrupt, eval_time: 5m, exp_alerts: [] }
      - alertname: LifeboatEtcdCorrupt
        eval_time: 45m
        exp_alerts:
          - { exp_labels: { instance: 'h1:7401', severity: 'critical', problem: 'alarm-corrupt' } }
      - { alertname: LifeboatEtcdCorrupt, eval_time: 50m, exp_alerts: [] }
      - { alertname: LifeboatMembersDisagree, eval_time: 5m, exp_alerts: [] }
      - alertname: LifeboatMembersDisagree
        eval_time: 45m
        exp_alerts:
          - { exp_labels: { instance: 'h1:7401', severity: 'critical', problem: 'members-disagree' } }
      - { alertname: LifeboatMembersDisagree, eval_time: 50m, exp_alerts: [] }
      - { alertname: LifeboatRestoreDiffers, eval_time: 5m, exp_alerts: [] }
      - alertname: LifeboatRestoreDiffers
        eval_time: 45m
        exp_alerts:
          - { exp_labels: { instance: 'h1:7401', severity: 'critical', problem: 'restore-differs' } }
      - { alertname: LifeboatRestoreDiffers, eval_time: 50m, exp_alerts: [] }
      - { alertname: LifeboatClusterForked, eval_time: 5m, exp_alerts: [] }
      - alertname: LifeboatClusterForked
        eval_time: 45m
        exp_alerts:
          - { exp_labels: { instance: 'h1:7401', severity: 'critical', problem: 'fork' } }
          - { exp_labels: { instance: 'h1:7401', severity: 'critical', problem: 'two-clusters' } }
      - { alertname: LifeboatClusterForked, eval_time: 50m, exp_alerts: [] }
      - { alertname: LifeboatAuditLogBroken, eval_time: 5m, exp_alerts: [] }
      - alertname: LifeboatAuditLogBroken
        eval_time: 45m
        exp_alerts:
          - { exp_labels: { instance: 'h1:7401', severity: 'warning', problem: 'audit-unwritable' } }
          - { exp_labels: { instance: 'h1:7401', severity: 'warning', problem: 'audit-damaged' } }
      - { alertname: LifeboatAuditLogBroken, eval_time: 50m, exp_alerts: [] }
  - name: an off-site store that is only read, and one that two clusters use
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_problem{instance="h1:7401", problem="offsite-read-only"}',
          values: '1x20 0x10',
        }
      - { series: 'etcd_lifeboat_problem{instance="h2:7401", problem="offsite-shared"}', values: '0x10 1x20' }
    alert_rule_test:
      - { alertname: LifeboatOffsiteReadOnly, eval_time: 10m, exp_alerts: [] }
      - alertname: LifeboatOffsiteReadOnly
        eval_time: 18m
        exp_alerts:
          - { exp_labels: { instance: 'h1:7401', severity: 'warning', problem: 'offsite-read-only' } }
      - { alertname: LifeboatOffsiteReadOnly, eval_time: 25m, exp_alerts: [] }
      - { alertname: LifeboatOffsiteShared, eval_time: 10m, exp_alerts: [] }
      - alertname: LifeboatOffsiteShared
        eval_time: 25m
        exp_alerts:
          - { exp_labels: { instance: 'h2:7401', severity: 'warning', problem: 'offsite-shared' } }
  - name: an unreachable agent
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-lifeboat", instance="h1:7401"}', values: '1x10 0x30' }
      - { series: 'up{job="etcd-lifeboat", instance="h2:7401"}', values: '1x40' }
    alert_rule_test:
      - { alertname: LifeboatAgentDown, eval_time: 12m, exp_alerts: [] }
      - alertname: LifeboatAgentDown
        eval_time: 20m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'warning' } }
      - { alertname: LifeboatAgentsAbsent, eval_time: 30m, exp_alerts: [] }
  - name: no agents
    interval: 1m
    input_series:
      - { series: 'up{job="node"}', values: '1x60' }
    alert_rule_test:
      - { alertname: LifeboatAgentsAbsent, eval_time: 10m, exp_alerts: [] }
      - alertname: LifeboatAgentsAbsent
        eval_time: 20m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', severity: 'warning' } }
  - name: a disconnected peer
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_peer_connected{job="etcd-lifeboat", instance="h1:7401", peer="h2"}',
          values: '1x10 0x30',
        }
      - {
          series: 'etcd_lifeboat_peer_connected{job="etcd-lifeboat", instance="h1:7401", peer="h3"}',
          values: '1x40',
        }
    alert_rule_test:
      - { alertname: LifeboatPeerDisconnected, eval_time: 12m, exp_alerts: [] }
      - alertname: LifeboatPeerDisconnected
        eval_time: 20m
        exp_alerts:
          - { exp_labels: { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'warning', peer: 'h2' } }
  - name: full disks
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_filesystem_size_bytes{job="etcd-lifeboat", instance="h1:7401", directory="snapshots"}',
          values: '107374182400x40',
        }
      - {
          series: 'etcd_lifeboat_filesystem_size_bytes{job="etcd-lifeboat", instance="h1:7401", directory="data"}',
          values: '107374182400x40',
        }
      - {
          series: 'etcd_lifeboat_filesystem_size_bytes{job="etcd-lifeboat", instance="h1:7401", directory="state"}',
          values: '107374182400x40',
        }
      - {
          series: 'etcd_lifeboat_filesystem_free_bytes{job="etcd-lifeboat", instance="h1:7401", directory="snapshots"}',
          values: '53687091200x10 3221225472x30',
        }
      - {
          series: 'etcd_lifeboat_filesystem_free_bytes{job="etcd-lifeboat", instance="h1:7401", directory="data"}',
          values: '53687091200x10 9663676416x30',
        }
      - {
          series: 'etcd_lifeboat_filesystem_free_bytes{job="etcd-lifeboat", instance="h1:7401", directory="state"}',
          values: '53687091200x40',
        }
      - {
          series: 'etcd_lifeboat_newest_verified_snapshot_size_bytes{job="etcd-lifeboat", instance="h1:7401"}',
          values: '8589934592x40',
        }
      - {
          series: 'etcd_lifeboat_etcd_database_size_bytes{job="etcd-lifeboat", instance="h1:7401"}',
          values: '8589934592x40',
        }
    alert_rule_test:
      - { alertname: LifeboatDiskNearlyFull, eval_time: 10m, exp_alerts: [] }
      - alertname: LifeboatDiskNearlyFull
        eval_time: 20m
        exp_alerts:
          - {
              exp_labels:
                { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'warning', directory: 'snapshots' },
            }
          - {
              exp_labels:
                { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'warning', directory: 'data' },
            }
  - name: certificates with different expiry times
    interval: 1m
    input_series:
      - {
          series: 'etcd_lifeboat_certificate_expiry_timestamp_seconds{job="etcd-lifeboat", instance="h1:7401", certificate="mesh"}',
          values: '864000x200',
        }
      - {
          series: 'etcd_lifeboat_certificate_expiry_timestamp_seconds{job="etcd-lifeboat", instance="h1:7401", certificate="etcd_client"}',
          values: '86400x200',
        }
      - {
          series: 'etcd_lifeboat_certificate_expiry_timestamp_seconds{job="etcd-lifeboat", instance="h1:7401", certificate="mesh_ca"}',
          values: '25920000x200',
        }
    alert_rule_test:
      - alertname: LifeboatCertificateExpires
        eval_time: 2h
        exp_alerts:
          - {
              exp_labels:
                { job: 'etcd-lifeboat', instance: 'h1:7401', severity: 'warning', certificate: 'mesh' },
            }
          - {
              exp_labels:
                {
                  job: 'etcd-lifeboat',
                  instance: 'h1:7401',
                  severity: 'warning',
                  certificate: 'etcd_client',
                },
            }
      - alertname: LifeboatCertificateExpiresNow
        eval_time: 1m
        exp_alerts:
          - {
              exp_labels:
                {
                  job: 'etcd-lifeboat',
                  instance: 'h1:7401',
                  severity: 'critical',
                  certificate: 'etcd_client',
                },
            }
  - name: writes at risk beyond the limit; h2 is idle, and h3 has no store
    interval: 1m
    input_series:
      - { series: 'etcd_lifeboat_writes_at_risk_seconds{instance="h1:7401"}', values: '8x9 60+60x19 8x10' }
      - { series: 'etcd_lifeboat_writes_at_risk_limit_seconds{instance="h1:7401"}', values: '90x40' }
      - { series: 'etcd_lifeboat_writes_at_risk_seconds{instance="h2:7401"}', values: '0x40' }
      - { series: 'etcd_lifeboat_writes_at_risk_limit_seconds{instance="h2:7401"}', values: '90x40' }
      - { series: 'etcd_lifeboat_writes_at_risk_seconds{instance="h3:7401"}', values: '+Inf+0x40' }
    alert_rule_test:
      - { alertname: LifeboatWritesAtRisk, eval_time: 15m, exp_alerts: [] }
      - alertname: LifeboatWritesAtRisk
        eval_time: 17m
        exp_alerts:
          - { exp_labels: { instance: 'h1:7401', severity: 'warning' } }
      - { alertname: LifeboatWritesAtRisk, eval_time: 31m, exp_alerts: [] }
  - name: a problem with the log that lasts, and a short one
    interval: 1m
    input_series:
      - { series: 'etcd_lifeboat_problem{instance="h1:7401", problem="log-not-followed"}', values: '1x30' }
      - { series: 'etcd_lifeboat_problem{instance="h2:7401", problem="log-no-base"}', values: '0x8 1x5 0x15' }
    alert_rule_test:
      - alertname: LifeboatLogProblem
        eval_time: 12m
        exp_alerts:
          - { exp_labels: { instance: 'h1:7401', problem: 'log-not-followed', severity: 'warning' } }
