import { readMembers } from '../etcd/client/cluster-reads.ts';
import type { AgentParts } from './agent-parts.ts';

const READ_INTERVAL_MS = 15_000;
/** Used until the first successful read, so that a host that fails soon after its installation is known too. */
const FIRST_READ_INTERVAL_MS = 1000;

/** Records the cluster and its members, so that they are known after etcd fails. */
export async function watchCluster(
  { etcd, history, operations, clock }: Pick<AgentParts, 'etcd' | 'history' | 'operations' | 'clock'>,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    // During an operation the member can belong to the old or the new cluster. The operation records the result.
    const seen =
      operations.active === undefined ? await readMembers(etcd, signal).catch(() => undefined) : undefined;
    if (seen !== undefined && operations.active === undefined) {
      await history.recordCluster(seen.clusterId, seen.members);
    }
    const waitMs = history.record.clusterId === undefined ? FIRST_READ_INTERVAL_MS : READ_INTERVAL_MS;
    await clock.sleep(waitMs, signal).catch(() => undefined);
  }
}
