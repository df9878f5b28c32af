import { AgentError } from '../base/agent-error.ts';
import {
  AGREEMENT_METHODS,
  type AgreementHandlers,
  type CallAgreement,
} from '../formats/member-agreement.ts';
import { parseMessage } from '../formats/parse-message.ts';
import { isPeerMethod, PEER_METHODS, type PeerHandlers } from '../formats/peer-methods.ts';
import type { CallAgent } from '../mesh/call-agent.ts';
import type { Mesh } from '../mesh/mesh.ts';
import { PeerProtocols } from '../mesh/peer-protocols.ts';
import type { PeerCallAudit } from './peer-call-audit.ts';

const PROBE_TIMEOUT_MS = 5000;

const METHODS = { ...PEER_METHODS, ...AGREEMENT_METHODS };
type Method = keyof typeof METHODS;
type Handlers = Partial<PeerHandlers & AgreementHandlers>;

type Handler = (peer: string, params: unknown, signal: AbortSignal) => Promise<unknown>;

/** The methods that this agent serves. `call` reaches the peers and this agent in the same way. */
export class PeerMethods {
  readonly #self: string;
  readonly #audit: Pick<PeerCallAudit, 'recordCall'>;
  #handlers: Handlers = {};
  #mesh: Mesh | undefined;
  #protocols: PeerProtocols | undefined;

  constructor(self: string, audit: Pick<PeerCallAudit, 'recordCall'>) {
    this.#self = self;
    this.#audit = audit;
  }

  readonly call: CallAgent = (agent, method, params, limits) => this.#call(agent, method, params, limits);

  readonly callAgreement: CallAgreement = (agent, method, params, limits) =>
    this.#call(agent, method, params, limits);

  async #call<T>(
    agent: string,
    method: Method,
    params: unknown,
    { timeoutMs, signal }: Parameters<CallAgent>[3],
  ): Promise<T> {
    await this.#protocols?.require(agent, METHODS[method].since, { timeoutMs, signal });
    const result =
      agent === this.#self
        ? await this.answer(agent, method, params, AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]))
        : await this.requireMesh().request(agent, method, params, { timeoutMs, signal });
    // TypeScript does not connect the method with its schema.
    return parseMessage(METHODS[method].result, result, `result of ${method} from ${agent}`) as T;
  }

  /** Adds methods. Parts that open later add theirs. */
  serve(handlers: Handlers): void {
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
    const handler = isMethod(method) ? (this.#handlers[method] as Handler | undefined) : undefined;
    if (!isMethod(method) || handler === undefined)
      throw new AgentError('METHOD_UNKNOWN', `unknown method ${method}`);
    await this.#protocols?.require(peer, METHODS[method].since, { timeoutMs: PROBE_TIMEOUT_MS, signal });
    const checked = parseMessage(METHODS[method].params, params, `parameters of ${method}`);
    if (peer !== this.#self && isPeerMethod(method)) await this.#audit.recordCall(peer, method);
    return await handler(peer, checked, signal);
  }
}

function isMethod(method: string): method is Method {
  return Object.hasOwn(METHODS, method);
}
