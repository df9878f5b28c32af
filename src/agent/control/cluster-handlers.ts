import type { PeerHandlers } from '../../formats/methods/peer-methods.ts';
import { newestOperation } from '../../health/assessment/overview/current-operation.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { withActualLoss, withActualLosses } from '../status/actual-losses.ts';
import { readClusterStatus } from '../status/cluster-status.ts';
import { fingerprintHost, summarizeHost } from '../status/host-summary.ts';
import { agentStatus } from '../status/status.ts';

/** Handles `lifeboat status`, also with `--all`. */
export function statusHandlers(
  parts: AgentParts,
): Pick<ControlHandlers, 'agent.name' | 'cluster.status' | 'status'> {
  return {
    'agent.name': () => Promise.resolve({ agent: parts.config.agent.name }),
    'cluster.status': async (_params, { signal }) => await readClusterStatus(parts, signal),
    status: async (_params, { signal }) => {
      const status = await agentStatus(parts, signal);
      return { ...status, operations: await withActualLosses(parts, status.operations) };
    },
  };
}

/** The methods for peers. */
export function summaryMethods(
  parts: AgentParts,
): Pick<PeerHandlers, 'host.fingerprint' | 'host.operation' | 'host.summary'> {
  return {
    'host.fingerprint': async (_peer, _params, signal) => await fingerprintHost(parts, signal),
    'host.summary': async (_peer, _params, signal) => await summarizeHost(parts, signal),
    'host.operation': async () => {
      const operation = newestOperation(parts.operations.views(), parts.clock.now());
      return operation === undefined ? {} : { operation: await withActualLoss(parts, operation) };
    },
  };
}
