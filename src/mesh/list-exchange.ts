import { AgentError, messageOf } from '../base/errors/agent-error.ts';
import type { Log } from '../base/log/log.ts';

interface ExchangeOptions {
  /** What the list contains, for the log. */
  readonly noun: string;
  /** The present list of this host, in any form. */
  readonly text: () => string;
  /** Sends the list to a peer, and merges the answer. */
  readonly exchangeWith: (peer: string, signal: AbortSignal) => Promise<unknown>;
  readonly log: Log;
}

/** Tells each connected peer a list that all hosts share. So a change is announced once, and no host misses it. */
export class ListExchange {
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
    const { noun, text, exchangeWith, log } = this.#options;
    for (const { peer, since } of links) {
      const sent = `${since} ${text()}`;
      if (this.#sent.get(peer) === sent) continue;
      try {
        await exchangeWith(peer, signal);
        this.#sent.set(peer, sent);
      } catch (error) {
        signal.throwIfAborted();
        // The peer gets the list after its upgrade.
        if (error instanceof AgentError && error.code === 'PEER_OUTDATED') continue;
        log.warn(
          { peer, error: messageOf(error) },
          `cannot exchange the list of ${noun} with a peer; retrying`,
        );
      }
    }
  }
}
