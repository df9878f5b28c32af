import { lookAt } from '../../base/disks/directory-access.ts';
import type { RepeatedJob } from '../../base/tasks/repeat.ts';
import { readMembers } from '../../etcd/client/cluster-reads.ts';
import { isLearnerRefusal } from '../../etcd/client/connection/grpc-failure.ts';
import { walDirOf } from '../../etcd/data-directory/paths.ts';
import { readLogBeginning } from '../../etcd/wal/read/read-beginning.ts';
import { readLogIdentity } from '../../etcd/wal/read/read-identity.ts';
import type { KnownMember, LineageRecord } from '../../formats/cluster/generation.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { voterOf, type LearnerParts } from '../parts/learner.ts';

const READ_INTERVAL_MS = 15_000;
/** Used until the first successful read, so that a host that fails soon after its installation is known too. */
const FIRST_READ_INTERVAL_MS = 1000;
const RETRY_MS = 3000;

type Parts = Pick<AgentParts, 'etcd' | 'operations' | 'stray'> & LearnerParts;

/** Records the cluster and its members, so that they are known after etcd fails. */
export function watchCluster(parts: Parts): RepeatedJob {
  const { history } = parts;
  return {
    what: 'record the members',
    get everyMs() {
      return history.record.clusterId === undefined ? FIRST_READ_INTERVAL_MS : READ_INTERVAL_MS;
    },
    retry: { firstMs: RETRY_MS, longestMs: RETRY_MS },
    step: async (signal) => ((await recordMembers(parts, signal)) ? READ_INTERVAL_MS : 'skipped'),
  };
}

/** Returns false if the members are unknown. */
async function recordMembers(parts: Parts, signal: AbortSignal): Promise<boolean> {
  const { config, history, operations, stray } = parts;
  // During an operation the member can belong to the old or the new cluster. The operation records
  // the result.
  const seen = operations.active === undefined ? await findMembers(parts, signal) : undefined;
  // The record of the real cluster is the evidence against a stray.
  const isReal = seen !== undefined && !(await stray.isStray(signal).catch(() => true));
  if (!isReal || operations.active !== undefined) return false;
  const log = await readLog(walDirOf(config.etcd), signal).catch(() => undefined);
  if (log?.clusterId === seen.clusterId) await history.recordLog(log);
  await history.recordCluster(seen.clusterId, seen.members);
  return true;
}

/** A learner refuses the list, so a voting member tells it. Without one, the recorded list stays. */
async function findMembers(
  parts: Parts,
  signal: AbortSignal,
): Promise<{ readonly clusterId: string; readonly members: readonly KnownMember[] } | undefined> {
  let own: Awaited<ReturnType<typeof readMembers>> | undefined;
  try {
    own = await readMembers(parts.etcd, signal);
    if (own.members.length > 0) return own;
  } catch (error) {
    if (!isLearnerRefusal(error)) return undefined;
  }
  const isRecorded = own?.clusterId === parts.history.record.clusterId;
  return (await voterOf(parts, signal)) ?? (isRecorded ? undefined : own);
}

async function readLog(walDir: string, signal: AbortSignal): Promise<LineageRecord['log']> {
  const { clusterId, memberId } = await readLogIdentity(walDir, signal);
  const { firstIndex, origin = firstIndex > 0 ? 'removed' : undefined } = await lookAt(walDir, () =>
    readLogBeginning(walDir, signal),
  );
  return origin === undefined ? undefined : { clusterId, memberId, origin };
}
