import type { Generation } from '../../../formats/cluster/generation.ts';
import type { SetAsideFacts } from '../../../formats/recovery/host-facts.ts';
import type { RestorePlan } from '../../../formats/recovery/plan.ts';
import { lossOfStoppedCluster } from '../../../health/assessment/loss/loss-of-stopped-cluster.ts';
import type { MeasuredLoss } from '../../../health/assessment/loss/loss-text.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';

const TIMEOUT_MS = 10_000;
const NEVER = new AbortController().signal;

export interface ActualLoss {
  /** Missing if no host has the set-aside data any more. */
  readonly loss?: MeasuredLoss;
  /** Whether all hosts responded. If not, more can be known later. */
  readonly isComplete: boolean;
}

/**
 * Returns what a finished restore lost, from the data that it set aside on all hosts. This data has every write until the
 * stop of the members, also those after the plan was made.
 */
export async function measureActualLoss(
  call: CallAgent,
  plan: RestorePlan,
  generations: readonly Generation[],
): Promise<ActualLoss> {
  const { supersedes, hosts, operation } = plan.decided;
  if (supersedes === undefined) return { isComplete: true };
  const found = await Promise.all(hosts.map((host) => askHost(call, host.agent, operation)));
  const isComplete = found.every((facts) => facts !== undefined);
  const members = hosts.flatMap(({ agent, memberName, peerUrls }, index) => {
    const { newest: data, skipsFsync } = found[index] ?? {};
    return data === undefined ? [] : [{ agent, memberName, peerUrls, data, skipsFsync }];
  });
  if (members.length === 0) return { isComplete };
  const old = { clusterId: supersedes.clusterId, hosts: members, generations };
  return { loss: lossOfStoppedCluster(old, plan), isComplete };
}

async function askHost(
  call: CallAgent,
  agent: string,
  operation: string,
): Promise<SetAsideFacts | undefined> {
  const options = { timeoutMs: TIMEOUT_MS, signal: NEVER };
  return await call(agent, 'host.set-aside', { operation }, options).catch(() => undefined);
}
