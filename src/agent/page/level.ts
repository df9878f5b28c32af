import type { ClusterStatus } from '../../formats/status/cluster-status.ts';
import type { StatusProblem } from '../../formats/status/problem.ts';
import { isOver } from '../../health/assessment/overview/current-operation.ts';

/** What an operator must see first. Each level has a colour, an icon and a word. */
export type Level = 'ok' | 'warning' | 'down' | 'unknown' | 'busy';

export const LEVEL_WORDS = {
  ok: 'Works',
  warning: 'Needs attention',
  down: 'Critical',
  unknown: 'Unknown',
  busy: 'In progress',
} as const satisfies Record<Level, string>;

const WORKING: readonly string[] = ['leader', 'follower', 'learner'];

/** The level of the page and of `lifeboat status`. `ok` needs proof that clients can write, and that the data is protected. */
export function levelOf(status: ClusterStatus): Level {
  const { operation, quorum } = status;
  if (operation?.phase === 'stuck') return 'down';
  if (operation !== undefined && !isOver(operation)) return 'busy';
  if (isCritical(status)) return 'down';
  if (quorum === 'unknown') return 'unknown';
  if (!isComplete(status)) return 'warning';
  return status.inProgress === undefined ? 'ok' : 'busy';
}

function isCritical({ quorum, silent, hosts, problems = [] }: ClusterStatus): boolean {
  if (quorum === 'no' || problems.some(({ severity }) => severity === 'critical')) return true;
  return quorum === 'unknown' && silent.length > 0 && hosts.some(({ member }) => member === 'no quorum');
}

function isComplete({ doubt, proposals, silent, hosts, problems = [] }: ClusterStatus): boolean {
  return (
    doubt === undefined &&
    silent.length === 0 &&
    problems.length === 0 &&
    hosts.every(({ member }) => WORKING.includes(member)) &&
    proposals.every(({ action }) => action === 'nothing')
  );
}

/** Returns the proposals without those for hosts that are expected back by themselves. */
export function dueProposals({ proposals, awaited = [] }: ClusterStatus): ClusterStatus['proposals'] {
  return proposals.filter(({ hosts }) => hosts.length === 0 || hosts.some((host) => !awaited.includes(host)));
}

/** Splits the problems into those before the next command and those after it. Without quorum, the data comes first. */
export function rankProblems({ problems = [], quorum, operation }: ClusterStatus): {
  readonly first: StatusProblem[];
  readonly later: StatusProblem[];
} {
  // During a restore, the problems are those of the cluster that it replaces.
  if (operation !== undefined && !isOver(operation)) return { first: [], later: [] };
  const first = problems.filter(({ severity }) => severity === 'critical' && quorum === 'yes');
  return { first, later: problems.filter((problem) => !first.includes(problem)) };
}
