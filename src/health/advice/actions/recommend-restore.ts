import type { SnapshotPosition } from '../../../backup/histories/ancestry.ts';
import { baseOf } from '../../../backup/points/point-bases.ts';
import { shownHash } from '../../../base/text/shown-hash.ts';
import { formatList } from '../../../base/text/units.ts';
import type { RestorePlan } from '../../../formats/recovery/plan.ts';
import { disputeOfMember, disputeOfSnapshot } from '../../../formats/snapshot/member-dispute.ts';
import { isPointSnapshot } from '../../../formats/snapshot/point-snapshot.ts';
import { isDisputed } from '../../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { commandText, type NextOptions } from '../../../formats/status/next-command.ts';
import { assessCluster, lossOf, type ClusterAssessment } from '../../assessment/assess-cluster.ts';
import { lossOfPlan, lossText, type MeasuredLoss } from '../../assessment/loss/loss-text.ts';
import type { NewestData } from '../../assessment/loss/newest-data.ts';
import { servingHosts, type ClusterEvidence, type HostEvidence } from '../../assessment/members/evidence.ts';
import { isCorrupt, isNamedCorrupt } from '../../assessment/members/member-logs.ts';
import type { Advice } from '../commands/advice.ts';
import { memberOptions, planWith } from '../commands/commands.ts';

/**
 * Returns the way to a restore while there is no plan. Returns nothing if the plan would be refused, because the cluster
 * can have quorum or a member runs on an unreachable host.
 */
export function recommendPlan(evidence: ClusterEvidence, present: ClusterAssessment): Advice[] {
  const lost = evidence.silent
    .map(({ agent }) => agent)
    .filter((agent) => !evidence.declaredDead.includes(agent));
  if (lost.length > 0 && evidence.openUrls.length > 0) return [];
  const assumed = { ...evidence, declaredDead: [...evidence.declaredDead, ...lost] };
  const assessment = lost.length === 0 ? present : assessCluster(assumed);
  if ('unknown' in assessment.quorum) return [];
  const [save] = saveFirst(assumed, assessment, undefined);
  const proposal: Advice = restoreNewest(assumed, assessment) ??
    save ?? {
      action: 'restore',
      what: 'find out what a restore would do and lose; this changes nothing',
      command: planWith(nextPlanOptions(assessment, assumed)),
    };
  const are = lost.length === 1 ? 'is' : 'are';
  const condition =
    lost.length === 0 ? undefined : `only if ${formatList(lost)} ${are} off for good, and not just cut off`;
  return [{ ...proposal, condition }];
}

/** With the log on all hosts and a base, the plain restore has the newest data by itself. */
function restoreNewest(evidence: ClusterEvidence, assessment: ClusterAssessment): Advice | undefined {
  const { hosts, declaredDead } = evidence;
  const { newest } = assessment;
  const hasBase = usableSnapshots(assessment).some((snapshot) => baseOf(snapshot) !== undefined);
  if (!hasBase || !hosts.every(({ followsLog }) => followsLog === true)) return undefined;
  const host = hosts.find(({ agent }) => agent === newest?.logEnd?.agent);
  const loss = newest && host && lossOfCopy(host, newest, assessment);
  const mayServe = servingHosts(assessment.hosts).length > 0;
  const options = { '--without': declaredDead, '--at': mayServe && 'now', '--discard-current': mayServe };
  return {
    action: 'restore',
    hosts: hosts.map(({ agent }) => agent),
    ...(loss?.lostRevisions === undefined ? {} : { lostRevisions: loss.lostRevisions }),
    what: 'restore the newest data. The command shows its plan first',
    loss:
      host === undefined || loss === undefined ? 'the writes that the log lacks' : copyLossText(host, loss),
    command: { name: 'restore run', options },
  };
}

