import { AgentError } from '../../../base/errors/agent-error.ts';
import { disputeOfMember } from '../../../formats/snapshot/member-dispute.ts';
import type { ClusterAssessment } from '../../../health/assessment/assess-cluster.ts';
import { isBlank, rankLogs } from '../../../health/assessment/members/member-logs.ts';
import { collectFacts } from '../../../health/survey/collect-facts.ts';
import { participantsOf } from '../plan/guards.ts';
import { assessSeen } from '../plan/plan-restore.ts';

type Planner = Parameters<typeof collectFacts>[0] & { readonly agents: readonly string[] };

/**
 * Returns the agent of the member with the newest log: the one that raft would elect. Its data contains every committed
 * write that any of the readable logs contains. A disputed member is passed over.
 *
 * @throws {AgentError} `GUARD_HOSTS_MISSING`, because an unreachable host can have newer data; `NO_SNAPSHOT` if no host has
 *   a readable log of the cluster, or only disputed members have one.
 */
export async function findNewestMember(
  planner: Planner,
  without: readonly string[],
  signal: AbortSignal,
): Promise<string> {
  const seen = await collectFacts(planner, planner.agents, signal);
  participantsOf({ without }, { ...seen, agents: planner.agents });
  const assessment = assessSeen(seen, without);
  const { newest, clusterId, hosts } = assessment;
  // A cluster that began again on empty disks can have writes of its own.
  const agent =
    newest?.logEnd?.agent ??
    hosts.find(({ data }) => data !== undefined && data.clusterId === clusterId && !isBlank(data))?.agent;
  if (agent !== undefined) return soundMember(agent, assessment);
  const problems = seen.facts.flatMap((host) =>
    host.dataProblem === undefined ? [] : [`${host.agent}: ${host.dataProblem}`],
  );
  throw new AgentError('NO_SNAPSHOT', ['no host has the readable data of a member', ...problems].join('; '));
}

/**
 * Returns the agent with the newest log that is not disputed.
 *
 * @throws {AgentError} `NO_SNAPSHOT`
 */
function soundMember(newestAgent: string, { hosts, clusterId, newest }: ClusterAssessment): string {
  const logs = hosts.flatMap(({ agent, data }) =>
    data !== undefined && data.clusterId === clusterId && !newest?.wiped.includes(agent)
      ? [{ ...data, agent }]
      : [],
  );
  const dispute = disputeOfMember(hosts, hosts.find(({ agent }) => agent === newestAgent)?.data ?? {});
  if (dispute === undefined) return newestAgent;
  const sound = rankLogs(logs).find((log) => disputeOfMember(hosts, log) === undefined);
  if (sound !== undefined) return sound.agent;
  throw new AgentError(
    'NO_SNAPSHOT',
    `only disputed members have readable data: ${dispute.found}. Plan without --from-member to restore sound data. To restore that of ${newestAgent} anyway, plan with \`--from-member ${newestAgent}\``,
  );
}
