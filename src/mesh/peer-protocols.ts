import { AgentError, asAgentError } from '../base/errors/agent-error.ts';
import { FIRST_RELEASE_PROTOCOL } from '../formats/agents/mesh-frame.ts';
import type { LinkState } from './link-table.ts';
import type { Mesh } from './mesh.ts';

/** dcf06fc serves this method as soon as it listens. The first release does not have it. */
const PROBE_METHOD = 'host.changes';

interface Limits {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** Knows which version of the protocol each peer speaks. */
export class PeerProtocols {
  readonly #mesh: Pick<Mesh, 'links' | 'request'>;
  /** By peer. Valid while the link has the same `since`, because an upgrade ends the link. */
  readonly #probed = new Map<string, { readonly since: number; readonly protocol: number }>();

  constructor(mesh: Pick<Mesh, 'links' | 'request'>) {
    this.#mesh = mesh;
  }

  /**
   * Accepts a peer whose version is unknown, for example one without a link. The call then fails by itself.
   *
   * @throws {AgentError} `PEER_OUTDATED`. The message also goes to the peer, so it names the host and the remedy.
   */
  async require(peer: string, needed: number, limits: Limits): Promise<void> {
    const link = this.#mesh.links().find((each) => each.peer === peer);
    if (link === undefined || needed <= FIRST_RELEASE_PROTOCOL) return;
    const protocol = link.protocol === 1 ? await this.#probe(link, limits) : link.protocol;
    if (protocol === undefined || protocol >= needed) return;
    const release = protocol === FIRST_RELEASE_PROTOCOL ? 'the first build of 0.1.0' : link.release;
    throw new AgentError(
      'PEER_OUTDATED',
      `${peer} runs ${release ?? 'a release'}, which is too old for this: upgrade etcd-lifeboat on ${peer}`,
    );
  }

  /** Tells the two releases apart that announce version 1. The parameters are invalid, so the peer does no work. */
  async #probe({ peer, since }: LinkState, limits: Limits): Promise<number | undefined> {
    const known = this.#probed.get(peer);
    if (known?.since === since) return known.protocol;
    const refusal = await this.#mesh.request(peer, PROBE_METHOD, {}, limits).then(
      () => undefined,
      (error: unknown) => asAgentError(error),
    );
    if (refusal?.code !== 'METHOD_UNKNOWN' && refusal?.code !== 'FRAME_INVALID') return undefined;
    const protocol = refusal.code === 'METHOD_UNKNOWN' ? FIRST_RELEASE_PROTOCOL : 1;
    this.#probed.set(peer, { since, protocol });
    return protocol;
  }
}
