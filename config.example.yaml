# Example configuration of etcd-lifeboat. It contains every key.
#
# Keys after a `#` without a space are not set. If such a key has a default, the example shows the
# default. To change it, remove the `#`. Unknown keys are errors. All paths are absolute. For
# secrets, the configuration names a file. Check the configuration with `lifeboat config check`.

agent:
  # The name of this agent, unique in the etcd cluster. With TLS, it must be a DNS name in this
  # host's certificate.
  name: host1.example.org

  # Journals, records and, by default, snapshots. Each agent needs its own directory. If possible,
  # use a different disk than etcd, so that a full disk does not stop etcd.
  #stateDir: /var/lib/etcd-lifeboat

  # The socket for the `lifeboat` command. Members of the group can restore the cluster.
  #controlSocket: /run/etcd-lifeboat/control.sock
  #controlSocketGroup: etcd-operators

  #logLevel: info
  #logFormat: json

etcd:
  # These values must match the settings of etcd: --name, --initial-advertise-peer-urls and
  # --data-dir. A restored cluster is created with them.
  memberName: host1
  peerUrls: ['https://host1.example.org:2380']
  dataDir: /var/lib/etcd

  # Required if etcd runs with --wal-dir. Without this key, a restore would leave the old WAL in
  # place, and etcd would apply it to the restored data.
  #walDir: /var/lib/etcd-wal

  # A client URL of the member on this host. Do not use a load balancer, because snapshots must come
  # from this member. Unix sockets: unix:///run/etcd/etcd.sock, or unixs:// with TLS.
  endpoint: https://127.0.0.1:2379
  #requestTimeoutSeconds: 5

  # The etcd program. The agent reads the etcd version from it while the member is stopped.
  #binary: /usr/bin/etcd

  # The owner of a new data directory, if there is no old one to copy the owner from.
  #owner: etcd:etcd

  tls:
    caFile: /etc/etcd/pki/ca.pem
    # A client certificate, required if etcd runs with --client-cert-auth. If etcd authentication is
    # enabled, the user in the certificate needs the root role.
    certFile: /etc/etcd/pki/client.pem
    keyFile: /etc/etcd/pki/client-key.pem
    # The name to expect in the member's certificate, if it differs from the host in `endpoint`.
    serverName: host1.example.org

  # Password authentication. Prefer a client certificate whose common name is an etcd user with the
  # root role, because it also works without quorum. A member without quorum cannot check passwords.
  # The agent can then only copy its database file.
  #auth:
  #  user: root
  #  passwordFile: /etc/etcd-lifeboat/etcd-password

# How the agent starts and stops etcd on this host. Choose one of four kinds.

# 1. systemd runs etcd. Install systemd/etcd-hold.conf as a drop-in for the unit. During a restore,
# it prevents all other starts of etcd, for example by a reboot, a package upgrade or configuration
# management.
supervisor:
  kind: systemd
  #unit: etcd.service
  #systemctl: /usr/bin/systemctl
  # If the unit runs a container: see 5.
  #container:
  #  engine: docker
  #  name: etcd
  #  socket: /run/docker.sock
  # Timeout for stopping etcd. etcd counts as stopped when no process has its files open.
  #stopTimeoutSeconds: 90
  # Timeout for the etcd process to start. This does not include the time until the cluster has
  # quorum.
  #startTimeoutSeconds: 30

# 2. The agent runs etcd. The flags must match the section `etcd`. If the agent crashes, etcd keeps
# running.
#supervisor:
#  kind: process
#  command:
#    - /usr/bin/etcd
#    - --name=host1
#    - --data-dir=/var/lib/etcd
#    - --initial-advertise-peer-urls=https://host1.example.org:2380
#  # Whether a regular stop of the agent also stops etcd: stop or leave.
#  onAgentStop: stop
#  # If unset: etcd.log in the state directory.
#  logFile: /var/log/etcd.log
#  # Delays between restarts while etcd keeps exiting. They grow from the first to the longest.
#  restartBackoff:
#    firstSeconds: 1
#    longestSeconds: 60
#  stopTimeoutSeconds: 90
#  startTimeoutSeconds: 30

