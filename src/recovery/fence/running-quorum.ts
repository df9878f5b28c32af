import type { EtcdClient } from '../../etcd/client/client.ts';
import type { MemberQuorum } from '../../formats/cluster/running-member.ts';
import { clusterOfHost } from '../../health/assessment/members/evidence.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';
import { assessQuorum } from '../../health/assessment/quorum/assess-quorum.ts';
import { generationsOf } from '../../health/history/merge-generations.ts';
import { collectFacts, type Planner } from '../../health/survey/collect-facts.ts';
import { readMember } from '../../health/survey/read-member.ts';

interface RunningEtcd {
  readonly etcd: Pick<EtcdClient, 'status' | 'range'>;
  /** `coordinator` is the agent of this host. */
  readonly planner: Omit<Planner, 'clock'>;
}

/**
 * Reports whether the running etcd of this host takes part in a working quorum. An etcd that starts without quorum does
 * not respond, but neither does one that refuses the certificate of the agent. Then the other hosts must prove that too
 * few of its members are left. The same holds for a learner, which cannot tell.
 */
export async function quorumOfRunningEtcd(
  { etcd, planner }: RunningEtcd,
  signal: AbortSignal,
): Promise<MemberQuorum> {
  const reading = await readMember(etcd, signal).catch(() => undefined);
  signal.throwIfAborted();
  if (reading !== undefined && !reading.status.isLearner) return quorumOfMember(reading.member);
  const { facts: hosts, silent, openUrls } = await collectFacts(planner, planner.agents, signal);
  const own = hosts.find(({ agent }) => agent === planner.coordinator);
  // With a wrong configuration, the agent may read the data of another member.
  if (own === undefined || own.problems.some(({ code }) => code === 'GUARD_SETTINGS')) return 'unknown';
  const evidence = { hosts, silent, openUrls, declaredDead: [] };
  const quorum = assessQuorum(clusterOfHost(own), evidence, generationsOf(hosts));
  if ('unknown' in quorum) return 'unknown';
  return quorum.value ? 'yes' : 'no';
}
