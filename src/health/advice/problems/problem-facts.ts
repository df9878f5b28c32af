import type { HostVitals, MemberVitals } from '../../../formats/status/host-vitals.ts';
import type { StatusProblem, ProblemId, RepairStep } from '../../../formats/status/problem.ts';
import { quorumOfMember } from '../../assessment/members/member-quorum.ts';
import { etcdctlCommand } from '../commands/etcdctl-command.ts';

export type ReportingHost = HostVitals & { readonly agent: string };
export type HostWithMember = ReportingHost & { readonly member: MemberVitals };
export type KnownProblem = StatusProblem & { readonly id: ProblemId };

/** What `findProblems` knows: the facts of one host, or of all. */
export interface ProblemFacts {
  readonly hosts: readonly ReportingHost[];
  /** False if there are other hosts, whose facts are missing. */
  readonly isComplete: boolean;
}

export function withMembers(hosts: readonly ReportingHost[]): HostWithMember[] {
  return hosts.filter((host): host is HostWithMember => host.member !== undefined);
}

/** Returns a host through whose member etcdctl can change the cluster. */
export function findServing(hosts: readonly HostWithMember[]): HostWithMember | undefined {
  return hosts.find(({ member }) => quorumOfMember(member) === 'yes');
}

export function agentsOf(hosts: readonly { readonly agent: string }[]): string[] {
  return hosts.map(({ agent }) => agent);
}

export function etcdctlStep({ agent, access }: ReportingHost, what: string, ...args: string[]): RepairStep {
  return { what, host: agent, command: etcdctlCommand(access, ...args) };
}

/** For commands that read the whole database. etcdctl gives up after 5 seconds by default. */
export const PATIENTLY = '--command-timeout=10m';

/** Replaces a repair whose commands would time out. */
export const NEEDS_QUORUM: RepairStep = {
  what: 'The repair needs a member with quorum. Bring it back first. Then the status shows the repair',
};