# 3. Your own commands run etcd. Their environment contains LIFEBOAT_HOLD_FILE and
# LIFEBOAT_OPERATION. While the hold file exists, nothing may start etcd, except the `start` command
# if LIFEBOAT_MAY_START is set. Example for a start script:
# [ ! -e /var/lib/etcd-lifeboat/hold ] || [ -n "$LIFEBOAT_MAY_START" ] || exit 0
#supervisor:
#  kind: command
#  start: [/usr/local/sbin/etcd-start]
#  stop: [/usr/local/sbin/etcd-stop]
#  # Exit status 0: etcd is running. 3: stopped. Any other: failed.
#  status: [/usr/local/sbin/etcd-status]
#  # Optional. They inform other programs that can start etcd about the hold.
#  hold: [/usr/local/sbin/etcd-hold]
#  release: [/usr/local/sbin/etcd-release]
#  timeoutSeconds: 60
#  stopTimeoutSeconds: 90
#  startTimeoutSeconds: 30

# 4. The kubelet runs etcd as a static pod, as with kubeadm. The agent must run as root. While it
# holds etcd, it parks the manifests as files whose names begin with a dot.
#supervisor:
#  kind: static-pod
#  manifest: /etc/kubernetes/manifests/etcd.yaml
#  # These pods stop while etcd is held. If unset: these three files beside the manifest of etcd.
#  controlPlane:
#    - /etc/kubernetes/manifests/kube-apiserver.yaml
#    - /etc/kubernetes/manifests/kube-controller-manager.yaml
#    - /etc/kubernetes/manifests/kube-scheduler.yaml
#  kubeletHealthUrl: http://127.0.0.1:10248/healthz
#  # The agent restarts the kubelet only if it ignores that a manifest was removed.
#  kubeletUnit: kubelet.service
#  # The kubelet's --root-dir and podLogsDir.
#  kubeletDir: /var/lib/kubelet
#  podLogDir: /var/log/pods
#  stopTimeoutSeconds: 90
#  startTimeoutSeconds: 180

# 5. Docker or Podman runs etcd. The agent must run as root.
#supervisor:
#  kind: container
#  engine: docker
#  name: etcd
#  # If unset: /run/docker.sock or /run/podman/podman.sock.
#  socket: /run/docker.sock
#  stopTimeoutSeconds: 90
#  startTimeoutSeconds: 30

# 6. Backups only: the agent never stops or starts etcd. The other keys are optional. They say where
# it finds the settings and the program of etcd.
#supervisor:
#  kind: none
#  unit: etcd.service
#  manifest: /etc/kubernetes/manifests/etcd.yaml
#  container:
#    engine: docker
#    name: etcd
#    socket: /run/docker.sock

# The network links between the agents. With TLS, agents authenticate each other with certificates.
mesh:
  listen: 0.0.0.0:7400
  peers:
    - name: host2.example.org
      url: wss://host2.example.org:7400
    - name: host3.example.org
      url: wss://host3.example.org:7400
  # Former agents that this host never knew. It trusts their off-site copies. They cannot connect.
  #formerPeers: [host0.example.org]
  tls:
    caFile: /etc/etcd-lifeboat/pki/ca.pem
    certFile: /etc/etcd-lifeboat/pki/host1.pem
    keyFile: /etc/etcd-lifeboat/pki/host1-key.pem
  #heartbeatSeconds: 5
  #requestTimeoutSeconds: 10

# Alternative without TLS, for agents on one host or agents that are connected through tunnels. All
# addresses must be on loopback. All agents need the same secret of at least 16 bytes.
#mesh:
#  listen: 127.0.0.1:7400
#  peers:
#    - name: host2.example.org
#      url: ws://127.0.0.1:7500
#  secretFile: /etc/etcd-lifeboat/mesh-secret
#  heartbeatSeconds: 5
#  requestTimeoutSeconds: 10

