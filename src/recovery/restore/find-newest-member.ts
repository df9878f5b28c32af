import { AgentError } from '../../base/agent-error.ts';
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
  const { newest } = assessSeen(seen, without);
  if (newest?.logEnd !== undefined) return newest.logEnd.agent;
  const problems = seen.facts.flatMap(({ agent, dataProblem }) =>
    dataProblem === undefined ? [] : [`${agent}: ${dataProblem}`],
  );
  throw new AgentError('NO_SNAPSHOT', ['no host has the readable data of a member', ...problems].join('; '));
}
