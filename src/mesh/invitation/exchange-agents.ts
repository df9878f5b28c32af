import { messageOf } from '../../base/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { CallAgent } from '../call-agent.ts';
import type { AgentList } from './agent-list.ts';

const TIMEOUT_MS = 10_000;

interface ExchangeOptions {
  readonly list: Pick<AgentList, 'text' | 'learn'>;
  readonly call: CallAgent;
  readonly log: Log;
}

/** Tells each connected peer which agents this host knows. So a new host is announced once, and no host misses it. */
export class AgentExchange {
  readonly #options: ExchangeOptions;
  /** The last list that each peer got, with the link that carried it. */
  readonly #sent = new Map<string, string>();

  constructor(options: ExchangeOptions) {
    this.#options = options;
  }

  /**
   * Exchanges the lists with all peers that do not have the present one. The next call retries failed peers.
   *
   * @param links - The connected peers. `since` changes with each new link.
   */
  async exchange(
    links: readonly { readonly peer: string; readonly since: number }[],
    signal: AbortSignal,
  ): Promise<void> {
    const { list, call, log } = this.#options;
    for (const { peer, since } of links) {
      if (this.#sent.get(peer) === `${since} ${list.text}`) continue;
      try {
        const sent = { agents: list.text };
        const { agents } = await call(peer, 'agents.exchange', sent, { timeoutMs: TIMEOUT_MS, signal });
        await list.learn(peer, agents);
        this.#sent.set(peer, `${since} ${sent.agents}`);
      } catch (error) {
        signal.throwIfAborted();
        log.warn(
          { peer, error: messageOf(error) },
          'cannot exchange the list of agents with a peer; retrying',
        );
      }
    }
  }
}
