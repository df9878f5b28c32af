import { isUnanswered, noAnswerText } from '../../base/within-time.ts';
import type { ClusterStatus } from '../../formats/cluster-status.ts';
import type { OperationView } from '../../formats/operation-view.ts';
import type { PeerHandlers, PeerResult } from '../../formats/peer-methods.ts';
import { mostInformed, newestOperation, withOwnCommands } from '../../health/assessment/current-operation.ts';
import type { ClusterEvidence } from '../../health/assessment/evidence.ts';
import { withCopyFirst } from '../../health/assessment/recommend-copy.ts';
import { summarizeCluster, withOperation, withReleases } from '../../health/assessment/summarize-cluster.ts';
import { collectFacts } from '../../health/survey/collect-facts.ts';
import type { AgentParts } from '../agent-parts.ts';
import { fingerprintHost, summarizeHost } from '../host-summary.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { Fingerprints } from '../monitoring/cluster-watch.ts';
import { agentStatus } from '../status.ts';
import { withActualLoss, withActualLosses } from './actual-losses.ts';
import { proposeCopyForEmptyHosts } from './propose-copy.ts';
import { planner } from './restore-handlers.ts';

const TIMEOUT_MS = 15_000;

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

/** Asks all hosts, and returns the state of the cluster with the next commands. */
export async function readClusterStatus(parts: AgentParts, signal: AbortSignal): Promise<ClusterStatus> {
  const asking = planner(parts);
  const late = new Set<string>();
  const [{ facts, silent, openUrls }, summaries, operation] = await Promise.all([
    collectFacts(asking, asking.agents, signal),
    askAll(parts, 'host.summary', signal, (agent) => {
      late.add(agent);
    }),
    readOperation(parts, signal),
  ]);
  const evidence = { hosts: facts, silent, openUrls, declaredDead: [] };
  const links = parts.mesh.links().filter(({ peer }) => silent.some(({ agent }) => agent === peer));
  const silentSinceMs = Math.max(0, ...links.map(({ since }) => since));
  const status = summarizeCluster(evidence, summaries, parts.clock.now(), silentSinceMs);
  const copy = await proposeCopyForEmptyHosts(parts, evidence, signal);
  const doubts = facts
    .filter(({ agent }) => late.has(agent))
    .map(
      ({ agent }) =>
        `The problems of ${agent} are unknown: ${noAnswerText(TIMEOUT_MS)}. Run \`lifeboat status\` there.`,
    );
  const advised = withDoubts(withCopy(status, evidence, copy), doubts);
  return withOperation(withReleases(advised, releasesOf(parts)), operation);
}

function withCopy(
  status: ClusterStatus,
  evidence: ClusterEvidence,
  copy: Awaited<ReturnType<typeof proposeCopyForEmptyHosts>>,
): ClusterStatus {
  if (copy === undefined) return status;
  if ('doubt' in copy) return withDoubts(status, [copy.doubt]);
  return { ...status, proposals: withCopyFirst(evidence, status.proposals, copy) };
}

function withDoubts(status: ClusterStatus, doubts: readonly string[]): ClusterStatus {
  return doubts.length === 0 ? status : { ...status, doubt: [status.doubt ?? [], doubts].flat().join(' ') };
}

/** Every release names itself in its greeting, also one whose other messages this agent cannot read. */
function releasesOf({ config, mesh, release }: AgentParts): Map<string, string | undefined> {
  const ofPeers = mesh.links().map((link) => [link.peer, link.release] as const);
  return new Map([...ofPeers, [config.agent.name, release]]);
}

/** Asks all hosts for the restore or undo that runs or is stuck, or else for the newest one of the last day. */
export async function readOperation(
  parts: AgentParts,
  signal: AbortSignal,
): Promise<OperationView | undefined> {
  const results = await askAll(parts, 'host.operation', signal);
  const views = results.flatMap(({ operation }) => (operation ? [withOwnCommands(operation)] : []));
  return mostInformed(views, parts.history.record.generations);
}

/** Returns what changes all the time, and a text that changes with the state of any host. */
export async function readFingerprints(parts: AgentParts, signal: AbortSignal): Promise<Fingerprints> {
  const results = await askAll(parts, 'host.fingerprint', signal);
  return {
    fingerprint: results.map(({ agent, fingerprint }) => `${agent} ${fingerprint}`).join('\n'),
    hosts: results,
  };
}

/** Returns the results of the hosts that respond. `collectFacts` reports why others do not. */
async function askAll<M extends 'host.fingerprint' | 'host.operation' | 'host.summary'>(
  parts: AgentParts,
  method: M,
  signal: AbortSignal,
  onTimeout?: (agent: string) => void,
): Promise<PeerResult<M>[]> {
  const options = { timeoutMs: TIMEOUT_MS, signal };
  const results = await Promise.all(
    planner(parts).agents.map((agent) =>
      parts.call(agent, method, {}, options).catch((error: unknown) => {
        if (isUnanswered(error)) onTimeout?.(agent);
        return undefined;
      }),
    ),
  );
  return results.filter((result) => result !== undefined);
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
