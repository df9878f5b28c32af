import { AgentError } from '../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import type { Clock } from '../../base/time/clock.ts';
import { connectEtcd, type EtcdClient } from '../../etcd/client/client.ts';
import { countKeys, hashAt, readLinearizably } from '../../etcd/client/cluster-reads.ts';
import type { EtcdAuth } from '../../etcd/client/connection/connection-options.ts';
import { isNotAllowed } from '../../etcd/client/connection/grpc-failure.ts';

interface EtcdAccess {
  readonly endpoint: string;
  /**
   * For a snapshot with authentication enabled. The password may have changed since the snapshot.
   */
  readonly auth?: EtcdAuth | undefined;
  readonly clock: Clock;
}

/** The data that etcd serves. */
export interface Served {
  /** Revision at the first successful read. */
  readonly revision: number;
  /** Live keys at the snapshot's revision. */
  readonly keyCount: number;
  /** At the snapshot's revision. */
  readonly hash: number;
  readonly compactRevision: number;
}

/** Long enough to count the keys of a large keyspace. */
const REQUEST_TIMEOUT_MS = 60_000;
const RETRY_MS = 25;
const STARTING_CODES: readonly ErrorCode[] = ['ETCD_UNREACHABLE', 'ETCD_TIMEOUT'];

/** Result if etcd has authentication enabled and does not accept the credentials. */
export const ACCESS_DENIED = 'access denied';

/**
 * Waits until a starting etcd serves: it has a leader, and a linearizable read succeeds. The read
 * is needed because an etcd that was restored without a WAL also elects a leader, but never
 * commits.
 *
 * @returns The current revision.
 * @throws {AgentError} The errors of the etcd client, except those of an etcd that is still
 *   starting.
 */
export async function untilServing(
  access: EtcdAccess,
  signal: AbortSignal,
): Promise<number | typeof ACCESS_DENIED> {
  return await connected(access, async (etcd) => await revisionWhenServing(etcd, access.clock, signal));
}

/** Like `untilServing`, then reads key count and HashKV at `revision`. */
export async function readServed(
  access: EtcdAccess,
  revision: number,
  signal: AbortSignal,
): Promise<Served | typeof ACCESS_DENIED> {
  return await connected(access, async (etcd) => {
    const current = await revisionWhenServing(etcd, access.clock, signal);
    if (current === ACCESS_DENIED) return ACCESS_DENIED;
    // etcd rejects a revision that is higher than its current one.
    const at = Math.min(current, revision);
    try {
      const { hash, compactRevision } = await hashAt(etcd, at, signal);
      const keyCount = await countKeys(etcd, at, signal);
      return keyCount === undefined ? ACCESS_DENIED : { revision: current, keyCount, hash, compactRevision };
    } catch (error) {
      if (isNotAllowed(error)) return ACCESS_DENIED;
      throw error;
    }
  });
}

/** Runs `run` with a client for the temporary etcd. */
export async function connected<T>(
  { endpoint, auth }: EtcdAccess,
  run: (etcd: EtcdClient) => Promise<T>,
): Promise<T> {
  const etcd = connectEtcd({
    endpoint,
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    ...(auth === undefined ? {} : { auth }),
  });
  try {
    return await run(etcd);
  } finally {
    etcd.close();
  }
}

async function revisionWhenServing(
  etcd: EtcdClient,
  clock: Clock,
  signal: AbortSignal,
): Promise<number | typeof ACCESS_DENIED> {
  for (;;) {
    try {
      const status = await unlessDenied(etcd.status(signal));
      if (status === ACCESS_DENIED || status.leaderId !== undefined) {
        // etcd checks permissions only after the read went through consensus (etcd-io/etcd:
        // etcdserver/v3_server.go, Range).
        await unlessDenied(readLinearizably(etcd, signal));
        return status === ACCESS_DENIED ? ACCESS_DENIED : status.revision;
      }
    } catch (error) {
      if (!(error instanceof AgentError) || !STARTING_CODES.includes(error.code)) throw error;
    }
    await clock.sleep(RETRY_MS, signal);
  }
}

async function unlessDenied<T>(request: Promise<T>): Promise<T | typeof ACCESS_DENIED> {
  try {
    return await request;
  } catch (error) {
    if (isNotAllowed(error)) return ACCESS_DENIED;
    throw error;
  }
}
