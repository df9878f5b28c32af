import { majorityOf } from '../../../base/majority.ts';
import type { Generation } from '../../../formats/cluster/generation.ts';
import { committedRevisionOf } from '../../../formats/snapshot/committed-revision.ts';
import { disputeOfMember } from '../../../formats/snapshot/member-dispute.ts';
import type { Answer, HostEvidence } from '../members/evidence.ts';
import { homeOf, type Home } from '../members/member-homes.ts';
import {
  findWiped,
  isRival,
  isUnconnected,
  rankLogs,
  type MemberLog,
  type SnapshotSeen,
} from '../members/member-logs.ts';

type Evidence = Home &
  Pick<
    HostEvidence,
    'agent' | 'data' | 'dataProblem' | 'isWiped' | 'skipsFsync' | 'knownMembers' | 'disputes'
  > & {
    readonly snapshots: readonly SnapshotSeen[];
  };

/** The newest data of a cluster on any host. */
export interface NewestData {
  /** The highest revision that was found. The end of a log can have writes that were never committed. */
  readonly revision: number;
  /** Where it was found: an agent, or `snapshot ID`. */
  readonly source: string;
  /** The agent whose member has this revision. Missing if only a snapshot has it. */
  readonly agent?: string;
  /** The cluster has certainly committed this revision. */
  readonly atLeast: number;
  /** The highest revision that a client can have seen, or why it is unknown. */
  readonly atMost: Answer<number>;
  /** The newest log. Missing if no log could be read. */
  readonly logEnd?: MemberLog;
  /** The shortest log that has all committed writes. Missing without the logs of a majority. */
  readonly decisiveLog?: MemberLog;
  /** The agents whose members have the IDs of the cluster, but not its data. */
  readonly wiped: readonly string[];
  /** One sentence for each log that may lack acknowledged writes. */
  readonly doubts: readonly string[];
}

interface Knowledge {
  readonly clusterId: string;
  readonly hosts: readonly Evidence[];
  readonly quorum: Answer<boolean>;
  readonly generations: readonly Generation[];
}

type Finding = Pick<NewestData, 'revision' | 'source' | 'agent'>;

/** Returns the newest data of the cluster. `undefined` if no host has any data of this cluster. */
export function findNewestData(known: Knowledge): NewestData | undefined {
  const { clusterId, hosts } = known;
  const found = hosts.flatMap(({ agent, data }) =>
    data?.clusterId === clusterId ? [{ ...data, agent }] : [],
  );
  const wiped = findWiped(found, snapshotsOf(known)).map(({ agent }) => agent);
  // Of equal logs, that of a disputed member is last.
  const all = rankLogs(
    found
      .filter(({ agent }) => !wiped.includes(agent))
      .sort((a, b) => Number(isDisputed(hosts, a)) - Number(isDisputed(hosts, b))),
  );
  const [last] = all;
  const committed = committedFindings(known, all, wiped);
  const logs = last === undefined ? [] : [findingOf(last.agent, last.revision)];
  const newest = highestOf([...logs, ...committed]);
  if (newest === undefined) return undefined;
  const own = withoutCopies(all, known);
  const doubts = findDoubts(found, { wiped, last, hosts });
  const witnesses =
    own[0] === undefined ? [] : logsOfVoters(own[0], own).filter(({ agent }) => !doubts.has(agent));
  const certain = highestOf(committed);
  const rival = found.find((log) => isRival(log, last));
  const reasons = [...doubts].map(([agent, why]) => `${agent}: ${why}`);
  const atMost = highestPossible(known, { last: own[0], witnesses, rival, certain, reasons });
  const decisiveLog = completeLogs(own[0], witnesses).at(-1);
  const limit = 'value' in atMost ? atMost.value : Infinity;
  return {
    ...newest,
    revision: Math.min(newest.revision, limit),
    atMost,
    wiped,
    doubts: reasons,
    atLeast: Math.min(Math.max(certain?.revision ?? 0, revisionOfMajority(own)), limit),
    ...(last === undefined ? {} : { logEnd: last }),
    ...(decisiveLog === undefined ? {} : { decisiveLog }),
  };
}

/** Returns the revisions that running members, logs and snapshots show as committed. */
function committedFindings(
  known: Knowledge,
  logs: readonly MemberLog[],
  wiped: readonly string[],
): Finding[] {
  const { clusterId, hosts } = known;
  const answering = hosts.flatMap(({ agent, etcd }) =>
    etcd?.clusterId === clusterId && !wiped.includes(agent) ? [findingOf(agent, etcd.revision)] : [],
  );
  const snapshots = snapshotsOf(known).map((one) => ({
    revision: committedRevisionOf(one),
    source: `snapshot ${one.id ?? ''}`,
  }));
  const stored = logs.map(({ agent, committedRevision = 0 }) => findingOf(agent, committedRevision));
  return [...answering, ...stored, ...snapshots];
}

function snapshotsOf({ clusterId, hosts }: Knowledge): SnapshotSeen[] {
  return hosts
    .flatMap((host) => host.snapshots)
    .filter((snapshot) => snapshot.clusterId === clusterId && snapshot.grade !== 'failed');
}

function isDisputed(hosts: readonly Evidence[], log: MemberLog): boolean {
  return disputeOfMember(hosts, log) !== undefined;
}

function findingOf(agent: string, revision: number): Finding {
  return { revision, source: agent, agent };
}

function highestOf(findings: readonly Finding[]): Finding | undefined {
  return findings.toSorted((a, b) => b.revision - a.revision)[0];
}

