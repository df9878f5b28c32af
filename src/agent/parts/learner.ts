import { isLearnerRefusal } from '../../etcd/client/connection/grpc-failure.ts';
import { refusesSnapshots } from '../../etcd/client/grpc-calls/snapshot-stream.ts';
import { walDirOf } from '../../etcd/data-directory/paths.ts';
import { readLogIdentity } from '../../etcd/wal/read/read-identity.ts';
import { askVoter, type Voter } from '../../health/survey/ask-voter.ts';
import type { AgentParts } from './agent-parts.ts';
import { planner } from './planner.ts';

export type LearnerParts = Parameters<typeof planner>[0];

/** Asks a voting member for the learner of this host. Its log has the IDs, also if it refuses the status. */
export async function voterOf(parts: LearnerParts, signal: AbortSignal): Promise<Voter | undefined> {
  const own = await readLogIdentity(walDirOf(parts.config.etcd), signal).catch(() => undefined);
  return own && (await askVoter(planner(parts), own, signal));
}

/** Whether the member is a learner of which the agent cannot take a verified snapshot. */
export async function isLearnerWithoutSnapshots(
  { etcd }: Pick<AgentParts, 'etcd'>,
  signal: AbortSignal,
): Promise<boolean> {
  return await etcd.status(signal).then(refusesSnapshots, isLearnerRefusal);
}
