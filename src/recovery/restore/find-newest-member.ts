import { AgentError } from '../../base/agent-error.ts';
import { isBlank } from '../../health/assessment/member-logs.ts';
import { collectFacts } from '../../health/survey/collect-facts.ts';
import { participantsOf } from './plan/guards.ts';
import { assessSeen } from './plan/plan-restore.ts';

type Planner = Parameters<typeof collectFacts>[0] & { readonly agents: readonly string[] };

/**
 * Returns the agent of the member with the newest log: the one that raft would elect. Its data contains every committed
 * write that any of the readable logs contains.
 *
 * @throws {AgentError} `GUARD_HOSTS_MISSING`, because an unreachable host can have newer data; `NO_SNAPSHOT` if no host has
 *   a readable log of the cluster.
 */
export async function findNewestMember(
  planner: Planner,
  without: readonly string[],
  signal: AbortSignal,
): Promise<string> {
  const seen = await collectFacts(planner, planner.agents, signal);
  participantsOf({ without }, { ...seen, agents: planner.agents });
  const { newest, clusterId, hosts } = assessSeen(seen, without);
  // A cluster that began again on empty disks can have writes of its own.
  const agent =
    newest?.logEnd?.agent ??
    hosts.find(({ data }) => data !== undefined && data.clusterId === clusterId && !isBlank(data))?.agent;
  if (agent !== undefined) return agent;
  const problems = seen.facts.flatMap((host) =>
    host.dataProblem === undefined ? [] : [`${host.agent}: ${host.dataProblem}`],
  );
  throw new AgentError('NO_SNAPSHOT', ['no host has the readable data of a member', ...problems].join('; '));
}
