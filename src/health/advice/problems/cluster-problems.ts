import type { HostSummary } from '../../../formats/status/cluster-status.ts';
import { commandText } from '../../../formats/status/next-command.ts';
import type { RepairStep } from '../../../formats/status/problem.ts';
import { servingHosts, type ClusterEvidence } from '../../assessment/members/evidence.ts';
import { isStoreUpdating } from '../../assessment/protection/store-update.ts';
import { knowsOffsiteCopy } from '../../assessment/protection/writes-at-risk.ts';
import { SAVE_COMMAND } from '../commands/commands.ts';
import { findProblems, mostUrgentFirst } from './find-problems.ts';
import type { KnownProblem, ReportingHost } from './problem-facts.ts';
import { unknownQuota } from './quota-problems.ts';

/** Returns the problems of all hosts, and those that only the whole cluster shows. Pure. */
export function findClusterProblems(
  evidence: Pick<ClusterEvidence, 'hosts' | 'silent'>,
  summaries: readonly HostSummary[],
): KnownProblem[] {
  const hosts = summaries
    .flatMap(({ agent, vitals }) => (vitals === undefined ? [] : [{ ...vitals, agent }]))
    .sort((a, b) => (a.agent < b.agent ? -1 : 1));
  const memberCounts = evidence.hosts.map(({ etcd }) => etcd?.members.length ?? 0);
  const isComplete =
    hosts.length >= Math.max(evidence.hosts.length + evidence.silent.length, ...memberCounts);
  const unreported = servingHosts(evidence.hosts)
    .filter(({ agent }) => hosts.find((host) => host.agent === agent)?.member === undefined)
    .map(({ agent }) =>
      unknownQuota(agent, 'its agent does not report it', {
        what: 'Check it there. If the agent has an earlier release, upgrade it',
        host: agent,
        command: commandText({ name: 'doctor' }),
      }),
    );
  // That problem says the same, and has the steps that work.
  const onlyReads = hosts.some(({ offsite }) => offsite?.isReadOnly === true);
  const hasCopy = summaries.some(knowsOffsiteCopy) || hosts.some(findsLogStored);
  const isExplained = onlyReads || isStoreUpdating(hosts) || hasCopy;
  return mostUrgentFirst([
    ...findProblems({ hosts, isComplete }),
    ...unreported,
    ...(isExplained ? [] : [noOffsiteCopy(hosts)]),
  ]);
}

/** The uploader of the log knows of a base in the store before the agent has listed that copy. */
function findsLogStored({ log, atRisk }: ReportingHost): boolean {
  return log?.uploader !== undefined && atRisk?.seconds !== undefined && atRisk.hasHole !== true;
}

function noOffsiteCopy(hosts: readonly ReportingHost[]): KnownProblem {
  const host = hosts.find(({ hasOffsiteStore }) => hasOffsiteStore)?.agent;
  const steps: RepairStep[] =
    host === undefined
      ? [{ what: 'Set `snapshots.offsite` in the configuration of each host: see docs/offsite.md' }]
      : [
          { what: 'Take a snapshot', host, command: SAVE_COMMAND },
          { what: 'Store it off-site now', host, command: commandText({ name: 'snapshot push' }) },
        ];
  return {
    id: 'no-offsite-copy',
    severity: 'warning',
    title: 'No off-site copy is known',
    hosts: [],
    steps,
    found: 'Snapshots on the hosts do not survive the loss of all hosts',
  };
}
