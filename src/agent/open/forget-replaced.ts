import { messageOf } from '../../base/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { AgentList } from '../../mesh/invitation/agent-list.ts';
import type { FormerAgents } from '../../recovery/rejoin/join-steps.ts';
import { exchangeAgents } from './open-agent-list.ts';

interface Forgetting {
  /** `undefined` if the configuration names the peers. Only the operator can remove one then. */
  readonly list: AgentList | undefined;
  readonly peers: readonly string[];
  readonly call: CallAgent;
  readonly log: Log;
}

/** Forgets the agents of replaced hosts like `lifeboat member forget`, and tells the peers at once. */
export function formerAgents({ list, peers, call, log }: Forgetting): FormerAgents {
  const isPeer = (name: string): boolean => list?.find(name)?.url !== undefined;
  return {
    isPeer,
    forget: async (names, requestedBy, signal) => {
      if (list === undefined) return;
      for (const name of names.filter(isPeer)) await list.forget(name, requestedBy);
      const tell = async (peer: string): Promise<void> => {
        await exchangeAgents({ list, call }, peer, signal).catch((error: unknown) => {
          // The regular exchange repeats it.
          log.warn({ peer, error: messageOf(error) }, 'cannot tell a peer of a replaced agent; retrying');
        });
      };
      await Promise.all(peers.filter(isPeer).map(tell));
    },
  };
}
