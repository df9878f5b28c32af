import { lookAt } from '../base/directory-access.ts';
import { readMembers } from '../etcd/client/cluster-reads.ts';
import { walDirOf } from '../etcd/data-directory/paths.ts';
import { readLogBeginning } from '../etcd/wal/read-beginning.ts';
import { readLogIdentity } from '../etcd/wal/read-identity.ts';
import type { LineageRecord } from '../formats/generation.ts';
import type { AgentParts } from './agent-parts.ts';

const READ_INTERVAL_MS = 15_000;
/** Used until the first successful read, so that a host that fails soon after its installation is known too. */
const FIRST_READ_INTERVAL_MS = 1000;

/** Records the cluster and its members, so that they are known after etcd fails. */
export async function watchCluster(
  {
    config,
    etcd,
    history,
    operations,
    stray,
    clock,
  }: Pick<AgentParts, 'config' | 'etcd' | 'history' | 'operations' | 'stray' | 'clock'>,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    // During an operation the member can belong to the old or the new cluster. The operation records the result.
    const seen =
      operations.active === undefined ? await readMembers(etcd, signal).catch(() => undefined) : undefined;
    // The record of the real cluster is the evidence against a stray.
    const isReal = seen !== undefined && !(await stray.isStray(signal).catch(() => true));
    if (isReal && operations.active === undefined) {
      const log = await readLog(walDirOf(config.etcd), signal).catch(() => undefined);
      if (log?.clusterId === seen.clusterId) await history.recordLog(log);
      await history.recordCluster(seen.clusterId, seen.members);
    }
    const waitMs = history.record.clusterId === undefined ? FIRST_READ_INTERVAL_MS : READ_INTERVAL_MS;
    await clock.sleep(waitMs, signal).catch(() => undefined);
  }
}

async function readLog(walDir: string, signal: AbortSignal): Promise<LineageRecord['log']> {
  const { clusterId, memberId } = await readLogIdentity(walDir, signal);
  const { firstIndex, origin = firstIndex > 0 ? 'removed' : undefined } = await lookAt(walDir, () =>
    readLogBeginning(walDir, signal),
  );
  return origin === undefined ? undefined : { clusterId, memberId, origin };
}
