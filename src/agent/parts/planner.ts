import type { Planner } from '../../health/survey/collect-facts.ts';
import type { Sources } from '../../recovery/sources/source-task.ts';
import type { AgentParts } from './agent-parts.ts';

/** What is needed to ask all hosts. */
export function planner({
  config,
  call,
  clock,
  history,
  agentList,
}: Pick<AgentParts, 'config' | 'call' | 'clock' | 'history' | 'agentList'>): Planner {
  const { name } = config.agent;
  const { rejected = [] } = history.record;
  // The configuration in force keeps a forgotten agent until running work has ended.
  const peers = config.mesh.peers.filter(
    (peer) => agentList === undefined || agentList.find(peer.name)?.url !== undefined,
  );
  return {
    coordinator: name,
    agents: [name, ...peers.map((peer) => peer.name)],
    call,
    clock,
    rejected,
  };
}

export function sourcesOf(parts: AgentParts): Sources {
  const catchUp = async (signal: AbortSignal): Promise<void> => {
    if (await parts.histories.observe(signal).catch(() => false))
      await parts.settleLog(signal).catch(() => undefined);
  };
  return {
    ...parts,
    catchUp,
    planner: { ...planner(parts), localLog: parts.localLog },
    directories: parts.config.etcd,
    memberName: parts.config.etcd.memberName,
    store: parts.offsite?.context,
  };
}
