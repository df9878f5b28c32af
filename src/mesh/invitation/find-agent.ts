import { orTimeout } from '../../base/time/time-limit.ts';
import { certificateProblem } from '../../host/identity/known-agents.ts';
import { connectUnchecked } from './unchecked-connection.ts';

const TIMEOUT_MS = 3000;

/**
 * Whether an agent that others can join with a token listens there, judged by its certificate. `false` does not show that
 * the host has no agent: it can be off. The result is not authenticated, so it may only lead to advice and refusals.
 *
 * @param address - `host:port`
 */
export async function findsAgent(address: string, signal: AbortSignal): Promise<boolean> {
  try {
    const limited = orTimeout(signal, TIMEOUT_MS);
    using connection = await connectUnchecked(address, undefined, limited);
    const { certificate } = connection;
    const name = certificate?.subjectAltName?.replace(/^DNS:/, '') ?? '';
    return certificate !== undefined && certificateProblem(certificate, name) === undefined;
  } catch {
    signal.throwIfAborted();
    return false;
  }
}
