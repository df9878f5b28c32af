import { AgentError } from '../../../base/errors/agent-error.ts';
import { formatBytes } from '../../../base/text/units.ts';
import type { NextStartFacts } from '../../../formats/recovery/messages.ts';
import type { OperationDecision, PlanDecision } from '../../../formats/recovery/plan.ts';
import { memberHosts } from '../operation/expected-cluster.ts';

/** By agent. `undefined` for an agent of an older release, which cannot tell. */
export type NextStarts = ReadonlyMap<string, NextStartFacts | undefined>;

/** The requests of the gate have less than this, with a login. */
const LEAST_REQUEST_BYTES = 128;

/**
 * Refuses an operation that would fail after etcd was stopped.
 *
 * @throws {AgentError} `GUARD_CREDENTIALS`, `GUARD_PEERS_UNREACHABLE`, `GUARD_SETTINGS`, `PEER_OUTDATED`.
 */
export function refuseFailingStarts(decided: OperationDecision, starts: NextStarts): void {
  const refuse = (code: AgentError['code'], find: Parameters<typeof onHosts>[1]): void => {
    const problems = onHosts(starts, find);
    if (problems.length > 0) throw new AgentError(code, problems.join('; '));
  };
  refuse('GUARD_CREDENTIALS', (agent, { credentialProblems }) =>
    credentialProblems.map((problem) => `${agent}: ${problem}`),
  );
  refuse('GUARD_PEERS_UNREACHABLE', (agent, { unresolvedUrls, mayUseOtherResolver = false }) =>
    memberHosts(decided)
      .filter(({ peerUrls }) => !mayUseOtherResolver && peerUrls.every((url) => unresolvedUrls.includes(url)))
      .map((host) => `${agent} cannot resolve the name in ${host.peerUrls.join(', ')} of ${host.agent}`),
  );
  refuse('GUARD_SETTINGS', (agent, { limits: { maxRequestBytes = Infinity } }) =>
    maxRequestBytes < LEAST_REQUEST_BYTES
      ? [`${agent}: with --max-request-bytes ${maxRequestBytes}, etcd refuses even small writes`]
      : [],
  );
  if (!('undoes' in decided)) refuseOutdatedAgents(decided, starts);
}

/** An older agent keeps a downgrade, and fails the gate at an alarm that the plan does not keep. */
function refuseOutdatedAgents(decided: PlanDecision, starts: NextStarts): void {
  const hosts = outdatedAgents(starts);
  if (hosts.length === 0) return;
  const isFull = decided.alarms.action !== 'tolerate' && roomOf(decided, starts)?.isFull === true;
  if (!isFull && downgradeOf(starts) === undefined) return;
  const what = isFull ? "that exceeds etcd's quota" : 'from the time of a downgrade';
  throw new AgentError(
    'PEER_OUTDATED',
    `the agent of ${hosts.join(', ')} cannot restore a snapshot ${what}`,
    {
      details: { hosts },
    },
  );
}

/** Returns what the operator must know about the start of the restored cluster. */
export function startWarnings(decided: PlanDecision, starts: NextStarts): string[] {
  const outdated = outdatedAgents(starts);
  const unknown = onHosts(starts, (agent, { limits }) => (limits.quotaBytes === undefined ? [agent] : []));
  const downgradeTo = downgradeOf(starts);
  return [
    ...quotaWarnings(decided, starts),
    ...(unknown.length === 0
      ? []
      : [
          `The quota of etcd on ${unknown.join(', ')} is unknown. If it is below ${formatBytes(decided.snapshot.sizeBytes)}, the restored cluster refuses writes.`,
        ]),
    ...(downgradeTo === undefined
      ? []
      : [
          `The snapshot was taken during a downgrade to etcd ${downgradeTo}. The restore cancels the downgrade.`,
        ]),
    ...onHosts(starts, (agent, { unresolvedUrls }) =>
      unresolvedUrls.map((url) => `${agent} cannot resolve the name in ${url}.`),
    ),
    ...(outdated.length === 0
      ? []
      : [
          `The agent of ${outdated.join(', ')} is too old to check the quota, certificates and peer names there.`,
        ]),
  ];
}

function quotaWarnings(decided: PlanDecision, starts: NextStarts): string[] {
  const room = roomOf(decided, starts);
  if (room === undefined) return [];
  const { snapshot } = decided;
  const sizes = `The snapshot has ${formatBytes(snapshot.sizeBytes)}, and the quota of etcd on ${room.agents.join(', ')} is ${formatBytes(room.quotaBytes)}.`;
  const repair =
    'Raise --quota-backend-bytes first, or free space after the restore: `lifeboat doctor` shows how.';
  if (!room.isFull) return [`${sizes} The restored cluster can soon refuse writes (NOSPACE). ${repair}`];
  // A copied file can end with space that etcd does not count.
  const verb = snapshot.hasTrailer ? 'will' : 'can';
  return [
    `${sizes} The restored cluster ${verb} serve reads but refuse writes (NOSPACE), also with --disarm-alarms. ${repair}`,
  ];
}

/** The pages that the restore and the first start add to the database. */
const ADDED_BYTES = 128 * 1024;
const NEARLY_FULL = 0.9;

interface Room {
  readonly quotaBytes: number;
  readonly agents: readonly string[];
  readonly isFull: boolean;
}

/** Returns the smallest quota, if the snapshot nearly fills it. The alarm of one member stops all writes. */
function roomOf({ snapshot: { sizeBytes } }: PlanDecision, starts: NextStarts): Room | undefined {
  const quotaBytes = Math.min(...[...starts.values()].map((facts) => facts?.limits.quotaBytes ?? Infinity));
  if (sizeBytes + ADDED_BYTES < NEARLY_FULL * quotaBytes) return undefined;
  const agents = onHosts(starts, (agent, { limits }) => (limits.quotaBytes === quotaBytes ? [agent] : []));
  return { quotaBytes, agents, isFull: sizeBytes >= quotaBytes };
}

function downgradeOf(starts: NextStarts): string | undefined {
  return [...starts.values()].find((facts) => facts?.downgradeTo !== undefined)?.downgradeTo;
}

function outdatedAgents(starts: NextStarts): string[] {
  return [...starts].flatMap(([agent, facts]) => (facts === undefined ? [agent] : []));
}

function onHosts(starts: NextStarts, find: (agent: string, facts: NextStartFacts) => string[]): string[] {
  return [...starts].flatMap(([agent, facts]) => (facts === undefined ? [] : find(agent, facts)));
}
