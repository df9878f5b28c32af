# Alerting rules for etcd-lifeboat. The scrape job must have the name etcd-lifeboat: see docs/monitoring.md.
# You do not need to change anything else, because the agents export all limits that depend on your schedule.
# To check this file, run `promtool check rules alerts.yaml`.
groups:
  - name: etcd-lifeboat
    rules:
      # Snapshots

      - alert: LifeboatSnapshotStale
        expr: |
          (time() - etcd_lifeboat_newest_verified_snapshot_timestamp_seconds > etcd_lifeboat_snapshot_stale_after_seconds)
          unless (etcd_lifeboat_etcd_revision == etcd_lifeboat_newest_verified_snapshot_revision)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The newest verified snapshot of {{ $labels.instance }} is {{ $value | humanizeDuration }} old'
          description: 'If the cluster is lost now, all later writes are lost. Take a snapshot: `lifeboat snapshot save`. `lifeboat status` shows why the schedule failed.'
          runbook_url: docs/operations.md#lifeboatsnapshotstale

      - alert: LifeboatNoVerifiedSnapshot
        expr: etcd_lifeboat_snapshot_stale_after_seconds unless etcd_lifeboat_newest_verified_snapshot_timestamp_seconds
        for: 30m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has no verified snapshot'
          description: 'The host has a snapshot schedule, but no verified snapshot of etcd. Copied and imported files do not count, because the age of their data is unknown. Take a snapshot: `lifeboat snapshot save`.'
          runbook_url: docs/operations.md#lifeboatnoverifiedsnapshot

      - alert: LifeboatSnapshotDatedInFuture
        expr: etcd_lifeboat_snapshots_dated_in_future > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} snapshots of {{ $labels.instance }} are dated in the future'
          description: 'The clock of the host was ahead when they were taken, or is behind now. Check it with `timedatectl`. When it is right, take a new snapshot: `lifeboat snapshot save`.'
          runbook_url: docs/operations.md#lifeboatsnapshotdatedinfuture

      - alert: LifeboatOffsiteCopyStale
        expr: |
          time() - etcd_lifeboat_newest_offsite_copy_timestamp_seconds > etcd_lifeboat_offsite_copy_stale_after_seconds
          or etcd_lifeboat_offsite_copy_stale_after_seconds unless etcd_lifeboat_newest_offsite_copy_timestamp_seconds
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} knows no new off-site copy'
          description: 'If all hosts are lost now, the writes since the last copy are lost. `lifeboat status` shows why no copy was stored.'
          runbook_url: docs/operations.md#lifeboatoffsitecopystale

      - alert: LifeboatWritesAtRisk
        expr: etcd_lifeboat_writes_at_risk_seconds > etcd_lifeboat_writes_at_risk_limit_seconds
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The off-site store of {{ $labels.instance }} lacks the last {{ $value | humanizeDuration }} of writes'
          description: 'If all disks fail now, these writes are lost. `lifeboat status --all` shows the cause and the repair.'
          runbook_url: docs/monitoring.md#lifeboatwritesatrisk

      - alert: LifeboatLogProblem
        expr: etcd_lifeboat_problem{problem=~"offsite-copy-lost|backups-unchecked|log-hole|log-no-replay|log-window-cut|log-not-followed|log-not-offsite|log-no-base|log-proof-failed|log-stays-on-hosts"} == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has the problem {{ $labels.problem }}'
          description: 'A restore may not reach every second. `lifeboat doctor` on this host shows the cause and the repair.'
          runbook_url: docs/monitoring.md#lifeboatlogproblem

      - alert: LifeboatOffsiteReadOnly
        expr: etcd_lifeboat_problem{problem="offsite-read-only"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} only reads the off-site store, and stores no copies'
          description: 'If this cluster replaces the one that stored the copies, run `lifeboat snapshot take-over-store`.'
          runbook_url: docs/monitoring.md#lifeboatoffsitereadonly

      - alert: LifeboatOffsiteShared
        expr: etcd_lifeboat_problem{problem="offsite-shared"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} found new copies of a second cluster in its off-site store'
          description: 'Give one of the clusters another prefix or path. `lifeboat status` names the other one.'
          runbook_url: docs/monitoring.md#lifeboatoffsiteshared

      - alert: LifeboatSnapshotRunFailed
        expr: etcd_lifeboat_schedule_last_run_outcome{outcome=~"failed|interrupted"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The last scheduled snapshot of {{ $labels.instance }} {{ if eq $labels.outcome "failed" }}failed{{ else }}was interrupted{{ end }}'
          description: '`lifeboat status` shows the error code. Fix the cause, then run `lifeboat snapshot save`.'
          runbook_url: docs/operations.md#lifeboatsnapshotrunfailed

      - alert: LifeboatSnapshotRunsMissed
        expr: |
          increase(etcd_lifeboat_schedule_runs_missed_total[6h]) > 0
          or increase(etcd_lifeboat_schedule_runs_dropped_total[6h]) > 0
        labels:
          severity: warning
        annotations:
          summary: 'Scheduled snapshots of {{ $labels.instance }} were missed or dropped'
          description: 'The agent was stopped or busy at the scheduled time. Check `journalctl -u lifeboat.service --since -6h`. `lifeboat status` shows how long runs take.'
          runbook_url: docs/operations.md#lifeboatsnapshotrunsmissed

      - alert: LifeboatVerificationFailed
        expr: |
          increase(etcd_lifeboat_failed_verifications_total[1h]) > 0
          or etcd_lifeboat_snapshots{grade=~"failed|unreadable"} > 0
        labels:
          severity: critical
        annotations:
          summary: 'A snapshot of {{ $labels.instance }} failed verification'
          description: 'A disk, the network or a member returned wrong data. No restore uses this snapshot. Find it with `lifeboat snapshot list`, and check the others with `lifeboat snapshot verify --all`.'
          runbook_url: docs/operations.md#lifeboatverificationfailed

      # Test restores

      - alert: LifeboatTestRestoreFailed
        expr: etcd_lifeboat_test_restore_last_run_outcome{outcome="failed"} == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The last scheduled test restore of {{ $labels.instance }} failed'
          description: 'Either the snapshot does not restore, or the test could not run. `lifeboat status` shows the cause. To repeat the test, run `lifeboat snapshot test-restore`.'
          runbook_url: docs/operations.md#lifeboattestrestorefailed

      - alert: LifeboatTestRestoreStale
        expr: |
          (etcd_lifeboat_newest_verified_snapshot_timestamp_seconds
          - etcd_lifeboat_test_restore_newest_booted_snapshot_timestamp_seconds > etcd_lifeboat_test_restore_stale_after_seconds)
          or (etcd_lifeboat_test_restore_stale_after_seconds < time() - process_start_time_seconds
          unless etcd_lifeboat_test_restore_newest_booted_snapshot_timestamp_seconds)
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'No recent snapshot of {{ $labels.instance }} has been booted'
          description: 'Test restores are scheduled, but none succeeded recently. `lifeboat status` shows the last result. To run one now: `lifeboat snapshot test-restore`.'
          runbook_url: docs/operations.md#lifeboattestrestorestale

      # Restores

      - alert: LifeboatRestoreStuck
        expr: etcd_lifeboat_operation_phase{phase="stuck"} == 1
        labels:
          severity: critical
        annotations:
          summary: 'A restore is stuck on {{ $labels.instance }}'
          description: 'The restore needs an operator. `lifeboat restore status` shows the cause and the next command.'
          runbook_url: docs/runbook.md#lifeboatrestorestuck

      - alert: LifeboatRestoreRunsLong
        expr: |
          (time() - etcd_lifeboat_operation_start_timestamp_seconds > 1800)
          unless ignoring (phase) (etcd_lifeboat_operation_phase{phase="stuck"} == 1)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'A restore has run on {{ $labels.instance }} for {{ $value | humanizeDuration }}'
          description: 'The restore waits for a host or copies a large database. `lifeboat restore watch` shows the progress.'
          runbook_url: docs/runbook.md#lifeboatrestorerunslong

      - alert: LifeboatHoldWithoutRestore
        expr: (etcd_lifeboat_hold == 1) unless etcd_lifeboat_operation_start_timestamp_seconds
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'A hold blocks etcd on {{ $labels.instance }}, but no restore is running'
          description: 'Only the agent can start etcd on this host, even after a reboot. `lifeboat status` shows the reason for the hold.'
          runbook_url: docs/runbook.md#lifeboatholdwithoutrestore

      - alert: LifeboatNotReady
        expr: etcd_lifeboat_check_passed{check=~"state|etcd|supervisor|certificates"} == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot run a restore: check {{ $labels.check }} fails'
          description: '`lifeboat status` on this host shows what is missing. So does `curl http://127.0.0.1:7401/readyz?verbose`.'
          runbook_url: docs/operations.md#lifeboatnotready

      # The cluster

      - alert: LifeboatEtcdNoQuorum
        expr: |
          (etcd_lifeboat_etcd_has_quorum == 0 and etcd_lifeboat_etcd_up == 1)
          unless etcd_lifeboat_operation_start_timestamp_seconds
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'etcd on {{ $labels.instance }} has no quorum'
          description: 'First save the data of this host: `lifeboat snapshot save`. Then bring the other members back. If they are lost for good, run `lifeboat restore plan`.'
          runbook_url: docs/runbook.md#lifeboatetcdnoquorum

      - alert: LifeboatEtcdDataLost
        expr: etcd_lifeboat_etcd_data_lost == 1 or ignoring (problem) etcd_lifeboat_problem{problem="history-ended"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The etcd cluster of {{ $labels.instance }} does not continue its own data'
          description: 'Wiped hosts may have formed an empty cluster, or old data was put back. Stop the clients that write to etcd. `lifeboat status` names the lost data, and `lifeboat status --all` shows the next step.'
          runbook_url: docs/runbook.md#lifeboatetcddatalost

      - alert: LifeboatEtcdDown
        expr: (etcd_lifeboat_etcd_up == 0) unless etcd_lifeboat_operation_start_timestamp_seconds
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'etcd on {{ $labels.instance }} does not answer its agent'
          description: '`lifeboat status` shows the state of etcd. Then check the log of etcd, for example with `journalctl -u etcd.service -n 50`.'
          runbook_url: docs/runbook.md#lifeboatetcddown

      # Problems of a cluster whose members may all run

      - alert: LifeboatEtcdNoSpace
        expr: etcd_lifeboat_problem{problem=~"alarm-nospace|quota-full"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'etcd on {{ $labels.instance }} refuses writes, because a database has reached its quota'
          description: 'Compact and defragment etcd, and disarm the alarm. `lifeboat status --all` prints the commands for this cluster.'
          runbook_url: docs/monitoring.md#lifeboatetcdnospace

      - alert: LifeboatEtcdNearlyFull
        expr: etcd_lifeboat_problem{problem="quota-nearly-full"} == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The database of etcd on {{ $labels.instance }} has 80 % of its quota'
          description: 'etcd will refuse writes when it is full. Compact and defragment it. `lifeboat status --all` prints the commands for this cluster.'
          runbook_url: docs/monitoring.md#lifeboatetcdnearlyfull

      - alert: LifeboatEtcdQuotaUnknown
        expr: etcd_lifeboat_problem{problem="quota-unknown"} == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'The agent on {{ $labels.instance }} cannot read the quota of etcd'
          description: 'No alert can warn of a full database. `lifeboat doctor` shows the reason.'
          runbook_url: docs/monitoring.md#lifeboatetcdquotaunknown

      - alert: LifeboatEtcdCorrupt
        expr: etcd_lifeboat_problem{problem="alarm-corrupt"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'etcd on {{ $labels.instance }} refuses writes, because of the alarm CORRUPT'
          description: 'The data of the members differ. Do not only disarm the alarm. `lifeboat status --all` names the member, and prints the commands that replace its data.'
          runbook_url: docs/monitoring.md#lifeboatetcdcorrupt

      - alert: LifeboatMembersDisagree
        expr: etcd_lifeboat_problem{problem="members-disagree"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The agent on {{ $labels.instance }} found different data on the members'
          description: 'Clients get different answers from different members. `lifeboat status --all` names the member, and prints the commands that replace its data.'
          runbook_url: docs/monitoring.md#lifeboatmembersdisagree

      - alert: LifeboatRestoreDiffers
        expr: etcd_lifeboat_problem{problem="restore-differs"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The agent on {{ $labels.instance }} found wrong values in the restored data'
          description: 'Clients can read values that nobody wrote. `lifeboat status` names the keys, and prints the command that corrects them.'
          runbook_url: docs/monitoring.md#lifeboatrestorediffers

      - alert: LifeboatClusterForked
        expr: etcd_lifeboat_problem{problem=~"fork|two-clusters"} == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} knows two clusters that can both have the newest data'
          description: 'Stop the clients that write to etcd, and decide which data to keep. `lifeboat status --all` prints the commands.'
          runbook_url: docs/monitoring.md#lifeboatclusterforked

      - alert: LifeboatAuditLogBroken
        expr: etcd_lifeboat_problem{problem=~"audit-unwritable|audit-damaged"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The audit log on {{ $labels.instance }} is damaged or cannot be written'
          description: '`lifeboat status` on this host shows the cause and the repair. `lifeboat audit verify` lists changed lines.'
          runbook_url: docs/monitoring.md#lifeboatauditlogbroken

      # Agents and hosts

      - alert: LifeboatAgentDown
        expr: up{job="etcd-lifeboat"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Prometheus cannot scrape the agent on {{ $labels.instance }}'
          description: 'If the agent is stopped, the host takes no snapshots and cannot run a restore. Check `systemctl status lifeboat.service`. If the agent runs, `lifeboat status` shows whether another process uses its port.'
          runbook_url: docs/operations.md#lifeboatagentdown

      - alert: LifeboatAgentsAbsent
        expr: absent(up{job="etcd-lifeboat"})
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'Prometheus has no scrape job etcd-lifeboat'
          description: 'No other rule in this file can fire. Add a job with the name etcd-lifeboat to the scrape configuration, and check it: `promtool check config /etc/prometheus/prometheus.yml`.'
          runbook_url: docs/operations.md#lifeboatagentsabsent

      - alert: LifeboatPeerDisconnected
        expr: etcd_lifeboat_peer_connected == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is not connected to the agent on {{ $labels.peer }}'
          description: 'Until the agents are connected, a restore needs `--without {{ $labels.peer }}`. `lifeboat status` on both hosts shows the reason.'
          runbook_url: docs/operations.md#lifeboatpeerdisconnected

      - alert: LifeboatDiskNearlyFull
        expr: |
          etcd_lifeboat_filesystem_free_bytes / etcd_lifeboat_filesystem_size_bytes < 0.05
          or etcd_lifeboat_filesystem_free_bytes{directory="snapshots"}
          < ignoring (directory) group_left () 2 * etcd_lifeboat_newest_verified_snapshot_size_bytes
          or etcd_lifeboat_filesystem_free_bytes{directory="data"}
          < ignoring (directory) group_left () 1.2 * etcd_lifeboat_etcd_database_size_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Little free space for {{ $labels.directory }} on {{ $labels.instance }}'
          description: 'The next snapshot or restore may not fit. Delete snapshots (`lifeboat snapshot list`) or old data of earlier restores (`lifeboat restore clean --dry-run`).'
          runbook_url: docs/operations.md#lifeboatdisknearlyfull

      - alert: LifeboatCertificateExpires
        expr: etcd_lifeboat_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'The certificate {{ $labels.certificate }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          description: 'Without it, the agent cannot connect to its peers or to etcd. mesh.tls and etcd.tls in the configuration name the files. `openssl x509 -enddate -noout -in FILE` shows the expiry date. The agent loads renewed files automatically.'
          runbook_url: docs/operations.md#lifeboatcertificateexpires

      - alert: LifeboatCertificateExpiresNow
        expr: etcd_lifeboat_certificate_expiry_timestamp_seconds - time() < 2 * 86400
        labels:
          severity: critical
        annotations:
          summary: 'The certificate {{ $labels.certificate }} of {{ $labels.instance }} expires in less than two days'
          description: 'Renew it today. A restore needs the connections between agents. mesh.tls and etcd.tls in the configuration name the files. `openssl x509 -enddate -noout -in FILE` shows the expiry date.'
          runbook_url: docs/operations.md#lifeboatcertificateexpiresnow
