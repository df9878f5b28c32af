import { majorityOf } from '../../../base/majority.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import type { PlanDecision, PlanMeasurement } from '../../../formats/recovery/plan.ts';
import { disputeOfMember, disputeOfSnapshot, lastEntryIn } from '../../../formats/snapshot/member-dispute.ts';
import { LOSS_OF_OTHER_FILE } from '../../../formats/snapshot/sent-file.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { commandText } from '../../../formats/status/next-command.ts';
import { addAgentsText, membersWithoutAgent } from '../../../health/advice/actions/missing-agents.ts';
import { memberOptions, planWith } from '../../../health/advice/commands/commands.ts';
import { lossOf, type ClusterAssessment } from '../../../health/assessment/assess-cluster.ts';
import { lostAuthWarning } from '../../../health/assessment/loss/loss-text.ts';
import { measuredLoss } from '../../../health/assessment/loss/measured-loss.ts';
import { runsLearner } from '../../../health/assessment/members/evidence.ts';
import { homeOf } from '../../../health/assessment/members/member-homes.ts';
import { urlsOfOtherMembers } from '../../../health/assessment/members/other-members.ts';
import { rejectedSnapshotWarnings, snapshotsProblems, type Candidate } from './choose-snapshot.ts';
import type { HostNeed } from './guards.ts';
import type { PlanCircumstances } from './plan-request.ts';
import { versionWarnings } from './plan-versions.ts';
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

/** Says what it costs that a restore leaves out the data of a disputed member. */
function disputedMemberWarnings(
  facts: readonly HostFacts[],
  chosen: SnapshotManifest,
  { without, discardCurrent }: Pick<PlanDecision, 'without' | 'discardCurrent'>,
): string[] {
  // The snapshot then has its own warning.
  if (disputeOfSnapshot(facts, chosen) !== undefined) return [];
  const options = { '--without': without.map(({ agent }) => agent), '--discard-current': discardCurrent };
  return facts.flatMap(({ agent, data }) => {
    const dispute = data && disputeOfMember(facts, data);
    if (data === undefined || dispute === undefined) return [];
    const index = chosen.clusterId === data.clusterId ? lastEntryIn(chosen) : undefined;
    const cost =
      index !== undefined && index >= data.lastIndex
        ? 'That costs no write: the snapshot has all entries of its log'
        : `That costs the writes that only it has: its log ends at entry ${data.lastIndex}${index === undefined ? '' : `, and the snapshot at ${index}`}`;
    const command = commandText(planWith({ ...options, ...memberOptions(agent, 'disputed data') }));
    return [
      `The restore does not use the database of ${agent}, which is disputed: ${dispute.found}. ${cost}. To restore that database anyway, run \`${command}\``,
    ];
  });
}

type Members = Pick<HostFacts, 'memberId' | 'etcd' | 'data' | 'knownMembers' | 'peerMembers' | 'generations'>;

/**
 * Whether an imported file lists only members that this cluster and its ancestors never had. A shared
 * member proves nothing: etcd derives its ID from the token and the URLs, which another cluster can repeat.
 */
function isOfOtherMembers({ imported }: SnapshotManifest, facts: readonly Members[]): boolean {
  const known = knownMemberIds(facts);
  const listed = imported?.members ?? [];
  return known.size > 0 && listed.length > 0 && !listed.some(({ id }) => known.has(id));
}

function knownMemberIds(facts: readonly Members[]): Set<string> {
  const ids = facts.flatMap(({ memberId, etcd, data, knownMembers, peerMembers = [], generations }) => [
    memberId,
    ...peerMembers.map((peer) => peer.memberId),
    ...[...(etcd?.members ?? []), ...(data?.members ?? []), ...knownMembers].map(({ id }) => id),
    ...generations.flatMap(({ members = [], supersededMemberIds = [] }) => [
      ...members.map(({ id }) => id),
      ...supersededMemberIds,
    ]),
  ]);
  return new Set(ids.filter((id) => id !== undefined));
}

function importedFileWarnings(manifest: SnapshotManifest, facts: readonly Members[]): string[] {
  const { members = [], logWarning } = manifest.imported ?? {};
  const listed = members.map(({ id, name }) => `${name} (${id})`.trim()).join(', ');
  const foreign = `The file can be from another cluster: none of its members was in this cluster or in one that it replaced. It lists ${listed.slice(0, 4096)}.`;
  return [
    ...(isOfOtherMembers(manifest, facts) ? [foreign] : []),
    ...(logWarning === undefined ? [] : [logWarning]),
  ];
}

/**
 * Warns of a snapshot that is ahead of all members by the word of one host. The highest revision
 * wins, so a false claim can make it `latest`. A copy on a peer only repeats that claim.
 */
export function loneClaimWarnings(
  facts: readonly Pick<HostFacts, 'agent' | 'etcd' | 'data' | 'snapshots'>[],
  { id, revision, agent: takenBy }: SnapshotManifest,
): string[] {
  const highest = Math.max(
    ...facts.map(({ etcd, data }) =>
      Math.max(etcd?.revision ?? 0, data?.revisionAtMost ?? data?.revision ?? 0),
    ),
  );
  // Empty members give nothing to compare with.
  if (facts.length < 2 || highest <= 1 || revision <= highest) return [];
  const [voucher = takenBy, second] = facts
    .filter(({ agent, snapshots }) =>
      snapshots.some((own) => own.agent === agent && own.revision >= revision),
    )
    .map(({ agent }) => agent);
  if (second !== undefined) return [];
  return [
    `Only ${voucher} vouches for snapshot ${id}. It has revision ${revision}, and no member has more than ${highest}. That is right if the members with the newest data are lost. If you do not trust ${voucher}, name another one with --snapshot.`,
  ];
}