# The read-only HTTP listener for Prometheus and health probes: /metrics, /healthz and /readyz.
# docs/monitoring.md describes them and provides alert rules and a dashboard.
monitoring:
  #enabled: true

  # Plain HTTP without authentication. It shows host names, versions, sizes and times, never etcd
  # keys or values. If the port is in use, the agent runs without the listener, reports the problem
  # in `lifeboat status` and retries.
  #listen: 127.0.0.1:7401

  # The age at which the newest verified snapshot counts as stale. If unset: twice the longest
  # interval of the snapshot schedule, including its jitter.
  #snapshotMaxAgeSeconds: 7200

snapshots:
  # If unset: `snapshots` in the state directory. It must not be inside a directory of etcd.
  #directory: /srv/etcd-snapshots

  # Files and directories that are stored with each snapshot, for example the keys without which its
  # data is useless. On a kubeadm node, `lifeboat init` fills this list.
  #include: []

  # The snapshots of this host to keep, by rules with the same names as in restic. A snapshot stays if
  # one of them keeps it. The newest verified snapshot, pinned ones and those in use always stay. A
  # failed snapshot never replaces a good one. `keep: 24`, the default, means `last: 24`.
  #keep:
  #  last: 12
  #  hourly: 24
  #  daily: 7
  #  weekly: 4
  #  monthly: 12
  #  within: 2d

  # Every 30 minutes, this many other hosts get a copy of the newest verified snapshot of the cluster.
  # Copies from others do not count in `keep`. 0 disables them.
  #copies: 2

  # A snapshot fails if no data arrives for this time. Its total duration is not limited, because a
  # fixed limit would fail when the database grows.
  #stallSeconds: 60

  # The agent verifies each new snapshot file. Up to this database size, it also compares the hash
  # with the HashKV of the member. etcd blocks writes while it computes HashKV: milliseconds for
  # large values, seconds for a million small keys.
  #compareHashUpToMiB: 16

  # Without a schedule, the agent takes snapshots only on command, and as a base for `log`.
  schedule:
    # As in crontab(5): minute, hour, day of month, month, day of week, or for example '@hourly'.
    # The quotes are required, because `*` and `@` are special in YAML.
    cron: '*/30 * * * *'
    # A daily run happens once, also on the days when summer time begins and ends.
    #timeZone: UTC
    # Maximum random delay before each run. It prevents all hosts from taking snapshots at the same
    # time.
    #jitterSeconds: 30
    # If a run was missed while the agent was stopped, run once when the agent starts.
    #catchUp: true
    # Skip a run if the newest verified snapshot already has the revision of the member.
    #skipUnchanged: true

  # Keeps the committed entries of the log of etcd beside the snapshots, so that a restore can go to any
  # second. `log: {}` turns it on. The log of etcd 3.4 contains passwords.
  #log:
  #  windowHours: 24
  #  # The oldest pieces are removed first, also if etcd needs the space.
  #  maxSizeMiB: 2048
  #  # With `offsite`: the seconds between two uploads of new entries.
  #  everySeconds: 10

  # Copies that survive the loss of all hosts. A host uploads its newest verified snapshot when the
  # newest copy of the cluster is older than `everyMinutes`. Use the same settings on all hosts.
  #offsite:
  #  s3:
  #    bucket: etcd-backups
  #    # Clusters that share a bucket need different prefixes.
  #    prefix: prod
  #    region: eu-central-1
  #    # For S3-compatible servers. Most of them need `pathStyle: true`.
  #    endpoint: https://s3.example.org
  #    pathStyle: false
  #    caFile: /etc/etcd-lifeboat/pki/s3-ca.pem
  #    # If unset, HTTPS_PROXY and NO_PROXY of the agent decide. `none` connects directly.
  #    proxy: http://proxy.example.org:3128
  #    # If unset, the agent uses the role of the host or the environment, as other AWS tools do.
  #    credentialsFile: /etc/etcd-lifeboat/s3-credentials
  #    # The server encrypts with this key of AWS KMS, in addition to `encryptTo`.
  #    kmsKeyId: alias/etcd-backups
  #  # Public keys of age, from `age-keygen`. The agents cannot decrypt the copies. Keep the secret keys
  #  # outside of the cluster. Without them, the copies are lost, so use two. `none` sends plain copies.
  #  # Do not mix post-quantum keys (age1pq1…, age1tagpq1…) with classic ones.
  #  encryptTo:
  #    - age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p
  #  # `true` for staging and practice: this cluster only fetches copies, and stores none.
  #  readOnly: false
  #  everyMinutes: 30
  #  # Uploads have the lowest priority. `true` also slows them down while clients write to etcd: they
  #  # then take about six minutes for each GiB.
  #  throttle: false
  #  # These rules count the copies of all hosts together. `lifeboat snapshot prune --offsite` removes the
  #  # copies that no rule keeps. Default: the rules below, without `within`.
  #  keep: { last: 12, hourly: 24, daily: 7, weekly: 4, monthly: 12, within: 2d }

  # A command that runs after each new snapshot, for example to copy it to another site. Its
  # environment contains LIFEBOAT_SNAPSHOT_PATH and more. A failure is reported, and the snapshot is
  # kept. The agent stops the command after `timeoutSeconds` without output. So an upload of any length
  # works if the program prints its progress.
  #postSnapshot:
  #  command: [/usr/local/bin/upload-snapshot, --bucket, etcd]
  #  timeoutSeconds: 60

