import type { Log } from '../../base/log/log.ts';
import { AgentList } from '../../mesh/invitation/agent-list.ts';
import { ListExchange } from '../../mesh/list-exchange.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import type { PeerMethods } from '../parts/peer-methods.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';

const TIMEOUT_MS = 10_000;

/**
 * Opens the list of agents that this host knows by their keys. Returns `undefined` if the configuration names the peers,
 * with `mesh.tls` or `mesh.secretFile`.
 */
export async function openAgentList(
  { config, log, reload }: Pick<AgentOptions, 'config' | 'log' | 'reload'>,
  { audit, clock, signerList }: Pick<AgentParts, 'audit' | 'clock' | 'signerList'>,
  opened: ShutdownStack,
): Promise<AgentList | undefined> {
  if (config.mesh.tls?.isPinned !== true) return undefined;
  const { name: self, stateDir } = config.agent;
  const signers = () => signerList.signers;
  const list = await AgentList.open({ self, stateDir, signers, audit, clock, log, onChange: reload });
  opened.onClose('list of agents', () => list.close());
  return list;
}

/** Exchanges the list with the peers. Returns `undefined` without a list. */
export function openAgentExchange(
  list: AgentList | undefined,
  methods: PeerMethods,
  log: Log,
): ListExchange | undefined {
  if (list === undefined) return undefined;
  methods.serve({
    'agents.exchange': async (peer, { agents }) => {
      await list.learn(peer, agents);
      return { agents: list.text };
    },
  });
  const exchangeWith = (peer: string, signal: AbortSignal): Promise<void> =>
    exchangeAgents({ list, call: methods.call }, peer, signal);
  return new ListExchange({ noun: 'agents', text: () => list.text, exchangeWith, log });
}

/** Sends the list to a peer, and merges its answer. */
export async function exchangeAgents(
  { list, call }: { readonly list: AgentList; readonly call: PeerMethods['call'] },
  peer: string,
  signal: AbortSignal,
): Promise<void> {
  const { agents } = await call(
    peer,
    'agents.exchange',
    { agents: list.text },
    { timeoutMs: TIMEOUT_MS, signal },
  );
  await list.learn(peer, agents);
}
