import { shellWord } from '../../../base/text/shell-word.ts';
import type { HostVitals } from '../../../formats/status/host-vitals.ts';
import { commandText } from '../../../formats/status/next-command.ts';
import { PROBLEM_IDS, type RepairStep } from '../../../formats/status/problem.ts';
import { strayText } from '../../assessment/members/find-strays.ts';
import { memberOptions, planWith, REJOIN_COMMAND } from '../commands/commands.ts';
import { isAboutLostData } from '../stopped-etcd/describe-fence.ts';
import { backupProblems } from './backup-problems.ts';
import { corruptAlarm, disagreeingMembers } from './corruption-problems.ts';
import { historyProblems } from './history-problems.ts';
import { logProblems } from './log-problems.ts';
import { offsiteProblems } from './offsite-problems.ts';
import { agentsOf, type KnownProblem, type ProblemFacts, type ReportingHost } from './problem-facts.ts';
import { proofProblems } from './proof-problems.ts';
import { spaceProblems, unknownQuotas } from './quota-problems.ts';

const OTHER_CLUSTER = { '--discard-current': true, '--allow-foreign': true };

/**
 * Returns what an operator must repair although all members may run, with the commands. `lifeboat status`, the page,
 * `lifeboat doctor`, the metrics and the alerts all show this list. Pure.
 */
export function findProblems(facts: ProblemFacts): KnownProblem[] {
  return mostUrgentFirst([
    ...corruptAlarm(facts),
    ...disagreeingMembers(facts),
    ...facts.hosts.flatMap(proofProblems),
    ...spaceProblems(facts),
    ...unknownQuotas(facts),
    ...fork(facts),
    ...twoClusters(facts),
    ...servingStrays(facts),
    ...historyProblems(facts.hosts),
    ...facts.hosts.flatMap(auditProblems),
    ...offsiteProblems(facts.hosts),
    ...backupProblems(facts.hosts),
    ...logProblems(facts.hosts),
  ]);
}

/** Returns the problems that one host can see without its peers. */
export function findOwnProblems(
  {
    agent,
    mesh,
  }: { readonly agent: { readonly name: string }; readonly mesh: { readonly peers: readonly unknown[] } },
  vitals: HostVitals,
): KnownProblem[] {
  return findProblems({ hosts: [{ ...vitals, agent: agent.name }], isComplete: mesh.peers.length === 0 });
}

export function mostUrgentFirst(problems: readonly KnownProblem[]): KnownProblem[] {
  return problems.toSorted((a, b) => PROBLEM_IDS.indexOf(a.id) - PROBLEM_IDS.indexOf(b.id));
}

function fork({ hosts }: ProblemFacts): KnownProblem[] {
  const forked = hosts.filter(({ conflict }) => conflict?.state === 'fork');
  if (forked.length === 0) return [];
  const clusterOf = ({ conflict }: ReportingHost): string => conflict?.clusterId ?? 'unknown';
  const choices = [...new Map(forked.toReversed().map((host) => [clusterOf(host), host])).values()];
  const keep = (host: ReportingHost): RepairStep => ({
    what: `To keep the data of ${host.agent} (cluster ${clusterOf(host)}), plan a restore of all hosts from it. This changes nothing yet`,
    command: commandText(planWith({ ...OTHER_CLUSTER, ...memberOptions(host.agent, 'end the fork') })),
  });
  return [
    {
      id: 'fork',
      severity: 'critical',
      title: 'The history of restores has forked',
      found: `Restores ${operationsOf(forked)} started from the same cluster, so the hosts have different data. Only you can decide which data to keep`,
      hosts: agentsOf(forked),
      steps: choices.toReversed().map(keep),
    },
  ];
}

function twoClusters({ hosts }: ProblemFacts): KnownProblem[] {
  const rivals = hosts.filter(({ conflict }) => conflict?.state === 'rival' && !isAboutLostData(conflict));
  if (rivals.length === 0) return [];
  const what =
    'To keep the restored cluster, rejoin this host. `lifeboat status` there shows how to keep the old one instead';
  return [
    {
      id: 'two-clusters',
      severity: 'critical',
      title: 'Two clusters serve clients',
      found: `Restore ${operationsOf(rivals)} replaced the cluster on ${agentsOf(rivals).join(', ')}, but etcd still serves it there`,
      hosts: agentsOf(rivals),
      steps: rivals.map(({ agent }) => ({ what, host: agent, command: REJOIN_COMMAND })),
    },
  ];
}

function servingStrays({ hosts }: ProblemFacts): KnownProblem[] {
  return hosts
    .filter(({ conflict }) => conflict?.state === 'rival' && isAboutLostData(conflict))
    .filter(({ member }) => member !== undefined)
    .map(({ agent }) => ({
      id: 'two-clusters',
      severity: 'critical',
      title: `etcd on ${agent} serves a cluster without your data`,
      found: `${strayText(agent)}. The agent stops it as soon as a majority of the hosts confirms this`,
      hosts: [agent],
      steps: [{ what: 'Keep clients away from this host' }],
    }));
}

function operationsOf(hosts: readonly ReportingHost[]): string {
  return [...new Set(hosts.flatMap(({ conflict }) => conflict?.operations ?? []))].join(' and ');
}

function auditProblems({ agent, audit }: ReportingHost): KnownProblem[] {
  if (audit === undefined) return [];
  const { path, problem, damage } = audit;
  const quoted = shellWord(path.slice(0, path.lastIndexOf('/')));
  const common = { severity: 'warning' as const, hosts: [agent] };
  const step = (what: string, command: string): RepairStep => ({ what, host: agent, command });
  if (problem !== undefined) {
    const title = `The audit log on ${agent} cannot be written`;
    const found = `${problem}. Restores still run, and the missing entries are in the log of the agent`;
    const steps = [
      step('Check the free space', `df -h ${quoted}`),
      step(
        "Check that the log is a file of the agent's user. The agent continues as soon as it can write",
        `ls -la ${quoted}`,
      ),
    ];
    return [{ id: 'audit-unwritable', title, found, steps, ...common }];
  }
  if (damage === undefined) return [];
  const title = `The audit log on ${agent} is damaged`;
  const steps = [
    step('Find the changed lines, and find out who changed them', commandText({ name: 'audit verify' })),
    step(
      'Set the log aside as evidence. The agent starts a new one',
      `mv ${quoted}/audit* "$(mktemp -d ${quoted}/damaged-audit.XXXXXX)"`,
    ),
  ];
  return [
    { id: 'audit-damaged', title, found: `The audit log does not verify: ${damage}`, steps, ...common },
  ];
}
