import type { EtcdConnectionOptions } from './connection/connection-options.ts';
import { EtcdConnection } from './connection/connection.ts';
import { clusterCalls, type ClusterCalls } from './grpc-calls/cluster.ts';
import { keyValueCalls, type KeyValueCalls } from './grpc-calls/key-value.ts';
import { leaseCalls, type LeaseCalls } from './grpc-calls/lease.ts';
import { maintenanceCalls, type MaintenanceCalls } from './grpc-calls/maintenance.ts';
import { openSnapshotStream, type SnapshotStream } from './grpc-calls/snapshot-stream.ts';
import { readClusterVersion } from './http-pages/cluster-version.ts';
import { readQuota } from './http-pages/quota.ts';
import { holdsV2Keys } from './http-pages/v2-store.ts';

/**
 * The client for one etcd member of release 3.4 or later. Every call can throw an `AgentError` with
 * `ETCD_UNREACHABLE`, `ETCD_TIMEOUT`, `ETCD_AUTH_FAILED`, `ETCD_REFUSED` or `CANCELLED`, and the
 * errors in its own description.
 */
export interface EtcdClient extends MaintenanceCalls, ClusterCalls, KeyValueCalls, LeaseCalls {
  snapshot(signal: AbortSignal): SnapshotStream;
  /** See `holdsV2Keys` in v2-store.ts. */
  holdsV2Keys(signal: AbortSignal): Promise<boolean>;
  /** See `readQuota` in quota.ts. */
  quotaBytes(signal: AbortSignal): Promise<number | undefined>;
  /** See `readClusterVersion`. */
  clusterVersion(signal: AbortSignal): Promise<string | undefined>;
  /** Runs `work` with a connection of its own, on which a call may take at least `timeoutMs`. */
  withTimeout<T>(timeoutMs: number, work: (etcd: EtcdClient) => Promise<T>): Promise<T>;
  /** Running calls and streams continue. New calls fail with `CANCELLED`. */
  close(): void;
}

/** Creates a client. It connects at the first call, and reconnects after a lost connection. */
export function connectEtcd(options: EtcdConnectionOptions): EtcdClient {
  const connection = new EtcdConnection(options);
  return {
    ...maintenanceCalls(connection),
    ...clusterCalls(connection),
    ...keyValueCalls(connection),
    ...leaseCalls(connection),
    snapshot: (signal) => openSnapshotStream(connection, signal),
    holdsV2Keys: (signal) => holdsV2Keys(options, signal),
    quotaBytes: (signal) => readQuota(options, signal),
    clusterVersion: (signal) => readClusterVersion(options, signal),
    withTimeout: async (timeoutMs, work) => {
      const etcd = connectEtcd({
        ...options,
        requestTimeoutMs: Math.max(timeoutMs, options.requestTimeoutMs),
      });
      try {
        return await work(etcd);
      } finally {
        etcd.close();
      }
    },
    close: () => {
      connection.close();
    },
  };
}
