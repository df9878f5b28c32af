import { asAgentError } from '../../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../../base/errors/error-codes.ts';
import type { Advice } from '../../../health/advice/commands/advice.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';

const NO_RESPONSE = new Set<ErrorCode>(['PEER_UNREACHABLE', 'PEER_TIMEOUT', 'TIMED_OUT', 'CANCELLED']);

/** The host watches an etcd that exits again and again before it decides. */
const TIMEOUT_MS = 20_000;

/**
 * Asks each host whether it would accept the recommended `lifeboat member rejoin` now. Removes the command if not, and
 * adds the reason.
 */
export async function checkProposals(
  call: CallAgent,
  proposals: readonly Advice[],
  signal: AbortSignal,
): Promise<Advice[]> {
  return await Promise.all(
    proposals.map(async (proposal) => {
      // A host can check only the rejoin without options.
      const { action, command, hosts = [] } = proposal;
      const isPlain = command?.name === 'member rejoin' && command.options?.['--stop-etcd'] !== true;
      if (action !== 'rejoin' || !isPlain) return proposal;
      const reason = await whyRefused(call, hosts, signal);
      if (reason === undefined) return proposal;
      return { ...proposal, command: undefined, what: `${proposal.what} later. Not possible yet: ${reason}` };
    }),
  );
}

async function whyRefused(
  call: CallAgent,
  agents: readonly string[],
  signal: AbortSignal,
): Promise<string | undefined> {
  for (const agent of agents) {
    try {
      await call(agent, 'member.check', {}, { timeoutMs: TIMEOUT_MS, signal });
    } catch (error) {
      signal.throwIfAborted();
      const { code, message } = asAgentError(error);
      // Without a response, the agent may still accept the command.
      if (!NO_RESPONSE.has(code)) return message;
    }
  }
  return undefined;
}
