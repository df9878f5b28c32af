import { describeHashes } from '../../../backup/take/compare-hashes.ts';
import { disputesOf } from '../../../formats/snapshot/member-dispute.ts';
import { commandText, type NextOptions } from '../../../formats/status/next-command.ts';
import type { RepairStep } from '../../../formats/status/problem.ts';
import { planWith, REJOIN_COMMAND } from '../commands/commands.ts';
import {
  agentsOf,
  etcdctlStep,
  findServing,
  NEEDS_QUORUM,
  PATIENTLY,
  withMembers,
  type HostWithMember,
  type KnownProblem,
  type ProblemFacts,
} from './problem-facts.ts';

/** With fewer, no majority can outvote a member. */
const VOTERS_TO_OUTVOTE = 3;

/** The alarm CORRUPT: etcd has found that the data of its members differ. */
export function corruptAlarm(facts: ProblemFacts): KnownProblem[] {
  const hosts = withMembers(facts.hosts);
  const namedBy = ({ member }: HostWithMember): string[] =>
    member.alarms.filter(({ alarm }) => alarm !== 'NOSPACE').map(({ memberId }) => memberId);
  const named = [...new Set(hosts.flatMap(namedBy))];
  if (named.length === 0) return [];
  const names = named.map((id) => memberText(id, hosts)).join(', ');
  return [
    {
      id: 'alarm-corrupt',
      severity: 'critical',
      title: 'etcd refuses writes: alarm CORRUPT',
      found: `etcd has raised the alarm CORRUPT for ${names}: the data of the members differ`,
      hosts: agentsOf(hosts.filter((host) => namedBy(host).length > 0)),
      // The agents have compared all members, and etcd compares only with the leader.
      steps: endAlarm(differenceOf(facts)?.outvoted ?? named, hosts),
    },
  ];
}

/** The agents have found that the data of the members differ. */
export function disagreeingMembers(facts: ProblemFacts): KnownProblem[] {
  const difference = differenceOf(facts);
  if (difference === undefined) return [];
  const { found, hosts, outvoted = [] } = difference;
  return [
    {
      id: 'members-disagree',
      severity: 'critical',
      title: 'The members have different data',
      found: `${found}. What a client reads depends on the member that it asks`,
      hosts,
      steps: endDisagreement(outvoted, withMembers(facts.hosts)),
    },
  ];
}

interface Difference {
  readonly found: string;
  readonly hosts: string[];
  /** The IDs of the members that differ from the majority. `undefined` if there is no majority. */
  readonly outvoted: string[] | undefined;
}

/** Prefers a comparison with a majority. */
function differenceOf(facts: ProblemFacts): Difference | undefined {
  const found = [otherRevisions(facts), otherHashes(facts)].filter((each) => each !== undefined);
  return found.find(({ outvoted }) => outvoted !== undefined) ?? found[0];
}

function otherRevisions({ hosts }: ProblemFacts): Difference | undefined {
  const disputes = disputesOf(hosts);
  const [first] = disputes;
  if (first === undefined) return undefined;
  const isDecided = disputes.every(({ isOutvoted }) => isOutvoted);
  return {
    found: first.found.charAt(0).toUpperCase() + first.found.slice(1),
    hosts: [...new Set(agentsOf(disputes))].sort(),
    outvoted: isDecided ? [...new Set(disputes.map(({ memberId }) => memberId))] : undefined,
  };
}

function otherHashes({ hosts }: ProblemFacts): Difference | undefined {
  const [newest] = hosts
    .flatMap(({ disagreement }) => disagreement ?? [])
    .sort((a, b) => b.revision - a.revision);
  if (newest === undefined) return undefined;
  const { minority, hashes } = newest;
  const outvoted =
    minority && hashes.filter(({ agent }) => minority.includes(agent)).map(({ memberId }) => memberId);
  return { found: describeHashes(newest), hosts: minority ?? agentsOf(hashes), outvoted };
}

