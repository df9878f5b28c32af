import { AgentError } from '../../base/errors/agent-error.ts';
import { orTimeout } from '../../base/time/time-limit.ts';
import { parseMessage } from '../../formats/fields/parse-message.ts';
import {
  isPeerMethod,
  PEER_METHODS,
  type PeerHandlers,
  type PeerResult,
} from '../../formats/methods/peer-methods.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { Mesh } from '../../mesh/mesh.ts';
import { PeerProtocols } from '../../mesh/peer-protocols.ts';
import type { PeerCallAudit } from './peer-call-audit.ts';

const PROBE_TIMEOUT_MS = 5000;

type Handler = (peer: string, params: unknown, signal: AbortSignal) => Promise<unknown>;

/** The methods that this agent serves. `call` reaches the peers and this agent in the same way. */
export class PeerMethods {
  readonly #self: string;
  readonly #audit: Pick<PeerCallAudit, 'recordCall'>;
  #handlers: Partial<PeerHandlers> = {};
  #mesh: Mesh | undefined;
  #protocols: PeerProtocols | undefined;

  constructor(self: string, audit: Pick<PeerCallAudit, 'recordCall'>) {
    this.#self = self;
    this.#audit = audit;
  }

  readonly call: CallAgent = async (agent, method, params, { timeoutMs, signal }) => {
    await this.#protocols?.require(agent, PEER_METHODS[method].since, { timeoutMs, signal });
    const result =
      agent === this.#self
        ? await this.answer(agent, method, params, orTimeout(signal, timeoutMs))
        : await this.requireMesh().request(agent, method, params, { timeoutMs, signal });
    const checked = parseMessage(PEER_METHODS[method].result, result, `result of ${method} from ${agent}`);
    // TypeScript does not connect the method with its schema.
    return checked as PeerResult<typeof method>;
  };

  /** Adds methods. Parts that open later add theirs. */
  serve(handlers: Partial<PeerHandlers>): void {
    this.#handlers = { ...this.#handlers, ...handlers };
  }

  setMesh(mesh: Mesh): void {
    this.#mesh = mesh;
    this.#protocols = new PeerProtocols(mesh);
  }

  requireMesh(): Mesh {
    if (this.#mesh === undefined) throw new AgentError('PEER_UNREACHABLE', 'the agent is starting');
    return this.#mesh;
  }

  /**
   * Handles the call of a peer.
   *
   * @throws {AgentError} `METHOD_UNKNOWN`, `PEER_OUTDATED`. `FRAME_INVALID` for invalid parameters. The errors of the
   *   method.
   */
  async answer(peer: string, method: string, params: unknown, signal: AbortSignal): Promise<unknown> {
    const handler = isPeerMethod(method) ? (this.#handlers[method] as Handler | undefined) : undefined;
    if (!isPeerMethod(method) || handler === undefined)
      throw new AgentError('METHOD_UNKNOWN', `unknown method ${method}`);
    await this.#protocols?.require(peer, PEER_METHODS[method].since, { timeoutMs: PROBE_TIMEOUT_MS, signal });
    const checked = parseMessage(PEER_METHODS[method].params, params, `parameters of ${method}`);
    if (peer !== this.#self) await this.#audit.recordCall(peer, method);
    return await handler(peer, checked, signal);
  }
}
