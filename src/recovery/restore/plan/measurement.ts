import { majorityOf } from '../../../base/majority.ts';
import type { HostFacts } from '../../../formats/host-facts.ts';
import type { PlanDecision, PlanMeasurement } from '../../../formats/restore-plan.ts';
import { LOSS_OF_OTHER_FILE } from '../../../formats/sent-file.ts';
import { addAgentsText, membersWithoutAgent } from '../../../health/advice/missing-agents.ts';
import { lossOf, type ClusterAssessment } from '../../../health/assessment/assess-cluster.ts';
import { runsLearner } from '../../../health/assessment/evidence.ts';
import { lostAuthWarning } from '../../../health/assessment/loss-text.ts';
import { measuredLoss } from '../../../health/assessment/measured-loss.ts';
import { homeOf } from '../../../health/assessment/member-homes.ts';
import { urlsOfOtherMembers } from '../../../health/assessment/other-members.ts';
import { versionWarnings } from '../plan-versions.ts';
import { rejectedSnapshotWarnings, snapshotsProblems, type Candidate } from './choose-snapshot.ts';
import { disputedMemberWarnings } from './disputed-members.ts';
import type { HostNeed } from './guards.ts';
import { importedFileWarnings, isOfOtherMembers } from './imported-file.ts';
import { loneClaimWarnings } from './lone-claim.ts';
import type { PlanCircumstances } from './plan-request.ts';
import { revisionWarnings } from './revisions.ts';
import { testRestoreWarnings } from './test-restore.ts';

interface Measuring {
  readonly seen: PlanCircumstances;
  readonly facts: readonly HostFacts[];
  readonly chosen: Candidate;
  readonly needs: readonly HostNeed[];
  readonly assessment: ClusterAssessment;
  readonly decided: PlanDecision;
}

/**
 * Returns the measured part of a restore plan: the numbers and warnings that the operator reads.
 */
export function measure({ seen, facts, chosen, needs, assessment, decided }: Measuring): PlanMeasurement {
  const { manifest } = chosen;
  const isOther = isOfOtherMembers(manifest, facts);
  const loss: ReturnType<typeof lossOf> = isOther
    ? { atMost: { unknown: LOSS_OF_OTHER_FILE } }
    : lossOf(assessment, manifest);
  return {
    at: new Date(seen.nowMs).toISOString(),
    quorum: quorumText(assessment.quorum, facts),
    ...newestMember(assessment),
    ...measuredLoss(loss),
    faultTolerance: facts.length - majorityOf(facts.length),
    ...(manifest.imported && { fileMembers: manifest.imported.members }),
    warnings: [
      ...importedFileWarnings(manifest, facts),
      ...(loss.auth === undefined ? [] : [lostAuthWarning(loss.auth)]),
      ...missingAgentWarnings(facts, seen),
      ...majorityWarnings(assessment, decided),
      ...assessment.contradictions,
      ...warningsOf(facts, decided),
      ...testRestoreWarnings(decided, facts, chosen),
      ...rejectedSnapshotWarnings(facts, chosen, assessment),
      ...disputedMemberWarnings(facts, manifest, decided),
      ...(decided.allowForeign || isOther ? [] : loneClaimWarnings(facts, manifest)),
    ],
    hosts: needs.map(({ host, needed }) => ({
      agent: host.agent,
      freeBytes: host.dataFreeBytes,
      neededBytes: needed.data + (host.sharedFileSystem ? needed.snapshots : 0),
      holdsSnapshot: chosen.holders.includes(host.agent),
      ...revisionOf(host),
      ...(assessment.hosts.some(({ agent, stray }) => agent === host.agent && stray !== undefined) && {
        isStray: true,
      }),
      ...ofHost(host),
    })),
  };
}

/** The facts about a host that the measurements of restores and undos have in common. */
export function ofHost({ clusterId, unitNotEnabled }: HostFacts): Partial<PlanMeasurement['hosts'][number]> {
  return {
    ...(clusterId === undefined ? {} : { clusterId }),
    ...(unitNotEnabled === undefined ? {} : { unitNotEnabled }),
  };
}

/** The member with the newest data, for a plan. Missing if only a snapshot has this revision. */
export function newestMember({ newest }: ClusterAssessment): Pick<PlanMeasurement, 'newest'> {
  return newest?.agent === undefined ? {} : { newest: { agent: newest.agent, revision: newest.revision } };
}

