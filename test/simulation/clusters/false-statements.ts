import type { SnapshotPosition } from '../../../src/backup/histories/ancestry.ts';
import type { Proposal, RestorePlan } from '../../../src/formats/recovery/plan.ts';
import type { ClusterAssessment } from '../../../src/health/assessment/assess-cluster.ts';
import type { Loss } from '../../../src/health/assessment/loss/assess-loss.ts';
import type { ClusterEvidence } from '../../../src/health/assessment/members/evidence.ts';
import { evidenceOf, logEndOf } from './collect-evidence.ts';
import {
  hasQuorum,
  isInQuorum,
  membersAt,
  trueRevision,
  type TrueCluster,
  type TrueSnapshot,
} from './random-cluster.ts';
import { majorityOf } from './random-history.ts';

/** The functions under test. A planted mistake replaces them. */
export interface Assessor {
  assessCluster(evidence: ClusterEvidence): ClusterAssessment;
  lossOf(assessment: ClusterAssessment, snapshot: SnapshotPosition): Loss;
  recommendActions(
    evidence: ClusterEvidence,
    assessment: ClusterAssessment,
    plan: RestorePlan | undefined,
  ): Proposal[];
}

/** Compares everything that the assessment states with the truth. Returns one sentence for each false statement. */
export function falseStatements(cluster: TrueCluster, assessor: Assessor): string[] {
  const evidence = evidenceOf(cluster);
  if (evidence.hosts.length === 0) return [];
  const assessment = assessor.assessCluster(evidence);
  const isKnown = canKnowAll(cluster, evidence);
  return [
    ...falseQuorum(cluster, assessment, isKnown),
    ...cluster.snapshots.flatMap((snapshot) =>
      falseLoss({ cluster, assessment, assessor, isKnown }, snapshot),
    ),
    ...badAdvice(cluster, evidence, assessment, assessor),
  ];
}

function falseQuorum(cluster: TrueCluster, { quorum }: ClusterAssessment, isKnown: boolean): string[] {
  if ('unknown' in quorum) return isKnown ? [`quorum is unknown: ${quorum.unknown}`] : [];
  const truth = hasQuorum(cluster);
  return quorum.value === truth ? [] : [`quorum is ${String(truth)}, not ${String(quorum.value)}`];
}

interface Judging {
  readonly cluster: TrueCluster;
  readonly assessment: ClusterAssessment;
  readonly assessor: Assessor;
  readonly isKnown: boolean;
}

function falseLoss(judging: Judging, snapshot: TrueSnapshot): string[] {
  const { cluster, assessment, assessor } = judging;
  const { atMost, known = 0 } = assessor.lossOf(assessment, positionOf(snapshot, cluster));
  const truth = trueLoss(cluster, snapshot);
  if (truth === undefined)
    return 'unknown' in atMost
      ? []
      : [`a loss of ${atMost.value} for a snapshot that is not from this history`];
  if (known > truth && !hasOtherWrites(cluster) && !isAlone(cluster))
    return [`the loss is ${truth}, not at least ${known}`];
  if ('unknown' in atMost) return canKnowLoss(judging) ? [`the loss is unknown: ${atMost.unknown}`] : [];
  return falseRange(judging, snapshot, { known, most: atMost.value, truth });
}

function falseRange(
  { cluster, isKnown }: Judging,
  snapshot: TrueSnapshot,
  { known, most, truth }: Record<'known' | 'most' | 'truth', number>,
): string[] {
  if (most < truth) return [`the loss is ${truth}, not at most ${most}`];
  if (isKnown && snapshot.log === undefined && isAllReadable(cluster) && most !== truth)
    return [`all logs show a loss of ${truth}, not of up to ${most}`];
  return hasOnlyCommitted(cluster, snapshot) && known !== truth ? [`the loss is ${truth}, not ${known}`] : [];
}

/** Whether the snapshot and the newest log on any disk end with a committed entry. */
function hasOnlyCommitted({ hosts, generations }: TrueCluster, { log: copied }: TrueSnapshot): boolean {
  if (copied !== undefined && copied.uncommitted > 0) return false;
  const logs = hosts.flatMap(({ disk }) => (disk?.generation === generations.length - 1 ? [disk.log] : []));
  const lastTerm = Math.max(...logs.map(({ term }) => term));
  return !logs.some(({ term, uncommitted }) => term === lastTerm && uncommitted > 0);
}

function canKnowLoss({ cluster, isKnown }: Judging): boolean {
  return isKnown && isMajorityReadable(cluster) && !hasQuorum(cluster) && !hasOtherWrites(cluster);
}

/** A single member commits whatever its log has. */
function isAlone({ generations }: TrueCluster): boolean {
  const current = generations.at(-1);
  return current !== undefined && membersAt(current, current.history.committed).length === 1;
}

/** Whether the restore left out so many members that the old cluster can have gone on. */
function hasOtherWrites({ hosts, generations: [first, second] }: TrueCluster): boolean {
  if (first === undefined || second === undefined) return false;
  const fewest = membersAt(first, first.history.committed).length;
  const old = hosts.filter(({ disk, hasStartedEmpty }) => disk?.generation === 0 || hasStartedEmpty);
  return Math.max(old.length, first.members.length - second.members.length) >= majorityOf(fewest);
}

