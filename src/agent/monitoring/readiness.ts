import { freshnessOf } from '../../backup/catalog/ranking/dates.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import { formatDuration } from '../../base/text/units.ts';
import { isUnanswered } from '../../base/time/within-time.ts';
import { refusesSnapshots } from '../../etcd/client/grpc-calls/snapshot-stream.ts';
import type { AgentStatus, ReadinessCheck } from '../../formats/methods/control.ts';
import { fenceText } from '../../health/advice/stopped-etcd/describe-fence.ts';
import type { CertificateExpiry } from '../parts/certificate-expiry.ts';

/** The input of the checks. The functions run concurrently and throw if their check fails. */
export interface ReadinessFacts {
  readonly nowMs: number;
  readonly status: Pick<AgentStatus, 'peers' | 'snapshots' | 'etcd' | 'fence'>;
  readonly clusterId: string | undefined;
  /** The operation that binds this host. */
  readonly boundBy: string | undefined;
  readonly staleAfterSeconds: number | undefined;
  readonly certificates: readonly CertificateExpiry[];
  readonly verifyStateWritable: () => Promise<void>;
  readonly checkSupervisor: () => Promise<void>;
}

/**
 * The readiness checks. A host is ready if a restore could start from it now. Whether etcd is running does not matter,
 * because a restore is needed when etcd is down.
 */
const CHECKS: Readonly<Record<string, (facts: ReadinessFacts) => Promise<string> | string>> = {
  state: async ({ verifyStateWritable }) => {
    await verifyStateWritable();
    return 'the state directory is writable';
  },
  etcd: ({ clusterId }) => {
    if (clusterId !== undefined) return `the member belongs to cluster ${clusterId}`;
    throw new Error('etcd has never responded, so the cluster of this host is unknown. Start etcd once');
  },
  supervisor: async ({ checkSupervisor }) => {
    await checkSupervisor();
    return 'the agent can stop, hold and start etcd';
  },
  peers: ({ status: { peers } }) => {
    const unconnected = peers.filter(({ state }) => state !== 'connected').map(({ name }) => name);
    if (unconnected.length === 0)
      return peers.length === 0 ? 'none are configured' : `all ${peers.length} connected`;
    throw new Error(`no connection to ${unconnected.join(', ')}`);
  },
  operation: ({ boundBy }) => {
    if (boundBy === undefined) return 'no restore is running on this host';
    throw new Error(`restore ${boundBy} is running on this host`);
  },
  fence: ({ status: { fence } }) => {
    if (fence === undefined) return 'the member is current';
    // A single host can cause this report.
    if (fence.state === 'reported') return fenceText(fence);
    throw new Error(fenceText(fence));
  },
  snapshot: snapshotFreshness,
  certificates: ({ certificates, nowMs }) => {
    const bad = certificates.flatMap((one) => problemOf(one, nowMs) ?? []);
    if (bad.length > 0) throw new Error(bad.join('; '));
    return certificates.length === 0 ? 'none are configured' : `all ${certificates.length} valid`;
  },
};

/** Runs all checks, also if some of them fail. */
export async function checkReadiness(facts: ReadinessFacts): Promise<ReadinessCheck[]> {
  const checks = Object.entries(CHECKS).map(async ([check, run]) => {
    try {
      return { check, passed: true, message: await run(facts) };
    } catch (error) {
      const message = messageOf(error).replaceAll('\n', ' ');
      return { check, passed: false, message, ...(isUnanswered(error) ? { isUnknown: true } : {}) };
    }
  });
  return await Promise.all(checks);
}

function snapshotFreshness({ status, nowMs, staleAfterSeconds }: ReadinessFacts): string {
  const { newestVerified, newestVerifiedAt } = status.snapshots;
  if (status.snapshots.problem !== undefined) throw new Error(status.snapshots.problem);
  if (staleAfterSeconds === undefined) return 'no snapshots are scheduled';
  if (refusesSnapshots(status.etcd)) return 'the member is a learner that refuses snapshots';
  if (newestVerified === undefined) throw new Error('this host has no verified snapshot');
  if (newestVerifiedAt === undefined)
    throw new Error(
      'all verified snapshots are copied or imported files, so the age of their data is unknown',
    );
  const staleAfterMs = staleAfterSeconds * 1000;
  const { state, ageMs } = freshnessOf(
    { takenAt: newestVerifiedAt, revision: newestVerified.revision },
    { nowMs, staleAfterMs, memberRevision: status.etcd.revision },
  );
  const found = `the newest verified snapshot is ${formatDuration(ageMs)} old`;
  if (state === 'fresh') return found;
  if (state === 'unchanged') return `${found}; no key was written since`;
  throw new Error(`${found}, expected at most ${formatDuration(staleAfterMs)}`);
}

function problemOf({ path, expiresAtMs, problem }: CertificateExpiry, nowMs: number): string | undefined {
  if (expiresAtMs === undefined) return `${path}: ${problem ?? 'unreadable'}`;
  if (expiresAtMs > nowMs) return undefined;
  return `${path} expired on ${new Date(expiresAtMs).toISOString()}`;
}
