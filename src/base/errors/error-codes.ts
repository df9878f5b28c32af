interface ErrorTraits {
  /** True if the same call can succeed later without any change by the operator. */
  readonly retryable: boolean;
  /** The exit status of a command that fails with this code. See docs/cli.md. */
  readonly exitStatus: 1 | 2 | 3 | 4 | 5 | 6 | 7;
  /** The next action for the operator, in one or two sentences. */
  readonly hint: string;
}

/**
 * All error codes. They are public: the agent logs them, sends them to peers, and docs/errors.md
 * lists them. Add codes as needed. Never rename or reuse a code.
 */
export const ERROR_CODES = {
  // The program and its environment
  INTERNAL: {
    retryable: false,
    exitStatus: 1,
    hint: 'This is a defect in etcd-lifeboat. Report it with the log lines before and after it.',
  },
  THREAD_DIED: {
    retryable: true,
    exitStatus: 1,
    hint: 'Try again. The file may be intact: a worker thread stopped before it had read all of it, for example because memory ran out.',
  },
  USAGE: { retryable: false, exitStatus: 2, hint: 'Run the command with `--help`.' },
  ID_AMBIGUOUS: {
    retryable: false,
    exitStatus: 2,
    hint: 'Nothing was changed. Type more characters, or the whole ID.',
  },
  CONFIG_INVALID: {
    retryable: false,
    exitStatus: 2,
    hint: 'Correct the lines named above.',
  },
  CANCELLED: {
    retryable: true,
    exitStatus: 1,
    hint: 'Run the command again when you are ready.',
  },
  TIMED_OUT: { retryable: true, exitStatus: 1, hint: "Check the agent's log for the cause, then try again." },
  COMMAND_FAILED: {
    retryable: false,
    exitStatus: 1,
    hint: "Read the last lines of the command's output above. Run the command by hand to find the cause.",
  },
  COMMAND_NOT_FOUND: {
    retryable: false,
    exitStatus: 1,
    hint: 'Install the program, or set its absolute path in the configuration.',
  },
  PROGRAM_WRITABLE: {
    retryable: false,
    exitStatus: 1,
    hint: 'Let only root change the program and the directories above it (`chown root`, `chmod go-w`).',
  },
  FILE_UNREADABLE: {
    retryable: false,
    exitStatus: 1,
    hint: 'Check that the path exists, and check its owner and its mode.',
  },
  FILE_PACKED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Run the command in the message, then repeat your command with the unpacked file.',
  },
  FILE_FORBIDDEN: {
    retryable: false,
    exitStatus: 1,
    hint: "Run the command as root or as the agent's user: `sudo -u USER lifeboat …`.",
  },
  NO_SPACE: {
    retryable: true,
    exitStatus: 3,
    hint: 'Free space on the file system named above: `df -h PATH`. `lifeboat snapshot list` shows snapshots that you can delete.',
  },
  FILE_SYSTEM_READ_ONLY: {
    retryable: false,
    exitStatus: 1,
    hint: 'Find the mount: `findmnt --target PATH`. If systemd protects the path, add it to `ReadWritePaths=` with `systemctl edit lifeboat.service`. If a disk failed, `dmesg` shows it.',
  },
  PATH_FORBIDDEN: {
    retryable: false,
    exitStatus: 1,
    hint: "Compare the owner and the mode of each part of the path with the agent's user: `namei -l PATH`.",
  },
  DISK_FAILED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Read the messages of the kernel: `dmesg`. Copy the data to another disk before you repair this one.',
  },
  FILE_SYSTEM_UNSUITABLE: {
    retryable: false,
    exitStatus: 1,
    hint: 'Use a directory on another file system: `findmnt --target PATH` shows the present one.',
  },
  DIRECTORY_UNRESPONSIVE: {
    retryable: true,
    exitStatus: 1,
    hint: 'Find the file system of the directory: `findmnt --target PATH`. For a local disk, check its load and `dmesg`. For a file server, start it again, or mount the directory again. The agent continues by itself.',
  },
  OUTPUT_UNWRITABLE: {
    retryable: false,
    exitStatus: 1,
    hint: 'Run the command again and write its output to a place with free space. The current output is incomplete.',
  },
  AGENT_UNREACHABLE: {
    retryable: true,
    exitStatus: 6,
    hint: 'Start the agent on this host: `systemctl start lifeboat`. If it is running, run this command as root. If it does not start, or if this host is new or lost its disk, run `lifeboat doctor`.',
  },
  AGENT_ALREADY_RUNNING: {
    retryable: false,
    exitStatus: 3,
    hint: 'Stop the other agent, or set a separate `agent.stateDir` and `snapshots.directory` for each agent.',
  },
  MONITORING_UNAVAILABLE: {
    retryable: true,
    exitStatus: 1,
    hint: 'Free the port or change `monitoring.listen`. The agent runs without metrics and probes, and retries.',
  },
  FORMAT_TOO_NEW: {
    retryable: false,
    exitStatus: 1,
    hint: 'The file is intact, so do not change or remove it. Install the release that wrote it, or a newer one, and restart the agent.',
  },
  STATE_DAMAGED: {
    retryable: false,
    exitStatus: 5,
    hint: 'The agent did not change the file. Follow the advice in the message, or see "A damaged state file" in the runbook.',
  },
  INSTALL_REFUSED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was installed. Read the requirements and the alternatives in docs/install.md.',
  },
  SETUP_REFUSED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. Write a configuration with `lifeboat config init --write` and complete it. Then run `lifeboat init` again.',
  },
  SETUP_UNSUPPORTED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. The agent supports etcd in a systemd unit, as a process, in Docker or Podman, and in the static pod of kubeadm.',
  },
  AGENTS_EXIST: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. `lifeboat init` is only for the first host of a cluster. All other hosts use `lifeboat join`.',
  },
  AGENT_NOT_STARTED: {
    retryable: true,
    exitStatus: 1,
    hint: 'Correct the cause, then run the same command again. The log of the agent: `journalctl -u lifeboat.service`.',
  },
  UNINSTALL_REFUSED: {
    retryable: true,
    exitStatus: 3,
    hint: 'Nothing was removed. Run `lifeboat restore status`, wait until the restore has ended, then uninstall again.',
  },

  // etcd
  ETCD_UNREACHABLE: {
    retryable: true,
    exitStatus: 1,
    hint: 'Check with `lifeboat status` that etcd is running. Check that `etcd.endpoint` is one of its client URLs.',
  },
  ETCD_TIMEOUT: {
    retryable: true,
    exitStatus: 1,
    hint: "Check the quorum with `lifeboat status`, and check the member's disk. Without quorum, use `lifeboat snapshot copy`.",
  },
  ETCD_AUTH_FAILED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Check `etcd.auth` and `etcd.tls`. Snapshots and HashKV need the root role; `restore-keys` needs permission to read and write the keys.',
  },
  ETCD_LEARNER: {
    retryable: false,
    exitStatus: 1,
    hint: 'Run the command on a voting member, or promote this learner. To take a snapshot here, use `lifeboat snapshot copy`.',
  },
  ETCD_LEARNER_BEHIND: {
    retryable: true,
    exitStatus: 1,
    hint: 'Wait until the learner has caught up with the leader. It can be promoted then.',
  },
  ETCD_REFUSED: { retryable: false, exitStatus: 1, hint: "Read etcd's error message above." },
  ETCD_REQUEST_TOO_LARGE: {
    retryable: false,
    exitStatus: 1,
    hint: 'Raise `--max-request-bytes` of etcd on every member.',
  },
  ETCD_NO_SPACE: {
    retryable: false,
    exitStatus: 1,
    hint: 'Compact and defragment etcd, and disarm the alarm. `lifeboat status --all` prints the commands.',
  },
  ETCD_NOT_FOUND: {
    retryable: false,
    exitStatus: 1,
    hint: 'Name the unit or the container of etcd, which can be stopped: `--unit etcd.service` or `--container etcd`. Do not start etcd on a host that has lost its data. Only if all hosts are gone, start a container empty: see docs/containers.md.',
  },
  ETCD_AMBIGUOUS: {
    retryable: false,
    exitStatus: 2,
    hint: 'Choose one with `--pid`, `--unit` or `--container`. Each etcd needs its own agent and its own configuration.',
  },
  ETCD_COMPACTED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Use a newer revision. etcd has removed this one.',
  },

  // Snapshot files
  SNAPSHOT_TRUNCATED: {
    retryable: true,
    exitStatus: 1,
    hint: 'Do not use this file. Take a new snapshot: `lifeboat snapshot save`.',
  },
  SNAPSHOT_STALLED: {
    retryable: true,
    exitStatus: 1,
    hint: "Check the member's disk and its log, then try again.",
  },
  SNAPSHOT_HASH_MISMATCH: {
    retryable: false,
    exitStatus: 3,
    hint: 'Do not restore from this file. Find an intact snapshot: `lifeboat snapshot verify --all`.',
  },
  SNAPSHOT_NOT_A_DATABASE: {
    retryable: false,
    exitStatus: 3,
    hint: 'Check the path. This file is not an etcd v3 database.',
  },
  SNAPSHOT_UNBOOTABLE: {
    retryable: false,
    exitStatus: 3,
    hint: 'Restore from another snapshot. The etcd on this host starts on an empty directory, but not on this snapshot: see its last log lines above.',
  },
  TEST_RESTORE_UNAVAILABLE: {
    retryable: true,
    exitStatus: 3,
    hint: 'Fix the cause above and run `lifeboat snapshot test-restore` again. The snapshot may be good: to restore it without this test, add `--no-test-restore`.',
  },
  TEST_RESTORE_RUNNING: {
    retryable: true,
    exitStatus: 3,
    hint: 'Wait until the other test restore on this host has ended: `lifeboat status`.',
  },
  SNAPSHOT_DAMAGED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Do not restore from this file. Choose another snapshot, or take a new one: `lifeboat snapshot save`.',
  },
  SNAPSHOT_UNVERIFIED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Choose a snapshot with a hash. To accept a copied database without one, add `--skip-hash-check --reason "…"`.',
  },
  SNAPSHOT_UNKNOWN: {
    retryable: false,
    exitStatus: 1,
    hint: 'List the snapshots on this host: `lifeboat snapshot list`.',
  },
  SNAPSHOT_WITHOUT_FILES: {
    retryable: false,
    exitStatus: 1,
    hint: 'Choose another snapshot. Only those of a host with `snapshots.include` have files, and off-site only encrypted copies.',
  },
  KEY_UNKNOWN: {
    retryable: false,
    exitStatus: 1,
    hint: 'List the keys with `lifeboat snapshot keys SNAPSHOT --prefix …`. Type the key exactly as this command prints it.',
  },
  NOT_KUBERNETES: {
    retryable: false,
    exitStatus: 1,
    hint: 'Select keys with `--prefix`. If the snapshot is from Kubernetes, give the `--etcd-prefix` of its API server.',
  },
  KIND_UNKNOWN: {
    retryable: false,
    exitStatus: 1,
    hint: 'Use a kind or its plural, with or without its group. Short names such as `svc` do not work.',
  },
  NAMESPACE_UNKNOWN: {
    retryable: false,
    exitStatus: 1,
    hint: '`lifeboat snapshot inspect SNAPSHOT` lists the namespaces of a snapshot, and `lifeboat snapshot list` the older snapshots.',
  },
  REVISION_COMPACTED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Use a newer revision or an older snapshot. This snapshot no longer contains the revision.',
  },
  REVISION_FUTURE: {
    retryable: false,
    exitStatus: 1,
    hint: 'Use an older revision or a newer snapshot. This snapshot was taken before the revision.',
  },
  RESTORE_KEYS_CONFLICT: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was written. Add `--missing` to write only the absent keys, or `--overwrite` to replace the values in the cluster.',
  },
  RESTORE_KEYS_INCOMPLETE: {
    retryable: false,
    exitStatus: 1,
    hint: 'Run the command again to compare these keys and write the missing ones. All other keys were written.',
  },
  NAMESPACE_REFUSED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was written. Do what the message says, and run the command again.',
  },
  OBJECTS_VANISHED: {
    retryable: false,
    exitStatus: 1,
    hint: 'The garbage collector remembers absent owners: restore them, restart kube-controller-manager, and repeat with `--missing`. Of two Services with one address or port, create one anew.',
  },
  SNAPSHOT_IN_USE: {
    retryable: true,
    exitStatus: 3,
    hint: 'Wait until the restore or transfer that reads this snapshot has ended, or choose another snapshot.',
  },
  SNAPSHOT_LAST_VERIFIED: {
    retryable: false,
    exitStatus: 3,
    hint: 'No other snapshot on this host has all of its data. To delete it anyway, add `--force`.',
  },
  SNAPSHOT_PINNED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Remove the pin first: `lifeboat snapshot unpin ID`.',
  },
  SNAPSHOT_RUNNING: {
    retryable: true,
    exitStatus: 1,
    hint: 'Wait until the current snapshot is complete. `lifeboat status` shows its progress.',
  },
  COPY_TORN: {
    retryable: true,
    exitStatus: 1,
    hint: 'Run the command again, or stop etcd on this host first. The database changed while it was copied.',
  },
  WAL_UNREADABLE: {
    retryable: false,
    exitStatus: 1,
    hint: "Check `etcd.walDir` (default: `member/wal` in the data directory). The agent's user must be able to read it.",
  },
  WAL_DAMAGED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Copy the database with `lifeboat snapshot copy` and restore the copy: etcd does not start with a damaged log. Entries that only the log contains are lost.',
  },
  LOG_DAMAGED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Choose a time before the damage, or after the next snapshot. Check the disk or the store that has the file.',
  },
  LOG_GAP: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. Choose a time before or after the gap. A restore leaves a gap of seconds. A host that is down can have the missing writes.',
  },
  BACKUP_INCOMPLETE: {
    retryable: true,
    exitStatus: 1,
    hint: 'If the cluster runs, `lifeboat doctor --all` lets its agents find the hole and mend it. Then check again.',
  },
  SOURCE_UNREADABLE: {
    retryable: true,
    exitStatus: 1,
    hint: 'Nothing was changed, and the data can still be there. Bring back the host or the off-site store that the message names, and repeat the command.',
  },
  POINT_UNAVAILABLE: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. Choose a time or revision that is covered, or a snapshot: `lifeboat snapshot list`.',
  },
  REPLAY_MISMATCH: {
    retryable: false,
    exitStatus: 1,
    hint: 'Do not rely on this part of the log. Restore a snapshot instead, and take a new one: `lifeboat snapshot save`.',
  },
  STORAGE_TAKEN: {
    retryable: false,
    exitStatus: 1,
    hint: 'Check the stored snapshot with this ID: `lifeboat snapshot verify ID`.',
  },
  STORAGE_ABSENT: {
    retryable: false,
    exitStatus: 1,
    hint: 'List the snapshots on this host: `lifeboat snapshot list`.',
  },
  STORAGE_CORRUPTED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Check the snapshot on the host that sent it: `lifeboat snapshot verify ID`. The received data was discarded.',
  },
  COPY_UNSIGNED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Somebody who can write to the store can have made this copy. Choose another one: `lifeboat snapshot list --offsite`. If you know where it comes from, decrypt it by hand and restore the file: `lifeboat restore plan --file PATH`.',
  },
  IDENTITY_REJECTED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Use `--identity-file FILE` with the secret key of one of the recipients in `snapshots.offsite.encryptTo`. `age-keygen -y FILE` prints the recipient of a key.',
  },
  EXPORT_TARGET_EXISTS: { retryable: false, exitStatus: 3, hint: 'Choose a path that does not exist yet.' },
  EXPORT_TARGET_UNWRITABLE: {
    retryable: false,
    exitStatus: 1,
    hint: 'Choose a directory that you can write to, or run the command with `sudo`.',
  },
  POST_RESTORE_FAILED: {
    retryable: false,
    exitStatus: 1,
    hint: 'The restore succeeded. Do the work of the `restore.postRestore` command on this host by hand.',
  },
  SET_ASIDE_CHANGED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was removed. Check the list again: `lifeboat restore clean --dry-run`.',
  },
  PRE_STOP_FAILED: {
    retryable: false,
    exitStatus: 7,
    hint: 'Fix the `restore.preStop` command on the host named above, then make a new plan: `lifeboat restore plan`. The restore was aborted and changed no data.',
  },
  ON_FAILURE_FAILED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Do the work of the `restore.onFailure` command on this host by hand. See how the restore ended: `lifeboat restore status`.',
  },
  AUDIT_UNWRITABLE: {
    retryable: true,
    exitStatus: 1,
    hint: 'Check the free space and the permissions of the state directory: `df -h PATH`, `namei -l PATH`. Nothing was changed: the agent must write to the audit log first.',
  },
  AUDIT_BROKEN: {
    retryable: false,
    exitStatus: 1,
    hint: 'Compare the log with a copy from another place: something other than the agent changed it. The agent continues to append to it.',
  },
  POST_SNAPSHOT_FAILED: {
    retryable: false,
    exitStatus: 1,
    hint: 'The snapshot is safe. Run the `snapshots.postSnapshot` command by hand to find the cause.',
  },

  // Peers
  PEER_UNREACHABLE: {
    retryable: true,
    exitStatus: 1,
    hint: 'Check that the agent is running on that host. `lifeboat status` shows the links of this host.',
  },
  PEER_TIMEOUT: {
    retryable: true,
    exitStatus: 1,
    hint: "Check the load and the agent's log on that host, then try again.",
  },
  PEER_UNKNOWN: { retryable: false, exitStatus: 1, hint: 'Use the name of an agent from `mesh.peers`.' },
  PEER_REFUSED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Compare the certificates or the secret files of both hosts: `lifeboat doctor`.',
  },
  JOIN_REFUSED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Run `lifeboat invite` on a host of the cluster, with `--replace-key` if this host was reinstalled. Run the printed command here. It is valid for one hour and one host.',
  },
  PROTOCOL_MISMATCH: {
    retryable: false,
    exitStatus: 1,
    hint: 'Install the same release of etcd-lifeboat on all hosts, and restart each agent that still runs an earlier one.',
  },
  PEER_OUTDATED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Install this release of etcd-lifeboat on the hosts named above, and restart their agents. etcd does not need a restart.',
  },
  FRAME_INVALID: {
    retryable: false,
    exitStatus: 1,
    hint: 'Compare the releases of both agents with `lifeboat status`, and install the same release on all hosts.',
  },
  FRAME_TOO_LARGE: {
    retryable: false,
    exitStatus: 1,
    hint: 'Nothing was sent, because the message exceeds the size limit of a link. Report it with the log lines before and after it.',
  },
  METHOD_UNKNOWN: {
    retryable: false,
    exitStatus: 1,
    hint: 'Install the same release of etcd-lifeboat on all hosts, and restart each agent that still runs an earlier one.',
  },
  TOO_MANY_REQUESTS: {
    retryable: true,
    exitStatus: 1,
    hint: 'Wait until the running requests have ended, then try again.',
  },
  TRANSFER_FAILED: {
    retryable: true,
    exitStatus: 1,
    hint: 'Try again. The transfer continues after the part that has already arrived.',
  },

  // Remote stores
  REMOTE_UNAVAILABLE: {
    retryable: true,
    exitStatus: 1,
    hint: 'The message says what failed: the connection, a proxy or the server of `snapshots.offsite`. The agent tries again by itself, and sends only what is missing.',
  },
  REMOTE_REFUSED: {
    retryable: false,
    exitStatus: 1,
    hint: 'If the message names no other cause, check the credentials and their permissions for the bucket of `snapshots.offsite`. docs/offsite.md lists those that the agents need.',
  },
  REMOTE_REMOVAL_REFUSED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Use credentials that may delete: `lifeboat snapshot prune --offsite --credentials-file PATH`. docs/offsite.md lists the permissions. The hosts themselves should not have them.',
  },
  REMOTE_CREDENTIALS_MISSING: {
    retryable: false,
    exitStatus: 1,
    hint: "Set `snapshots.offsite.s3.credentialsFile` to a file that the agent's user can read, or give this host a role with access to the bucket.",
  },
  REMOTE_MISCONFIGURED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Correct what the message names: a key of `snapshots.offsite`, or a setting of the server or of a proxy. Then check it with `lifeboat doctor`.',
  },
  REMOTE_READ_ONLY: {
    retryable: false,
    exitStatus: 3,
    hint: 'A practice or staging cluster must not write there. If it needs copies of its own, give it another `prefix` or `path`. If the cluster that stored the copies is gone for good, run `lifeboat snapshot take-over-store`.',
  },
  REMOTE_UNSUPPORTED: {
    retryable: false,
    exitStatus: 1,
    hint: 'The server of `snapshots.offsite` does not know the request that the message names. If `kmsKeyId` is set, remove it. Otherwise, upgrade the server or use another one.',
  },
  REMOTE_LIST_INCOMPLETE: {
    retryable: true,
    exitStatus: 1,
    hint: 'Run the command again. If the error stays, the server of `snapshots.offsite` does not list all of its files: upgrade it or use another one.',
  },
  REMOTE_NOT_MOUNTED: {
    retryable: true,
    exitStatus: 1,
    hint: 'Mount the file system: `mount PATH`. Nothing was written, because the copies would fill the disk of this host.',
  },
  REMOTE_FILE_UNKNOWN: {
    retryable: false,
    exitStatus: 1,
    hint: 'List the copies: `lifeboat snapshot list --offsite`.',
  },

  // Supervisor
  SUPERVISOR_FAILED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Run the command named above by hand and read its log.',
  },
  SUPERVISOR_FORBIDDEN: {
    retryable: false,
    exitStatus: 1,
    hint: "Run `lifeboat init` as root. It allows the agent's user to start and stop etcd, with a polkit rule or a helper. See docs/security.md.",
  },
  PROCESSES_HIDDEN: {
    retryable: false,
    exitStatus: 1,
    hint: "Mount the agent's /proc without `hidepid=` and `subset=`, so that the agent can see whether etcd is stopped. See docs/security.md.",
  },
  ETCD_STILL_RUNNING: {
    retryable: true,
    exitStatus: 1,
    hint: 'Stop the processes named above. They still have files of the data or WAL directory open.',
  },
  ETCD_START_FAILED: {
    retryable: false,
    exitStatus: 1,
    hint: "Read the last lines of etcd's log above and fix the cause. The failed start did not change the data.",
  },
  DATA_DIR_MISSING: {
    retryable: false,
    exitStatus: 1,
    hint: 'If agents did not answer, start them. If the data is lost, run `lifeboat member rejoin`, or without quorum `lifeboat restore plan`. Only for a new cluster, run `lifeboat member start --new-cluster`.',
  },
  HOLD_UNSUPPORTED: {
    retryable: false,
    exitStatus: 3,
    hint: "Install the drop-in systemd/etcd-hold.conf of this release for etcd's unit, then run `systemctl daemon-reload`. With static pods, run the command named above.",
  },

  // Restore
  PLAN_UNKNOWN: {
    retryable: false,
    exitStatus: 3,
    hint: 'Make a new plan with `lifeboat restore plan`, and confirm the hash that it prints.',
  },
  PLAN_EXPIRED: {
    retryable: false,
    exitStatus: 3,
    hint: 'The state of the cluster can have changed. Make a new plan with `lifeboat restore plan`, and read it again.',
  },
  PLAN_MISMATCH: {
    retryable: false,
    exitStatus: 3,
    hint: 'Make a new plan with `lifeboat restore plan`, and confirm the hash that it prints.',
  },
  OPERATION_IN_PROGRESS: {
    retryable: true,
    exitStatus: 3,
    hint: 'Wait until the operation has ended (`lifeboat restore status`), or stop it: `lifeboat restore abort`.',
  },
  OPERATION_UNKNOWN: {
    retryable: false,
    exitStatus: 1,
    hint: 'Show the known operations: `lifeboat restore status`.',
  },
  OPERATION_REFUSED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Run `lifeboat restore status` to see which commands are possible now.',
  },
  OPERATION_ENDED: {
    retryable: false,
    exitStatus: 1,
    hint: 'Nothing remains to be done. See how the operation ended: `lifeboat restore status`.',
  },
  OPERATION_RELEASED: {
    retryable: false,
    exitStatus: 1,
    hint: 'This host takes no part in the operation any more. `lifeboat restore status` lists what is left of it.',
  },
  OPERATION_STALE_EPOCH: {
    retryable: false,
    exitStatus: 1,
    hint: 'Run the command on the host that coordinates the operation now.',
  },
  GUARD_QUORUM_UNKNOWN: {
    retryable: true,
    exitStatus: 3,
    hint: 'Fix the causes above, or start the missing agents. If you know that the cluster has no quorum, add `--discard-current`.',
  },
  GUARD_QUORUM_ALIVE: {
    retryable: false,
    exitStatus: 3,
    hint: 'The cluster works. To restore anyway, and lose its current data, add `--discard-current`.',
  },
  GUARD_HOSTS_MISSING: {
    retryable: true,
    exitStatus: 3,
    hint: 'Start the agents on the hosts named above. A host that lost its disk must join again: `lifeboat status --all` shows how. For each host that is dead, add `--without HOST`.',
  },
  GUARD_HOST_ALIVE: {
    retryable: false,
    exitStatus: 3,
    hint: 'Remove the host named above from `--without`, because it is running. To leave it out, stop its etcd and its agent first.',
  },
  GUARD_SPACE: {
    retryable: true,
    exitStatus: 3,
    hint: 'Free space on the hosts named above, for example with `lifeboat restore clean`.',
  },
  GUARD_FOREIGN_SNAPSHOT: {
    retryable: false,
    exitStatus: 3,
    hint: 'Choose a snapshot of this cluster. To restore the snapshot of another cluster, add `--allow-foreign`.',
  },
  GUARD_NEWER_SNAPSHOT: {
    retryable: false,
    exitStatus: 3,
    hint: 'Install the etcd version that wrote the snapshot, or choose an older snapshot. If this etcd may start on it, try it with `--allow-newer-snapshot`.',
  },
  GUARD_UNTESTED_ETCD: {
    retryable: false,
    exitStatus: 3,
    hint: 'Install a newer release of etcd-lifeboat. If there is none, use `--allow-untested-etcd`. A test restore then shows whether this etcd starts from the snapshot, before any member is stopped.',
  },
  GUARD_LAYOUT: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. Fix the directories of the host named above, then check them there: `lifeboat doctor`.',
  },
  GUARD_SETTINGS: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. On the host named above, correct the configuration of the agent, or the command or unit that starts etcd, and restart what you changed. Then check it there: `lifeboat doctor`. If its data was copied from another host, stop etcd, move `member` out of the data directory, and run `lifeboat member rejoin`.',
  },
  RESTORE_BY_HAND: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. For a restore, type the commands at the end of `lifeboat restore plan`. For one member, `lifeboat status --all` has the steps. Or let the agents control etcd: see docs/containers.md.',
  },
  GUARD_REVISION: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. Plan again without `--no-bump-revision` and `--bump-revision`.',
  },
  GUARD_PEERS_UNREACHABLE: {
    retryable: true,
    exitStatus: 3,
    hint: 'No etcd was stopped. Open the peer port between the hosts named above, or correct `etcd.peerUrls` and the URLs on which etcd listens. Then plan again.',
  },
  GUARD_CREDENTIALS: {
    retryable: false,
    exitStatus: 3,
    hint: 'No etcd was stopped. Renew or correct the files named above, then run `lifeboat status --all`. The cluster may work again without a restore.',
  },
  UNDO_REFUSED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Only the newest restore can be undone, and only once. If the message names no next step, restore from a snapshot: `lifeboat restore plan --snapshot ID --discard-current`.',
  },
  UNDO_INCOMPLETE: {
    retryable: false,
    exitStatus: 3,
    hint: 'If a host still has old data, restore it from there: `lifeboat restore plan --file DATA_DIR/member.before-OPERATION --skip-hash-check --reason TEXT --discard-current`.',
  },
  GUARD_CHANGED: {
    retryable: true,
    exitStatus: 7,
    hint: 'Make a new plan. The hosts have changed since you confirmed this one.',
  },
  NO_SNAPSHOT: {
    retryable: false,
    exitStatus: 3,
    hint: 'Restore from a file with `--file PATH`, or from the data of a member with `--from-member HOST --skip-hash-check --reason "…"`.',
  },
  RESTORE_STEP_FAILED: {
    retryable: false,
    exitStatus: 1,
    hint: 'See the state of the operation: `lifeboat restore status`.',
  },
  RESTORE_LOGIN_REJECTED: {
    retryable: false,
    exitStatus: 3,
    hint: 'A restored cluster has the users and passwords of its data. On every host, write the password of that time to `etcd.auth.passwordFile`, or set `etcd.auth` to a root user of that time. If the present cluster works, give it the same password. Then plan again. After the restore, change the password with `etcdctl user passwd`, then in the file. Or choose another snapshot.',
  },
  RESTORE_ABORTED: {
    retryable: true,
    exitStatus: 7,
    hint: 'Fix the cause above, then make a new plan: `lifeboat restore plan`. Every host is in the state before the restore.',
  },
  RESTORE_ROLLED_BACK: {
    retryable: false,
    exitStatus: 4,
    hint: 'Fix the cause above, then make a new plan: `lifeboat restore plan`. Every host has its previous data again, and the restored data is set aside.',
  },
  RESTORE_STUCK: {
    retryable: false,
    exitStatus: 5,
    hint: 'Run `lifeboat restore status` to see what each host waits for. The restore does not continue by itself.',
  },
  JOURNAL_UNWRITABLE: {
    retryable: true,
    exitStatus: 1,
    hint: 'Free space on the disk of the state directory (`df -h PATH`), or repair the disk. The operation then continues by itself.',
  },
  JOURNAL_DAMAGED: {
    retryable: false,
    exitStatus: 5,
    hint: 'If this host has a hold, it remains. Run `lifeboat restore status` on the other hosts to see how the operation ended. Then release this host: `lifeboat restore release`.',
  },

  // Members
  MEMBER_CURRENT: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. See the cluster of this member: `lifeboat status`.',
  },
  MEMBER_ALIVE: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. To replace a running member, stop its etcd first. If etcd hangs on this host, add `--stop-etcd`.',
  },
  MEMBER_UNKNOWN: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. Use a name from `etcdctl member list`. With kubeadm, `lifeboat doctor --verbose` shows how to run etcdctl.',
  },
  MEMBER_IS_NEW: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. Only if the cluster must grow and the dead members will return, run `lifeboat member rejoin --enlarge`.',
  },
  MEMBER_NO_QUORUM: {
    retryable: true,
    exitStatus: 3,
    hint: "Nothing was changed. The cluster needs quorum, and this host needs a link to a member's agent. `lifeboat status --all` shows the next step, also if the quorum is lost.",
  },
  MEMBER_NO_ROOM: {
    retryable: true,
    exitStatus: 3,
    hint: 'Nothing was changed. Wait until the existing learner is promoted, or remove it: `etcdctl member remove ID`. With kubeadm, `lifeboat doctor --verbose` shows how to run etcdctl.',
  },
  MEMBER_VOTER_DOWN: {
    retryable: true,
    exitStatus: 3,
    hint: 'No member was removed. Start etcd on the members named above. Remove one whose data is lost with the command above, and rejoin it later. Then repeat this command. With kubeadm, `lifeboat doctor --verbose` shows how to run etcdctl.',
  },
  MEMBER_FORK: {
    retryable: false,
    exitStatus: 5,
    hint: 'Compare the hosts with `lifeboat status`. Then restore all of them from the right snapshot: `lifeboat restore plan --snapshot ID --discard-current`.',
  },
  MEMBER_AHEAD: {
    retryable: false,
    exitStatus: 3,
    hint: "Nothing was changed. Restore the cluster from this host: `lifeboat restore plan --discard-current --from-member HOST --skip-hash-check --reason 'lost data'`. If the newer data is worthless, move it away by hand and repeat the command.",
  },
  JOIN_UNSUPPORTED: {
    retryable: false,
    exitStatus: 3,
    hint: 'Nothing was changed. Correct the cause, or add the member by hand, as docs/runbook.md describes.',
  },
  JOIN_IN_PROGRESS: {
    retryable: true,
    exitStatus: 3,
    hint: 'Follow or continue it with `lifeboat member rejoin`. `lifeboat status` shows its progress.',
  },
  JOIN_FAILED: {
    retryable: true,
    exitStatus: 1,
    hint: 'Fix the cause above, then run `lifeboat member rejoin` again to continue. Until then, etcd stays stopped and its old data set aside.',
  },
} as const satisfies Record<string, ErrorTraits>;

export type ErrorCode = keyof typeof ERROR_CODES;

/** Reports whether a string from another process is a known error code. */
export function isErrorCode(text: string): text is ErrorCode {
  return Object.hasOwn(ERROR_CODES, text);
}
