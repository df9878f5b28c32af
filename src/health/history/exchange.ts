import { messageOf } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { Generation, MemberIdentity } from '../../formats/cluster/generation.ts';
import type { PeerParams } from '../../formats/methods/peer-methods.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';

type Exchanged = PeerParams<'generation.exchange'>;

/** The restore history of this host. Implemented by `LineageStore`. */
export interface KnownGenerations {
  readonly record: { readonly generations: readonly Generation[] };
  learn(generations: readonly Generation[]): Promise<readonly Generation[]>;
  recordPeer(agent: string, identity: MemberIdentity): Promise<void>;
}

interface ExchangeOptions {
  readonly history: KnownGenerations;
  readonly identity: (signal: AbortSignal) => Promise<MemberIdentity | undefined>;
  readonly call: CallAgent;
  readonly log: Log;
}

const EXCHANGE_TIMEOUT_MS = 10_000;
/** Only the newest generations are sent, because the size of a frame is limited. */
const MAX_GENERATIONS_SENT = 64;

/**
 * Exchanges the restore history with peers, so that a host also learns of restores that it missed.
 */
export class HistoryExchange {
  readonly #options: ExchangeOptions;
  /** The last known identity of each peer's data. */
  readonly #identities = new Map<string, MemberIdentity | undefined>();
  /** The last message to each peer, with the link that carried it. */
  readonly #sent = new Map<string, string>();

  constructor(options: ExchangeOptions) {
    this.#options = options;
  }

  /** The known identities of the peers' data. */
  get peerIdentities(): MemberIdentity[] {
    return [...this.#identities.values()].filter((identity) => identity !== undefined);
  }

  /** Handles the request of a peer. */
  async serve(peer: string, message: Exchanged, signal: AbortSignal): Promise<Exchanged> {
    await this.#receive(peer, message);
    return await this.#localState(signal);
  }

  /**
   * Sends the present state to each peer that does not have it yet. The next call retries failed
   * peers.
   *
   * @param links - The connected peers. `since` changes with each new link.
   */
  async exchange(
    links: readonly { readonly peer: string; readonly since: number }[],
    signal: AbortSignal,
  ): Promise<void> {
    const own = await this.#localState(signal);
    await Promise.all(
      links.map(async ({ peer, since }) => {
        const mark = `${since} ${JSON.stringify(own)}`;
        if (this.#sent.get(peer) === mark) return;
        try {
          const options = { timeoutMs: EXCHANGE_TIMEOUT_MS, signal };
          await this.#receive(peer, await this.#options.call(peer, 'generation.exchange', own, options));
          this.#sent.set(peer, mark);
        } catch (error) {
          signal.throwIfAborted();
          // The peer also starts an exchange itself when it can.
          this.#options.log.debug(
            { peer, error: messageOf(error) },
            'cannot exchange the restore history with a peer',
          );
        }
      }),
    );
  }

  async #localState(signal: AbortSignal): Promise<Exchanged> {
    const { history, identity } = this.#options;
    const own = await identity(signal);
    const generations = history.record.generations.slice(-MAX_GENERATIONS_SENT);
    return { generations, ...(own === undefined ? {} : { identity: own }) };
  }

  async #receive(peer: string, { generations, identity }: Exchanged): Promise<void> {
    const news = await this.#options.history.learn(generations);
    this.#identities.set(peer, identity);
    if (identity !== undefined) await this.#options.history.recordPeer(peer, identity);
    for (const { operation, clusterId, parentClusterId, revokedBy } of news) {
      const fields = { peer, operation, clusterId, parentClusterId, revokedBy };
      this.#options.log.info(fields, 'learned of a restore from a peer');
    }
  }
}
