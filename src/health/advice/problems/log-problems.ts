import { commandText } from '../../../formats/status/next-command.ts';
import type { RepairStep } from '../../../formats/status/problem.ts';
import { quorumOfMember } from '../../assessment/members/member-quorum.ts';
import { isStoreUpdating } from '../../assessment/protection/store-update.ts';
import { riskText } from '../../assessment/protection/writes-at-risk.ts';
import { SAVE_COMMAND } from '../commands/commands.ts';
import { agentsOf, type KnownProblem, type ReportingHost } from './problem-facts.ts';

type Host = Pick<ReportingHost, 'agent' | 'log' | 'atRisk' | 'storeUpdate' | 'member'>;

const PASSWORDS = {
  why: 'The log of etcd 3.4 contains passwords, and `encryptTo` is `none`',
  what: 'Set `snapshots.offsite.encryptTo` on each host: see docs/offsite.md',
};
const UNSIGNED = {
  why: 'A restore uses only a signed log, and this host has neither `mesh.tls` nor `mesh.secretFile`',
  what: 'Set one of them, reload the agent, and add its files to the recovery kit: see docs/offsite.md',
};

/** Returns the problems with the log. Pure. */
export function logProblems(all: readonly Host[]): KnownProblem[] {
  const hosts = all.filter(({ log }) => log !== undefined);
  return [
    ...hosts.flatMap(notFollowed),
    ...noBase(hosts),
    ...notOffsite(hosts),
    ...staysOnHosts(hosts),
    ...hosts.flatMap(failedProof),
  ];
}

function notFollowed({ agent, log }: Host): KnownProblem[] {
  if (log?.notFollowed === undefined) return [];
  // A snapshot needs the same disk as the pieces.
  const isFull = /not enough space|no space left/.test(log.notFollowed);
  const save = saveOn(agent, 'Until then, protect the newest writes with a snapshot');
  return [
    {
      id: 'log-not-followed',
      severity: 'warning',
      title: `The log is not followed on ${agent}`,
      found: `The agent gets no new entries: ${log.notFollowed}`,
      hosts: [agent],
      steps: [{ what: 'Fix the cause. The agent then goes on by itself' }, ...(isFull ? [] : [save])],
    },
  ];
}

function saveOn(host: string, what: string): RepairStep {
  return { what, host, command: SAVE_COMMAND };
}

function noBase(hosts: readonly Host[]): KnownProblem[] {
  const following = hosts.filter(
    ({ log }) => log?.notFollowed === undefined && log?.covered !== undefined && log.lacksBase !== undefined,
  );
  // A snapshot on any host is a base for the pieces of all hosts.
  const here = following.every(({ log }) => log?.lacksBase === true) ? following : [];
  const offsite = lateHosts(hosts).filter(({ log }) => log?.storeLacksBase === true);
  const reporting = agentsOf(here.length > 0 ? here : offsite);
  const [host] = reporting;
  if (host === undefined) return [];
  const push = { what: 'Store it off-site', host, command: commandText({ name: 'snapshot push' }) };
  return [
    {
      id: 'log-no-base',
      severity: 'warning',
      title: 'The log needs a newer snapshot',
      found: `No ${here.length > 0 ? `snapshot on ${reporting.join(', ')}` : 'off-site copy'} fits the newest part of the log, so a restore cannot use that part`,
      hosts: reporting,
      steps: [saveOn(host, 'Take a snapshot'), ...(offsite.length > 0 ? [push] : [])],
    },
  ];
}

function notOffsite(hosts: readonly Host[]): KnownProblem[] {
  const failing = hosts.filter(({ log }) => log?.uploadProblem !== undefined);
  const late = lateHosts(hosts);
  const isExplained = late.some(({ log }) => log?.storeLacksBase === true || log?.staysOnHosts === true);
  const reporting = failing.length > 0 || isExplained ? failing : late;
  const [first] = reporting;
  if (first === undefined) return [];
  const { agent, log, atRisk = { what: 'unknown' } } = first;
  const step: RepairStep =
    log?.uploadProblem === undefined
      ? {
          what: 'Find the host whose uploads fail',
          command: commandText({ name: 'doctor', options: { '--all': true } }),
        }
      : { what: 'Fix the cause. The agent then uploads what is missing by itself' };
  return [
    {
      id: 'log-not-offsite',
      severity: 'warning',
      title: 'The log does not reach the off-site store',
      found:
        log?.uploadProblem === undefined
          ? `The store lacks ${riskText(atRisk)}`
          : `The uploads of ${agent} fail: ${log.uploadProblem}`,
      hosts: agentsOf(reporting),
      steps: [step],
    },
  ];
}

/** Returns the hosts that follow the log and find too few of its writes in the store, unless one knows better. */
function lateHosts(hosts: readonly Host[]): Host[] {
  if (isStoreUpdating(hosts)) return [];
  // Without quorum, the time since the last upload grows although no client writes.
  const measuring = hosts
    .filter(({ member }) => quorumOfMember(member) !== 'no')
    .filter(
      ({ log, atRisk }) =>
        log?.notFollowed === undefined && atRisk?.seconds !== undefined && atRisk.hasHole !== true,
    );
  const isLate = ({ atRisk }: Host): boolean => (atRisk?.seconds ?? 0) > (atRisk?.limitSeconds ?? Infinity);
  return measuring.every(isLate) ? measuring : [];
}

function staysOnHosts(hosts: readonly Host[]): KnownProblem[] {
  const keeping = hosts.filter(({ log }) => log?.staysOnHosts === true);
  if (keeping.length === 0) return [];
  const { why, what } = keeping.some(({ log }) => log?.cannotSign === true) ? UNSIGNED : PASSWORDS;
  return [
    {
      id: 'log-stays-on-hosts',
      severity: 'warning',
      title: 'The log stays on the hosts',
      found: `${why}. So the off-site store gets only snapshots`,
      hosts: agentsOf(keeping),
      steps: [{ what }],
    },
  ];
}

function failedProof({ agent, log }: Host): KnownProblem[] {
  if (log?.failedProof === undefined) return [];
  const { at, message } = log.failedProof;
  return [
    {
      id: 'log-proof-failed',
      severity: 'warning',
      title: `The proof of the log failed on ${agent}`,
      found: `Do not rely on the times between the two snapshots that were compared at ${at}: ${message}`,
      hosts: [agent],
      steps: [
        saveOn(agent, 'Take a snapshot. Later times then do not need the earlier log'),
        saveOn(agent, 'After some more writes, take another one'),
        {
          what: 'Prove the log between the two',
          host: agent,
          command: commandText({ name: 'snapshot test-restore' }),
        },
      ],
    },
  ];
}
