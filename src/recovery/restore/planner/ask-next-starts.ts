import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import type { EtcdLimits, NextStartFacts, NextStartRequest } from '../../../formats/recovery/messages.ts';
import type { OperationDecision } from '../../../formats/recovery/plan.ts';
import { FACTS_TIMEOUT_MS } from '../../../health/survey/collect-facts.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import { memberHosts } from '../operation/expected-cluster.ts';
import type { NextStarts } from '../plan/next-starts.ts';

/**
 * Asks each host of the resulting cluster what its next start of etcd depends on.
 *
 * @throws {AgentError} `GUARD_HOSTS_MISSING`
 */
export async function askNextStarts(
  call: CallAgent,
  decided: OperationDecision,
  signal: AbortSignal,
  { findsKubernetes = false } = {},
): Promise<NextStarts> {
  const hosts = memberHosts(decided);
  const answers = hosts.map(async ({ agent }) => {
    const peerUrls = hosts.filter((other) => other.agent !== agent).flatMap((other) => other.peerUrls);
    const isHolder = !('undoes' in decided) && decided.holders.includes(agent);
    const request = { peerUrls, ...(isHolder ? { snapshotId: decided.snapshot.id, findsKubernetes } : {}) };
    return [agent, await ask(call, agent, request, signal)] as const;
  });
  return new Map(await Promise.all(answers));
}

const LIMITS_TIMEOUT_MS = 10_000;

/**
 * Returns the limits of the hosts that answer now. A restore waits for a host that is away for a moment, and checks its
 * limits again before the stop.
 */
export async function askLimits(
  call: CallAgent,
  decided: OperationDecision,
  signal: AbortSignal,
): Promise<EtcdLimits[]> {
  const options = { timeoutMs: LIMITS_TIMEOUT_MS, signal };
  const answers = await Promise.allSettled(
    memberHosts(decided).map(({ agent }) => call(agent, 'host.next-start', { peerUrls: [] }, options)),
  );
  signal.throwIfAborted();
  return answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value.limits] : []));
}

async function ask(
  call: CallAgent,
  agent: string,
  request: NextStartRequest,
  signal: AbortSignal,
): Promise<NextStartFacts | undefined> {
  try {
    return await call(agent, 'host.next-start', request, { timeoutMs: FACTS_TIMEOUT_MS, signal });
  } catch (cause) {
    signal.throwIfAborted();
    const { code, message } = asAgentError(cause);
    if (code === 'PEER_OUTDATED' || code === 'METHOD_UNKNOWN') return undefined;
    throw new AgentError('GUARD_HOSTS_MISSING', `cannot ask ${agent} how it starts etcd: ${message}`, {
      cause,
      details: { hosts: [agent] },
    });
  }
}
