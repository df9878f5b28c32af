import { AgentError } from '../../../base/errors/agent-error.ts';
import { canonicalSha256 } from '../../../formats/fields/canonical-json.ts';
import type { HostFacts, SetAsideFacts } from '../../../formats/recovery/host-facts.ts';
import type { UndoDecision, UndoHost, UndoPlan } from '../../../formats/recovery/plan.ts';
import { undoCommand } from '../../../health/advice/commands/commands.ts';
import { urlsOfOtherMembers } from '../../../health/assessment/members/other-members.ts';
import { generationsOf } from '../../../health/history/merge-generations.ts';
import { successorOf } from '../../../health/history/successors.ts';
import { participantsOf, refuseBlockedHosts } from './guards.ts';
import { mostAdvanced, toleranceOf, undoHost } from './hosts.ts';
import type { PlanCircumstances } from './plan-request.ts';
import { assessSeen, supersededBy } from './plan-restore.ts';
import { refuseNewerSnapshot } from './plan-versions.ts';
import { measureUndo } from './undo-measurement.ts';

export interface UndoInput {
  /** The finished operation that is to be undone. */
  readonly operation: string;
  readonly without: readonly string[];
}

export interface UndoCircumstances extends Omit<PlanCircumstances, 'clusterToken'> {
  /** The data that the operation set aside on each reachable host. */
  readonly setAside: readonly SetAsideFacts[];
}

type Undone = UndoDecision['undoes'];

/**
 * Decides how the hosts return to the data that a finished operation set aside. Pure.
 *
 * @throws {AgentError} The code of the guard that refuses the undo.
 */
export function decideUndo(input: UndoInput, seen: UndoCircumstances): UndoPlan {
  const facts = participantsOf(input, seen);
  refuseBlockedHosts(facts);
  const undoes = requireNewest(input.operation, facts);
  const assessment = assessSeen(seen, input.without);
  requirePresent(undoes, assessment.clusterId);
  const setAside = seen.setAside.filter(({ agent }) => facts.some((host) => host.agent === agent));
  const best = mostAdvanced(setAside, undoes.parentClusterId);
  if (best === undefined) throw noDataSetAside(undoes, setAside);
  refuseNewerSnapshot({}, versionsOf(best), facts);
  const hosts = facts.map((host) =>
    undoHost({ host, setAside: setAside.find(({ agent }) => agent === host.agent) }, best),
  );
  const faultTolerance = toleranceOf(best, hosts);
  const decided = decide({ input, seen, facts, undoes, best, hosts });
  const measured = measureUndo({
    nowMs: seen.nowMs,
    facts,
    assessment,
    decided,
    faultTolerance,
    oldAuth: setAside.find(({ data }) => data?.memberId === best.memberId)?.newest?.auth,
  });
  return { version: 1, hash: canonicalSha256(decided), decided, measured };
}

/** @throws {AgentError} `OPERATION_UNKNOWN`, `UNDO_REFUSED`. */
function requireNewest(operation: string, facts: readonly HostFacts[]): Undone {
  const place = successorOf(operation, generationsOf(facts));
  switch (place.kind) {
    case 'newest': {
      // The previous release would drop `source`, and compute another hash of the plan.
      const { parentClusterId, source: _, ...generation } = place.generation;
      if (parentClusterId !== undefined) return { ...generation, parentClusterId };
      throw new AgentError(
        'UNDO_REFUSED',
        `no host knows which cluster ${operation} replaced, so its data cannot be identified`,
      );
    }
    case 'unknown':
      throw new AgentError(
        'OPERATION_UNKNOWN',
        `no host knows a finished restore ${operation}. An aborted or rolled-back restore needs no undo`,
      );
    case 'undone':
      throw new AgentError('UNDO_REFUSED', `${operation} was already undone by ${place.by}`);
    case 'undo':
      throw new AgentError(
        'UNDO_REFUSED',
        `${operation} is the undo of ${place.of}, and an undo cannot be undone. The data that it replaced is in member.before-${operation} on each host; restore from there`,
      );
    case 'followed':
      throw new AgentError(
        'UNDO_REFUSED',
        `the later restore ${place.by} must be undone first: \`${undoCommand(place.by)}\``,
      );
    case 'fork':
      throw new AgentError(
        'UNDO_REFUSED',
        `${place.with} replaced the same cluster as ${operation}. Restore all hosts from one snapshot to end this fork`,
      );
  }
}

/**
 * @throws {AgentError} `UNDO_REFUSED` if the hosts no longer run the cluster that the operation
 *   created.
 */
function requirePresent({ operation, clusterId }: Undone, present: string | undefined): void {
  if (present === undefined || present === clusterId) return;
  throw new AgentError(
    'UNDO_REFUSED',
    `${operation} created cluster ${clusterId}, but the hosts now belong to cluster ${present}`,
  );
}

function noDataSetAside(
  { operation, parentClusterId }: Undone,
  setAside: readonly SetAsideFacts[],
): AgentError {
  const found = setAside.map(({ agent, path, data, problem }) =>
    data === undefined
      ? `${agent}: ${problem ?? 'unknown'}`
      : `${agent}: ${path} belongs to cluster ${data.clusterId}`,
  );
  return new AgentError(
    'UNDO_INCOMPLETE',
    `no host has set-aside data of cluster ${parentClusterId}, which ${operation} replaced: ${found.join('; ')}`,
  );
}

function versionsOf({
  path,
  storageVersion,
  clusterVersion,
}: Best): Parameters<typeof refuseNewerSnapshot>[1] {
  return {
    id: path,
    ...(storageVersion === undefined ? {} : { storageVersion }),
    ...(clusterVersion === undefined ? {} : { clusterVersion }),
  };
}

type Best = NonNullable<ReturnType<typeof mostAdvanced>>;

interface Findings {
  readonly input: UndoInput;
  readonly seen: UndoCircumstances;
  readonly facts: readonly HostFacts[];
  readonly undoes: Undone;
  readonly best: Best;
  readonly hosts: readonly UndoHost[];
}

function decide({ input, seen, facts, undoes, best, hosts }: Findings): UndoDecision {
  const present = facts.filter((host) => host.clusterId === undoes.clusterId);
  const urls = urlsOfOtherMembers(facts, present);
  return {
    operation: seen.operation,
    coordinator: seen.coordinator,
    undoes,
    returnsTo: {
      clusterId: best.clusterId,
      revision: best.revision,
      members: best.members.map(({ id, name, peerUrls, isLearner }) => ({
        id,
        name,
        peerUrls,
        ...(isLearner === true ? { isLearner } : {}),
      })),
    },
    without: input.without.map((agent) => ({ agent, urls })),
    strangerUrls: input.without.length === 0 ? urls : [],
    alarms: { carried: best.alarms, action: best.alarms.length === 0 ? 'none' : 'tolerate' },
    supersedes: supersededBy(facts, undoes.clusterId),
    hosts: [...hosts],
  };
}
