import type { EtcdLimits } from '../../formats/recovery/messages.ts';
import { isAtLeast, parseRelease } from '../discovery/programs/etcd-release.ts';

/** The only running member of a temporary cluster. Its peer URL is never used. */
export const TEMPORARY_MEMBER = { name: 'temporary', peerUrl: 'http://localhost:2380' } as const;

/** The second voter of a replay. etcd calls it, so its address is a socket that never exists. */
export const ABSENT_MEMBER = { name: 'absent', peerUrl: 'unix://absent:1' } as const;

/**
 * Client socket, relative to etcd's working directory because socket addresses are short. etcd 3.4
 * requires the form HOST:PORT also for Unix sockets (etcd-io/etcd: pkg/types/urls.go).
 */
export const CLIENT_SOCKET = 'client:1';
export const PEER_SOCKET = 'peer:1';

/**
 * etcd maps its whole quota into memory, and does not start if that fails (etcd:
 * server/storage/backend.go). No database reaches a larger quota, so it counts as none.
 */
const MAX_QUOTA_BYTES = 256 * 1024 ** 3;

/**
 * Returns the flags for a temporary etcd that listens only on Unix sockets. Elections are short,
 * because a single member needs no other votes.
 */
export function etcdFlags(
  dataDir: string,
  { quotaBytes = -1, maxRequestBytes, maxTxnOps }: EtcdLimits = {},
): string[] {
  const { name, peerUrl } = TEMPORARY_MEMBER;
  return [
    `--name=${name}`,
    `--data-dir=${dataDir}`,
    `--listen-client-urls=unix://${CLIENT_SOCKET}`,
    '--advertise-client-urls=http://localhost:2379',
    `--listen-peer-urls=unix://${PEER_SOCKET}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=${name}=${peerUrl}`,
    '--initial-cluster-state=new',
    // No quota by default: with one, etcd could store an alarm in the database.
    `--quota-backend-bytes=${quotaBytes > MAX_QUOTA_BYTES ? -1 : quotaBytes}`,
    ...(maxRequestBytes === undefined ? [] : [`--max-request-bytes=${maxRequestBytes}`]),
    ...(maxTxnOps === undefined ? [] : [`--max-txn-ops=${maxTxnOps}`]),
    '--heartbeat-interval=10',
    '--election-timeout=50',
  ];
}

/** Returns the flags that a replay adds to `etcdFlags`. */
export function replayFlags(version: string, bcryptCost: number | undefined): string[] {
  const release = parseRelease(version);
  const canSkipSync = release !== undefined && (isAtLeast(release, 3, 5) || release.patch >= 16);
  const hasStableNames = release !== undefined && isAtLeast(release, 3, 6);
  return [
    // See `storedIndex` and `removeStoredSegments`.
    '--snapshot-count=1',
    '--max-wals=0',
    // etcd pauses after each batch, for the sake of clients that a replay does not have.
    `--${hasStableNames ? '' : 'experimental-'}compaction-batch-limit=10000`,
    '--heartbeat-interval=50',
    // etcd's default. It also decides the shortest time to live that a new lease gets.
    '--election-timeout=1000',
    // Each ended lease and each change of a user would wait for the disk. The agent syncs the result.
    ...(canSkipSync ? ['--unsafe-no-fsync'] : []),
    // The log of etcd 3.4 has passwords, which the replay hashes. The default could be weaker, or far slower.
    ...(bcryptCost === undefined ? [] : [`--bcrypt-cost=${bcryptCost}`]),
  ];
}