/** Returns the revision that a majority has from the same leader. That is committed, even if no member knows it yet. */
function revisionOfMajority(logs: readonly MemberLog[]): number {
  const [last] = logs;
  if (last === undefined) return 0;
  const ofLeader = logsOfVoters(last, logs).filter(({ lastTerm }) => lastTerm === last.lastTerm);
  const revisions = ofLeader.map(({ revision }) => revision).sort((a, b) => b - a);
  return revisions[majorityOf(votersOf(last).length) - 1] ?? 0;
}

interface Logs {
  readonly last: MemberLog | undefined;
  /** The logs of the voters that are complete, the newest first. */
  readonly witnesses: readonly MemberLog[];
  /** A log of another cluster with the same IDs. */
  readonly rival: MemberLog | undefined;
  /** Why other logs are no witnesses. */
  readonly reasons: readonly string[];
  /** The highest revision that is known to be committed. */
  readonly certain: Finding | undefined;
}

/**
 * Returns the highest revision that the cluster can have reached. Each acknowledged write is in the logs of a majority
 * of the members, so the data of a majority contains all of them. The newest log decides who the members are: the true
 * member list is at most one change ahead of it, and majorities of two such lists have a member in common.
 */
function highestPossible({ hosts, quorum }: Knowledge, logs: Logs): Answer<number> {
  const { last, witnesses, rival, certain, reasons } = logs;
  if ('unknown' in quorum) return { unknown: `the cluster may still accept writes: ${quorum.unknown}` };
  if (quorum.value) return { unknown: 'the cluster accepts writes' };
  const unknown = (text: string): Answer<number> => ({
    unknown: [text, ...reasons, ...dataProblems(hosts)].join('; '),
  });
  if (last === undefined) return unknown('no data of a member could be read');
  const voters = votersOf(last).length;
  if (voters === 0) return unknown(`the log of ${last.agent} has no member list`);
  const complete = completeLogs(last, witnesses);
  if (complete.length === 0)
    return unknown(
      `the data of only ${witnesses.length} of ${voters} members ${reasons.length === 0 ? 'could be read' : 'counts'}`,
    );
  if (rival !== undefined)
    return unknown(`${rival.agent} has other data with the same IDs, up to revision ${rival.revision}`);
  const value = Math.min(...complete.map(({ revisionAtMost }) => revisionAtMost));
  if (certain === undefined || certain.revision <= value)
    return { value, source: `the log of ${last.agent}` };
  return {
    unknown: `${certain.source} has revision ${certain.revision}, but the newest member is at ${value}. The members have lost data`,
  };
}

/**
 * Returns the logs that have all committed entries. With more logs than a majority, there are several, and what one of
 * them lacks was never committed.
 */
function completeLogs(last: MemberLog | undefined, witnesses: readonly MemberLog[]): MemberLog[] {
  const voters = last === undefined ? 0 : votersOf(last).length;
  const found = witnesses.length;
  return found < majorityOf(voters) ? [] : witnesses.slice(0, Math.ceil(voters / 2) - (voters - found));
}

interface Doubted {
  readonly wiped: readonly string[];
  readonly last: MemberLog | undefined;
  readonly hosts: readonly Evidence[];
}

/** Returns why a log may lack acknowledged writes, by agent. */
function findDoubts(logs: readonly MemberLog[], { wiped, last, hosts }: Doubted): Map<string, string> {
  const doubts = new Map<string, string>();
  for (const log of logs) {
    const { agent } = log;
    if (hosts.some((host) => host.agent === agent && host.skipsFsync === true))
      doubts.set(agent, 'with --unsafe-no-fsync, its log can lack acknowledged writes');
    if (isDisputed(hosts, log)) doubts.set(agent, 'its revision is disputed');
    if (last !== undefined && isUnconnected(log, last))
      doubts.set(agent, 'its log is far behind, or began again on an empty disk');
    if (wiped.includes(agent))
      doubts.set(
        agent,
        'its log does not have the history of the cluster, as after a start on an empty disk',
      );
    if (log.isRefilled === true)
      doubts.set(agent, 'it lost its data, so its log can lack acknowledged writes');
  }
  return doubts;
}

function dataProblems(hosts: readonly Evidence[]): string[] {
  return hosts.flatMap(({ agent, dataProblem, isWiped }) => {
    if (isWiped === true) return [`${agent} is wiped`];
    return dataProblem === undefined ? [] : [`${agent}: ${dataProblem}`];
  });
}

function votersOf({ members }: MemberLog): string[] {
  return members.filter(({ isLearner }) => isLearner !== true).map(({ id }) => id);
}

/** Returns the first log of each voter. */
function logsOfVoters(last: MemberLog, logs: readonly MemberLog[]): MemberLog[] {
  const voters = new Set(votersOf(last));
  return logs.filter(({ memberId }) => voters.delete(memberId));
}

/** Leaves out data on a host that is not the member's own. It can be an old copy. */
function withoutCopies(all: readonly MemberLog[], { hosts, generations }: Knowledge): MemberLog[] {
  const members = [
    ...hosts.flatMap(({ etcd, knownMembers }) => [...(etcd?.members ?? []), ...knownMembers]),
    ...generations.flatMap((generation) => generation.members ?? []),
  ];
  return all.filter(({ memberId, agent }) => {
    const known = members.filter(({ id }) => id === memberId);
    // A list from before the first start of a member has no name for it.
    const named = known.filter(({ name }) => name !== '');
    const entries = named.length > 0 ? named : known;
    return known.length === 0 || entries.some((member) => homeOf(member, hosts)?.agent === agent);
  });
}