/** The revision of the running member, or else of the data on disk. */
export function revisionOf({ etcd, data }: HostFacts): { revision?: number } {
  const revision = etcd?.revision ?? data?.revision;
  return revision === undefined ? {} : { revision };
}

function missingAgentWarnings(hosts: readonly HostFacts[], { silent }: PlanCircumstances): string[] {
  const names = membersWithoutAgent({ hosts, silent });
  if (names.length === 0) return [];
  const size = hosts.length === 1 ? 'one member' : `${hosts.length} members`;
  return [
    `etcd's configuration (--initial-cluster) names members that have no agent: ${names.join(', ')}. The restored cluster has only ${size}. ${addAgentsText(hosts)}. Then plan again.`,
  ];
}

/** A majority that is only cut off keeps its quorum, and no fence stops it. */
function majorityWarnings({ newest, hosts }: ClusterAssessment, { without }: PlanDecision): string[] {
  const voters = newest?.logEnd?.members.filter(({ isLearner }) => isLearner !== true).length;
  const members = voters ?? hosts.length + without.length;
  if (without.length === 0 || without.length < majorityOf(members)) return [];
  const names = without.map(({ agent }) => agent).join(', ');
  return [
    `--without leaves out a majority (${names}: ${without.length} of ${members} members). If these hosts are only cut off, their cluster still takes writes, and you get two clusters. If they were restored among themselves, clients have already seen the new revisions. Make sure that they are off.`,
  ];
}

function warningsOf(facts: readonly HostFacts[], decided: PlanDecision): string[] {
  const warnings: string[] = [];
  const { snapshot } = decided;
  if (!snapshot.hasTrailer)
    warnings.push('The snapshot contains no checksum. Only the stored copy was verified, not the original.');
  if (decided.alarms.action === 'tolerate') {
    const names = decided.alarms.carried.map(({ alarm }) => alarm).join(', ');
    warnings.push(
      `The snapshot contains the alarm ${names}. etcd refuses writes until the alarm is disarmed (--disarm-alarms).`,
    );
  }
  if (facts.length % 2 === 0)
    warnings.push(
      `A cluster of ${facts.length} members tolerates no more failures than a cluster of ${facts.length - 1}. Use an odd number of members.`,
    );
  warnings.push(...revisionWarnings(decided, facts));
  warnings.push(...hostWarnings(facts, decided));
  warnings.push(...versionWarnings(decided, facts));
  const otherUrls = urlsOfOtherMembers(facts);
  if (otherUrls.length > 0 && decided.without.length === 0) {
    warnings.push(
      `Some members of the old cluster have no agent. Stop them yourself: ${otherUrls.join(', ')}.`,
    );
  }
  return warnings;
}

export function quorumText(
  quorum: ClusterAssessment['quorum'],
  facts: readonly Pick<HostFacts, 'found'>[],
): PlanMeasurement['quorum'] {
  if ('unknown' in quorum) return 'unknown';
  if (quorum.value) return 'alive';
  return facts.some(({ found }) => found !== 'absent') ? 'lost' : 'none';
}

/**
 * Returns warnings about learners, about remarks of the hosts, and about dead hosts that cannot be
 * checked.
 */
export function hostWarnings(facts: readonly HostFacts[], { without }: PlanDecision): string[] {
  const unprobed = without.filter(({ urls }) => urls.length === 0).map(({ agent }) => agent);
  return [
    ...learnersAmong(facts).map(
      (agent) =>
        `${agent} was a learner and becomes a voting member, because a restored cluster has no learners.`,
    ),
    ...facts.flatMap(({ agent, remarks }) => (remarks ?? []).map((remark) => `${agent}: ${remark}.`)),
    ...facts
      .filter(({ skipsFsync }) => skipsFsync === true)
      .map(
        ({ agent }) =>
          `${agent}: etcd runs with --unsafe-no-fsync. After a power cut, its data lacks acknowledged writes.`,
      ),
    ...snapshotsProblems(facts),
    ...(unprobed.length === 0
      ? []
      : [
          `The URLs of the other members are unknown, so the agents cannot check whether ${unprobed.join(', ')} is dead.`,
        ]),
  ];
}

/** Reads the member lists of all hosts, because a learner itself returns no list. */
function learnersAmong(facts: readonly HostFacts[]): string[] {
  const members = facts.flatMap((host) => host.etcd?.members ?? host.knownMembers);
  const homes = members.filter(({ isLearner }) => isLearner === true).map((member) => homeOf(member, facts));
  return facts.filter((host) => runsLearner(host) || homes.includes(host)).map(({ agent }) => agent);
}