# Copies in a directory on a mounted file system, for example NFS, instead of a bucket. Without a mounted
# file system, the agent refuses the directory.
#snapshots:
#  offsite:
#    directory:
#      path: /mnt/etcd-backups/prod
#    encryptTo: none

restore:
  # Timeouts for the phases of a restore. If the preparation makes no progress, the restore is
  # aborted, and all hosts stay unchanged. An unreachable host at the acceptance gate, or an etcd
  # that still loads its database, only delays the restore.
  #prepareStallSeconds: 120
  #gateTimeoutSeconds: 180
  #peerGraceSeconds: 30

  # If the coordinator of a restore is unreachable for this time, another host takes over the
  # restore. Before the decision, the new coordinator aborts the restore. After the decision, it
  # completes the restore. 0 disables this. Then use `lifeboat restore takeover`.
  #takeoverAfterSeconds: 120

  # The age at which `lifeboat restore clean` removes data that restores set aside. The agent never
  # removes this data on its own. To remove the newest set-aside data, name its restore in the
  # command.
  #keepSetAsideDays: 14

  # Commands that run on this host, without a shell. Their environment contains LIFEBOAT_OPERATION,
  # LIFEBOAT_PHASE, LIFEBOAT_OUTCOME, LIFEBOAT_FAILURE_MESSAGE and more (see docs/operations.md).
  # `postRestore` and `onFailure` can run twice after a crash.

  # Runs before a restore stops etcd, for example to drain clients. If it fails, the restore is
  # aborted, and nothing changes.
  #preStop:
  #  command: [/usr/local/bin/drain-clients]
  #  timeoutSeconds: 60
  # Runs after each successful restore, for example to restart clients. A failure is reported and
  # does not change the restore.
  #postRestore:
  #  command: [/usr/local/bin/restart-clients]
  #  timeoutSeconds: 60
  # Runs after each restore that ends as aborted, rolled-back or stuck on this host, for example to
  # send an alert.
  #onFailure:
  #  command: [/usr/local/bin/send-alert]
  #  timeoutSeconds: 60

# Test restores. The agent restores a snapshot into a scratch directory next to the snapshots and
# starts a temporary etcd on it, which other hosts cannot reach. You can start a test restore with
# `lifeboat snapshot test-restore`. A restore also starts one if its snapshot has not passed a test
# restore yet.
testRestore:
  # Without a schedule, the agent runs test restores only on command. A scheduled run tests the
  # newest verified snapshot, unless it has already passed. It needs the memory and the disk space
  # of a second etcd. Choose a quiet hour, and use one host of the cluster or a different time on
  # each host.
  #schedule:
  #  cron: '20 3 * * 0'
  #  timeZone: UTC
  #  jitterSeconds: 600
  #  catchUp: true