function endDisagreement(outvoted: readonly string[], hosts: readonly HostWithMember[]): RepairStep[] {
  const serving = findServingOther(outvoted, hosts);
  if (serving === undefined) return [NEEDS_QUORUM];
  const suspects = stillListed(outvoted, serving);
  if (outvoted.length > 0 && suspects.length === 0) {
    const what =
      'The member was removed. If its host has not joined again yet, run this there. The agents then compare again';
    return [{ what, command: REJOIN_COMMAND }];
  }
  return replaceMember(suspects, serving, hosts) ?? [restoreStep()];
}

/** Prefers a member that is not suspected. */
function findServingOther(
  ids: readonly string[],
  hosts: readonly HostWithMember[],
): HostWithMember | undefined {
  return findServing(hosts.filter(({ member }) => !ids.includes(member.memberId))) ?? findServing(hosts);
}

function stillListed(ids: readonly string[], { member: { members } }: HostWithMember): string[] {
  return ids.filter((id) => members?.some((member) => member.id === id) ?? true);
}

function endAlarm(named: readonly string[], hosts: readonly HostWithMember[]): RepairStep[] {
  const serving = findServingOther(named, hosts);
  if (serving === undefined) return [NEEDS_QUORUM];
  const disarm = etcdctlStep(serving, 'Allow writes again', 'alarm', 'disarm');
  const suspects = stillListed(named, serving);
  // The alarm outlives its member.
  if (suspects.length === 0 && !named.some(isNobody))
    return [compareHashes(serving, 'Continue only if all are equal'), disarm];
  const replace = replaceMember(suspects, serving, hosts);
  return replace === undefined ? [restoreStep({ '--disarm-alarms': true })] : [...replace, disarm];
}

/** Returns the steps that give one member the data of the others. `undefined` if they cannot outvote it. */
function replaceMember(
  [id, ...others]: readonly string[],
  serving: HostWithMember,
  hosts: readonly HostWithMember[],
): RepairStep[] | undefined {
  const { members = [] } = serving.member;
  const voters = members.filter(({ isLearner }) => isLearner !== true);
  const isLearner = members.some((member) => member.id === id && member.isLearner === true);
  const canOutvote = voters.length >= VOTERS_TO_OUTVOTE - (isLearner ? 1 : 0);
  if (id === undefined || others.length > 0 || !canOutvote) return undefined;
  const name = memberText(id, hosts);
  const home = hosts.find(({ member }) => member.memberId === id)?.agent;
  const rejoin = 'and gets the data of the others. Its old data is set aside';
  return [
    // If the leader is damaged, etcd names a sound member (etcd: etcdserver/corrupt.go, PeriodicCheck).
    compareHashes(serving, `Continue only if all members answer, and no other than ${name} differs`),
    etcdctlStep(serving, `Remove ${name} from the cluster`, 'member', 'remove', id),
    home === undefined
      ? { what: `Run this on the host of ${name}. It joins again, ${rejoin}`, command: REJOIN_COMMAND }
      : { what: `The host joins again, ${rejoin}`, host: home, command: REJOIN_COMMAND },
  ];
}

function compareHashes(serving: HostWithMember, condition: string): RepairStep {
  const hasLearner = serving.member.members?.some(({ isLearner }) => isLearner === true) === true;
  const what = `Compare the hashes of the members${hasLearner ? '. A learner refuses, and does not count' : ''}. ${condition}`;
  return etcdctlStep(serving, what, PATIENTLY, 'endpoint', 'hashkv', '--cluster');
}

function restoreStep(options?: NextOptions): RepairStep {
  return {
    what: 'No majority of the members is known to have the right data. Plan a restore from a snapshot from before the damage. This changes nothing yet',
    command: commandText(planWith({ '--discard-current': true, ...options })),
  };
}

/** etcd names the ID 0 if no majority of the members has the same hash. */
function isNobody(id: string): boolean {
  return /^0+$/.test(id);
}

function memberText(id: string, hosts: readonly HostWithMember[]): string {
  if (isNobody(id)) return 'the whole cluster';
  const name = hosts.flatMap(({ member }) => member.members ?? []).find((member) => member.id === id)?.name;
  return name === undefined || name === '' ? `member ${id}` : `member ${name} (${id})`;
}