/** Whether an odd number of members, which never changed, have their disks. */
function isAllReadable({ hosts, generations }: TrueCluster): boolean {
  const { members = [], history } = generations.at(-1) ?? {};
  const hasLog = (number: number): boolean =>
    hosts.some(
      ({ disk }) =>
        disk?.member === number && disk.generation === generations.length - 1 && disk.log.term > 0,
    );
  const hasCopies = hosts.some(({ disk, number }) => disk !== undefined && disk.member !== number);
  const ghosts = hosts.filter(({ disk }) => (disk?.log.uncommitted ?? 0) > 0).length;
  const isPlain = members.length % 2 === 1 && history?.removals.length === 0 && !hasCopies;
  return isPlain && ghosts < majorityOf(members.length) && members.every(hasLog);
}

/** The number of writes that a restore from the snapshot loses. `undefined` if the snapshot has other writes. */
function trueLoss(cluster: TrueCluster, snapshot: TrueSnapshot): number | undefined {
  const isCurrent = snapshot.generation === cluster.generations.length - 1;
  const first = cluster.generations.at(-1)?.firstRevision ?? 0;
  return isCurrent || snapshot.revision <= first ? trueRevision(cluster) - committedIn(snapshot) : undefined;
}

function committedIn({ revision, log }: TrueSnapshot): number {
  return revision - (log?.uncommitted ?? 0);
}

function positionOf(snapshot: TrueSnapshot, { generations }: TrueCluster): SnapshotPosition {
  const { generation, revision } = snapshot;
  return { clusterId: generations[generation]?.clusterId ?? '', revision, ...logEndOf(snapshot) };
}

/** Whether all agents answer and can ask their etcd. */
function canKnowAll({ hosts }: TrueCluster, { silent }: ClusterEvidence): boolean {
  return silent.length === 0 && hosts.every(({ fault }) => fault === 'none');
}

/** Whether the disks of a majority of the members are there, each on its own host. */
function isMajorityReadable({ hosts, generations }: TrueCluster): boolean {
  const current = generations.at(-1);
  if (current === undefined || hosts.some(({ disk, number }) => disk !== undefined && disk.member !== number))
    return false;
  const { committed } = current.history;
  const readable = hosts
    .filter(({ disk }) => disk?.generation === generations.length - 1 && disk.log.term > 0)
    .map(({ number }) => number);
  // No member knows yet that its newest entry was committed, which can be a change of the members.
  return [committed - 1, committed].every((index) => {
    const members = membersAt(current, index);
    return members.filter((number) => readable.includes(number)).length >= majorityOf(members.length);
  });
}

function badAdvice(
  cluster: TrueCluster,
  evidence: ClusterEvidence,
  assessment: ClusterAssessment,
  assessor: Assessor,
): string[] {
  const snapshot = bestSnapshot(cluster, evidence);
  const position = snapshot && positionOf(snapshot, cluster);
  const plan = position && planFrom(position, assessor.lossOf(assessment, position));
  const actions = assessor.recommendActions(evidence, assessment, plan);
  const wrong = actions.flatMap(({ action, hosts }) => {
    if (action === 'rejoin' && !isSpare(hosts, cluster)) return [`${hosts.join()} must keep its data`];
    return action === 'nothing' && !hasQuorum(cluster)
      ? ['the cluster has no quorum, but needs nothing']
      : [];
  });
  return snapshot === undefined ? wrong : [...wrong, ...badRestore(cluster, evidence, actions, snapshot)];
}

/** Checks the recommended restore from this snapshot. */
function badRestore(
  cluster: TrueCluster,
  evidence: ClusterEvidence,
  actions: readonly Proposal[],
  snapshot: TrueSnapshot,
): string[] {
  const position = actions.findIndex(({ command }) => command?.includes('--confirm') === true);
  const lost = trueLoss(cluster, snapshot) ?? 0;
  if (position < 0 || lost === 0) return [];
  if (actions[position]?.loss === 'no revisions') return [`a restore loses ${lost} revisions, not nothing`];
  const isSavedFirst = actions.slice(0, position).some(({ action }) => ['restore', 'start'].includes(action));
  return isSavedFirst || !hasNewerData(cluster, evidence, lost) ? [] : ['the newest data is discarded'];
}

/** Whether the cluster has quorum without these hosts. */
function isSpare(agents: readonly string[], { hosts, generations }: TrueCluster): boolean {
  const serving = hosts.filter((host) => isInQuorum(host, hosts, generations));
  return serving.length > 0 && !serving.some(({ number }) => agents.includes(`h${number}`));
}

/** Whether an answering host has committed writes of the current cluster that the snapshot lacks. */
function hasNewerData({ hosts, generations }: TrueCluster, evidence: ClusterEvidence, lost: number): boolean {
  const committed = generations.at(-1)?.history.committed ?? 0;
  return hosts.some(
    ({ number, disk, fault }) =>
      evidence.hosts.some(({ agent }) => agent === `h${number}`) &&
      fault === 'none' &&
      disk?.generation === generations.length - 1 &&
      disk.log.index > committed - lost + generations.length,
  );
}

function bestSnapshot(cluster: TrueCluster, evidence: ClusterEvidence): TrueSnapshot | undefined {
  return cluster.snapshots
    .filter((snapshot) => trueLoss(cluster, snapshot) !== undefined)
    .filter(({ host }) => evidence.hosts.some(({ agent }) => agent === `h${host}`))
    .sort((a, b) => committedIn(b) - committedIn(a))[0];
}

function planFrom(snapshot: SnapshotPosition, { known, atMost }: Loss): RestorePlan {
  const measured = {
    warnings: [],
    ...(known === undefined ? {} : { lostRevisions: known }),
    ...('unknown' in atMost ? { lossUnknown: atMost.unknown } : { lostAtMost: atMost.value }),
  };
  return { hash: 'x', decided: { snapshot, hosts: [] }, measured } as unknown as RestorePlan;
}
