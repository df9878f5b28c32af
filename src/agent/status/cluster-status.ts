import { isUnanswered, noAnswerText } from '../../base/time/within-time.ts';
import type { PeerResult } from '../../formats/methods/peer-methods.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import type { ClusterStatus, HostFingerprint } from '../../formats/status/cluster-status.ts';
import { withCopyFirst } from '../../health/advice/actions/recommend-copy.ts';
import { withoutControl } from '../../health/advice/commands/without-control.ts';
import { summarizeCluster, withOperation, withReleases } from '../../health/advice/summarize-cluster.ts';
import type { ClusterEvidence } from '../../health/assessment/members/evidence.ts';
import { mostInformed, withOwnCommands } from '../../health/assessment/overview/current-operation.ts';
import { collectFacts } from '../../health/survey/collect-facts.ts';
import { proposeCopyForEmptyHosts, type CopyForEmptyHosts } from '../../recovery/sources/propose-copy.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { planner, sourcesOf } from '../parts/planner.ts';

const TIMEOUT_MS = 15_000;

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
  const copy = await proposeCopyForEmptyHosts(sourcesOf(parts), evidence, signal);
  const { dataAt } = copy;
  const informed = summaries.map((host) =>
    dataAt !== undefined && host.agent === asking.coordinator ? { offsiteDataAt: dataAt, ...host } : host,
  );
  const status = summarizeCluster(evidence, informed, parts.clock.now(), silentSinceMs);
  const doubts = facts
    .filter(({ agent }) => late.has(agent))
    .map(
      ({ agent }) =>
        `The problems of ${agent} are unknown: ${noAnswerText(TIMEOUT_MS)}. Run \`lifeboat status\` there.`,
    );
  const watchers = summaries.filter(({ vitals }) => vitals?.restoresByHand).map(({ agent }) => agent);
  const advised = withStepsByHand(withDoubts(withCopy(status, evidence, copy), doubts), watchers);
  return withOperation(withReleases(advised, releasesOf(parts)), operation);
}

function withStepsByHand(status: ClusterStatus, agents: readonly string[]): ClusterStatus {
  if (agents.length === 0) return status;
  const problems = status.problems?.map((problem) => ({
    ...problem,
    steps: problem.steps.map((step) => withoutControl(step, agents)),
  }));
  const proposals = status.proposals.map((proposal) => withoutControl(proposal, agents));
  return { ...status, proposals, ...(problems && { problems }), restoresByHand: true };
}

function withCopy(
  status: ClusterStatus,
  evidence: ClusterEvidence,
  { advice, doubt }: CopyForEmptyHosts,
): ClusterStatus {
  if (doubt !== undefined) return withDoubts(status, [doubt]);
  if (advice === undefined) return status;
  return { ...status, proposals: withCopyFirst(evidence, status.proposals, advice) };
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
  const views = results.flatMap(({ operation, agent }) =>
    operation ? [withOwnCommands(operation, agent)] : [],
  );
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
): Promise<(PeerResult<M> & { readonly agent: string })[]> {
  const options = { timeoutMs: TIMEOUT_MS, signal };
  const results = await Promise.all(
    planner(parts).agents.map((agent) =>
      parts.call(agent, method, {}, options).then(
        (result) => ({ ...result, agent }),
        (error: unknown) => {
          if (isUnanswered(error)) onTimeout?.(agent);
          return undefined;
        },
      ),
    ),
  );
  return results.filter((result) => result !== undefined);
}

/** The cheap facts about all hosts. */
export interface Fingerprints {
  /** Changes with the state of any host. */
  readonly fingerprint: string;
  /** What changes all the time. */
  readonly hosts: readonly Omit<HostFingerprint, 'fingerprint'>[];
}