/** A member can have newer data than the snapshot. */
export function saveFirst(
  evidence: ClusterEvidence,
  assessment: ClusterAssessment,
  plan: RestorePlan | undefined,
): Advice[] {
  const { hosts } = evidence;
  const { newest } = assessment;
  const host = hosts.find(({ agent }) => agent === newest?.agent);
  if (newest === undefined || host === undefined) return [];
  if (disputeOfMember(hosts, host) !== undefined) return [];
  const snapshots = plan === undefined ? usableSnapshots(assessment) : [plan.decided.snapshot];
  if (snapshots.some((snapshot) => hasNewestData(snapshot, assessment))) return [];
  const { agent } = host;
  const loss = lossOfCopy(host, newest, assessment);
  const isStreamable = canStreamAll(host);
  const options = nextPlanOptions(assessment, evidence);
  return [
    {
      action: 'restore',
      hosts: isStreamable ? [agent] : hosts.map((one) => one.agent),
      ...(loss.lostRevisions === undefined ? {} : { lostRevisions: loss.lostRevisions }),
      what: isStreamable
        ? `save a snapshot of ${agent} first (revision ${newest.revision}). Run this on ${agent}, then \`${commandText(planWith(options))}\``
        : `copy the data of ${agent} first (revision ${newest.revision}), and restore from it`,
      loss: copyLossText(host, loss),
      command: isStreamable
        ? { name: 'snapshot save' }
        : planWith({ ...options, ...memberOptions(agent, 'newest data') }),
    },
  ];
}

const OTHER_DATA = 'the hosts also have data of another cluster';

function copyLossText({ agent }: HostEvidence, loss: MeasuredLoss): string {
  const { lossUnknown = OTHER_DATA } = loss;
  return lossUnknown === OTHER_DATA
    ? lossText(loss)
    : `the writes that ${agent} lacks, if any (${lossUnknown})`;
}

/** The copy has the whole log of the member. */
function lossOfCopy(
  { data }: HostEvidence,
  { atMost, revision }: NewestData,
  { otherData }: ClusterAssessment,
): MeasuredLoss {
  if (otherData.length > 0) return { lossUnknown: OTHER_DATA };
  if ('unknown' in atMost) return { lossUnknown: atMost.unknown };
  const saved = Math.max(revision, data?.revisionAtMost ?? 0);
  return { lostRevisions: 0, lostAtMost: Math.max(0, atMost.value - saved) };
}

/** Returns the stored snapshots from which a restore needs no special options. */
function usableSnapshots({ hosts, clusterId }: ClusterAssessment): SnapshotManifest[] {
  return hosts
    .flatMap(({ snapshots }) => snapshots)
    .filter(
      (snapshot) =>
        snapshot.clusterId === clusterId &&
        ['hashed', 'booted'].includes(snapshot.grade) &&
        !isDisputed(snapshot) &&
        disputeOfSnapshot(hosts, snapshot) === undefined &&
        !isPointSnapshot(snapshot) &&
        !isNamedCorrupt(hosts, snapshot.memberId),
    );
}

/** Whether a copy of the newest member would save nothing more than this snapshot. */
function hasNewestData(snapshot: SnapshotPosition, assessment: ClusterAssessment): boolean {
  const { known, isInLog, auth } = lossOf(assessment, snapshot);
  // With a snapshot from another history, the operator has chosen against the present data.
  return known === undefined || (isInLog !== true && auth === undefined);
}

/**
 * Whether a streamed snapshot has all writes of a member. Without a leader, it lacks the end of the log, and nobody can
 * log in.
 */
function canStreamAll({ etcd, data }: HostEvidence): boolean {
  if (etcd === undefined || data?.auth?.enabled === true || data?.authIndex !== undefined) return false;
  // The next plan would not choose the snapshot of such a member.
  return data === undefined || (!isCorrupt(data) && data.revisionAtMost <= etcd.revision);
}

/** Returns the options without which another plan would be refused. */
function nextPlanOptions(
  { quorum, hosts }: ClusterAssessment,
  { declaredDead }: ClusterEvidence,
): NextOptions {
  const mayServe = 'unknown' in quorum || servingHosts(hosts).length > 0;
  return { '--without': declaredDead, '--discard-current': mayServe };
}

export function restoreFrom(plan: RestorePlan | undefined): Advice[] {
  if (plan === undefined) return [];
  const { decided, measured, hash } = plan;
  const { id, revision, kind, takenAt, takenBy } = decided.snapshot;
  const origin = kind === undefined ? `taken by ${takenBy} at ${takenAt}` : `${kind} by ${takenBy}`;
  const { lostRevisions } = measured;
  return [
    {
      action: 'restore',
      hosts: decided.hosts.map(({ agent }) => agent),
      what: `restore from snapshot ${id} (revision ${revision}, ${origin})`,
      loss: lossText(lossOfPlan(measured)),
      ...(lostRevisions === undefined ? {} : { lostRevisions }),
      command: { name: 'restore run', options: { '--confirm': shownHash(hash) } },
    },
  ];
}
