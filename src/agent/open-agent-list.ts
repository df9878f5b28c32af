import type { Log } from '../base/log/log.ts';
import { AgentList } from '../mesh/invitation/agent-list.ts';
import { AgentExchange } from '../mesh/invitation/exchange-agents.ts';
import type { AgentOptions } from './agent-options.ts';
import type { LocalParts } from './open-local-parts.ts';
import type { PeerMethods } from './peer-methods.ts';
import type { ShutdownStack } from './shutdown-stack.ts';

/**
 * Opens the list of agents that this host knows by their keys. Returns `undefined` if the configuration names the peers,
 * with `mesh.tls` or `mesh.secretFile`.
 */
export async function openAgentList(
  { config, log, reload }: Pick<AgentOptions, 'config' | 'log' | 'reload'>,
  { audit, clock }: Pick<LocalParts, 'audit' | 'clock'>,
  opened: ShutdownStack,
): Promise<AgentList | undefined> {
  if (config.mesh.tls?.isPinned !== true) return undefined;
  const { name: self, stateDir } = config.agent;
  const list = await AgentList.open({ self, stateDir, audit, clock, log, onChange: reload });
  opened.onClose('list of agents', () => list.close());
  return list;
}

/** Exchanges the list with the peers. Returns `undefined` without a list. */
export function openAgentExchange(
  list: AgentList | undefined,
  methods: PeerMethods,
  log: Log,
): AgentExchange | undefined {
  if (list === undefined) return undefined;
  methods.serve({
    'agents.exchange': async (peer, { agents }) => {
      await list.learn(peer, agents);
      return { agents: list.text };
    },
  });
  return new AgentExchange({ list, call: methods.call, log });
}
