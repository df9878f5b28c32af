import { namedCorruptText, onlyDisputed } from '../../../backup/catalog/ranking/find-latest.ts';
import { rankCandidates, type Lineage } from '../../../backup/catalog/ranking/ranking.ts';
import { compareGrade, isVerified } from '../../../backup/catalog/verify/grade.ts';
import { snapshotRelation, type SnapshotPosition } from '../../../backup/histories/ancestry.ts';
import { chooseHistory } from '../../../backup/histories/choose-history.ts';
import { mapHistories } from '../../../backup/histories/map-histories.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { awaitsDecision, findEnd, historyIdOf } from '../../../formats/cluster/history.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import type { RestorePlan } from '../../../formats/recovery/plan.ts';
import { doubtFromDispute } from '../../../formats/snapshot/member-dispute.ts';
import { isPointSnapshot } from '../../../formats/snapshot/point-snapshot.ts';
import { contradictionOf, disputeOf } from '../../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { commandText } from '../../../formats/status/next-command.ts';
import { endedText, fromEndedText } from '../../../health/advice/problems/history-problems.ts';
import type { ClusterAssessment } from '../../../health/assessment/assess-cluster.ts';
import {
  endedHistoriesOf,
  recordsOfHosts,
  type Assessed,
} from '../../../health/assessment/members/displaced-histories.ts';
import { isNamedCorrupt } from '../../../health/assessment/members/member-logs.ts';
import { planCommandFor } from './plan-command.ts';
import type { PlanInput } from './plan-request.ts';

/** A snapshot and the agents that hold it. */
export interface Candidate {
  readonly manifest: SnapshotManifest;
  readonly holders: readonly string[];
}

/** @throws {AgentError} `SNAPSHOT_UNKNOWN`, `NO_SNAPSHOT`, `GUARD_FOREIGN_SNAPSHOT`. */
export function chooseSnapshot(
  input: PlanInput,
  facts: readonly HostFacts[],
  assessment: Assessed,
): Candidate {
  const { clusterId, generations, displaced } = assessment;
  const lineage = (position: SnapshotPosition): Lineage =>
    snapshotRelation(position, clusterId, generations, displaced);
  const candidates = candidatesOf(facts);
  if (input.snapshot === 'latest')
    return chooseLatest(input, rankCandidates(candidates, lineage), { lineage, facts, assessment });
  const { id } = input.snapshot;
  const chosen = candidates.find(({ manifest }) => manifest.id === id);
  if (chosen === undefined)
    throw new AgentError(
      'SNAPSHOT_UNKNOWN',
      [`no agent has the snapshot ${id}`, ...snapshotsProblems(facts)].join('. '),
    );
  if (lineage(chosen.manifest) === 'foreign' && !input.allowForeign) {
    throw new AgentError(
      'GUARD_FOREIGN_SNAPSHOT',
      `snapshot ${id} belongs to cluster ${chosen.manifest.clusterId ?? 'unknown'}, but the hosts belong to cluster ${clusterId ?? 'unknown'}`,
    );
  }
  return chosen;
}

function chooseLatest(
  input: PlanInput,
  ranked: readonly Candidate[],
  {
    lineage,
    facts,
    assessment,
  }: {
    readonly lineage: (position: SnapshotPosition) => Lineage;
    readonly facts: readonly HostFacts[];
    readonly assessment: Assessed;
  },
): Candidate {
  const offered = ranked.filter(({ manifest }) => {
    const relation = lineage(manifest);
    if (relation === 'discarded') return false;
    return (relation !== 'foreign' || input.allowForeign) && (isVerified(manifest) || input.skipHashCheck);
  });
  const sound = offered.filter(({ manifest }) => doubtOf(facts, manifest) === undefined);
  // Each plan can leave a point in time. It must not change what `latest` means, until a restore has used it.
  const taken = sound.filter(
    ({ manifest }) =>
      !isPointSnapshot(manifest) ||
      assessment.generations.some(({ snapshotId }) => snapshotId === manifest.id),
  );
  const snapshots = (taken.length > 0 ? taken : sound).map(({ manifest }) => manifest);
  const map = mapHistories({ snapshots, pieces: [], lineage, records: recordsOfHosts(assessment) });
  const { best } = chooseHistory(map, { by: 'latest', mayBeForeign: input.allowForeign, isPlain: true });
  const latest = sound.find(({ manifest }) => manifest === best?.snapshot);
  if (latest !== undefined) return latest;
  const [disputed] = offered;
  if (disputed !== undefined) {
    const { manifest } = disputed;
    const problem = onlyDisputed(manifest, 'usable snapshots', doubtOf(facts, manifest));
    const wayOut = `To restore it anyway, run \`${commandText(planCommandFor(input, manifest.id))}\``;
    throw new AgentError('NO_SNAPSHOT', [problem, wayOut, ...snapshotsProblems(facts)].join('. '));
  }
  const found =
    ranked.length === 0
      ? 'no agent has a snapshot'
      : `none of the ${ranked.length} snapshots is verified and belongs to this cluster. To see why one is refused, name it with --snapshot`;
  throw new AgentError('NO_SNAPSHOT', [found, ...snapshotsProblems(facts)].join('. '));
}

/** Returns the verified snapshots of all hosts that no host doubts. */
export function soundCandidates(facts: readonly HostFacts[]): Candidate[] {
  return candidatesOf(facts).filter(
    ({ manifest }) => isVerified(manifest) && doubtOf(facts, manifest) === undefined,
  );
}

/** Names the newest point in time that `latest` has passed over. */
export function newerPointWarnings(
  input: PlanInput,
  facts: readonly HostFacts[],
  { manifest: { clusterId, revision } }: Candidate,
  assessment: ClusterAssessment,
): string[] {
  const isKept = (manifest: SnapshotManifest): boolean =>
    !['ended', 'discarded'].includes(
      snapshotRelation(manifest, assessment.clusterId, assessment.generations, assessment.displaced),
    );
  const [newer] = soundCandidates(facts)
    .map(({ manifest }) => manifest)
    .filter((other) => isPointSnapshot(other) && other.clusterId === clusterId && isKept(other))
    .sort((a, b) => b.revision - a.revision);
  if (input.snapshot !== 'latest' || newer === undefined || newer.revision <= revision) return [];
  return [
    `A point in time has newer data (revision ${newer.revision}). To restore it, run \`${commandText(planCommandFor(input, newer.id))}\``,
  ];
}

/** Says if the snapshot is from an ended history, or lacks one about which nobody has decided. */
export function historyWarnings(
  input: PlanInput,
  { manifest }: Candidate,
  { hosts, clusterId }: ClusterAssessment,
): string[] {
  const ended = endedHistoriesOf(hosts, clusterId);
  const own = findEnd(manifest, ended);
  if (own !== undefined) return [fromEndedText(own)];
  return ended.filter(awaitsDecision).map((each) => {
    const allowForeign = input.allowForeign || each.clusterId !== clusterId;
    const command = planCommandFor({ ...input, allowForeign }, { by: 'now', history: historyIdOf(each) });
    return `The snapshot lacks the data of ${endedText(each)}. To restore that, run \`${commandText(command)}\``;
  });
}

/** Returns why a snapshot can have wrong keys, as a clause. */
export function doubtOf(facts: readonly HostFacts[], manifest: SnapshotManifest): string | undefined {
  const named = namedCorruptText(manifest);
  const ofMember = doubtFromDispute(facts, manifest);
  return disputeOf(manifest) ?? ofMember ?? (isNamedCorrupt(facts, manifest.memberId) ? named : undefined);
}

/** Returns a sentence for each host whose snapshots are unknown. A newer one may be among them. */
export function snapshotsProblems(facts: readonly HostFacts[]): string[] {
  return facts.flatMap(({ agent, snapshotsProblem: problem }) =>
    problem === undefined ? [] : [`${agent}: the snapshots on this host cannot be used: ${problem}.`],
  );
}

/**
 * Groups the snapshots of all hosts by ID and SHA-256. If a copy is damaged, the plan does not use
 * that copy. If the bytes are right but the content is wrong, the plan uses no copy from any host.
 */
function candidatesOf(facts: readonly HostFacts[]): Candidate[] {
  const found = new Map<string, { manifest: SnapshotManifest; holders: string[] }>();
  const rejected = new Set(rejectedSnapshots(facts).map(({ manifest }) => contentKey(manifest)));
  for (const host of facts) {
    for (const manifest of host.snapshots) {
      const isFailed = manifest.grade === 'failed';
      if (!isFailed && rejected.has(contentKey(manifest))) continue;
      const key = `${contentKey(manifest)} ${isFailed ? 'failed' : ''}`;
      const known = found.get(key);
      if (known === undefined) {
        found.set(key, { manifest, holders: [host.agent] });
        continue;
      }
      known.holders.push(host.agent);
      // The bytes are the same, so the best verification on any host holds for all copies.
      // So does a contradiction, which a host can have recorded after another one got its copy.
      const order =
        isContradicted(known.manifest) - isContradicted(manifest) ||
        compareGrade(manifest.grade, known.manifest.grade);
      known.manifest = withBestHistory(order < 0 ? manifest : known.manifest, [known.manifest, manifest]);
    }
  }
  return [...found.values()].sort(
    (a, b) => Number(a.manifest.grade === 'failed') - Number(b.manifest.grade === 'failed'),
  );
}

/** An older agent drops the history, and only the host that took a snapshot renames it at a fork. */
function withBestHistory(best: SnapshotManifest, copies: readonly SnapshotManifest[]): SnapshotManifest {
  const [history] = copies
    .flatMap((each) => each.history ?? [])
    .sort((a, b) => (b.origin ?? '').localeCompare(a.origin ?? ''));
  return history === undefined ? best : { ...best, history };
}

function isContradicted(manifest: SnapshotManifest): number {
  return Number(contradictionOf(manifest) !== undefined);
}

interface RejectedSnapshot {
  readonly agent: string;
  readonly manifest: SnapshotManifest;
  readonly reason: string;
}

/** Returns the snapshots whose bytes are right but whose content failed verification on a host. */
function rejectedSnapshots(facts: readonly HostFacts[]): RejectedSnapshot[] {
  return facts.flatMap(({ agent, snapshots }) =>
    snapshots.flatMap((manifest) => {
      if (manifest.grade !== 'failed') return [];
      const verification = manifest.verifications.find(
        ({ grade, ofContent }) => grade === 'failed' && ofContent === true,
      );
      return verification === undefined
        ? []
        : [{ agent, manifest, reason: verification.by ?? 'the reason was not recorded' }];
    }),
  );
}

/** Returns one warning for each rejected snapshot that is newer than the chosen one, and those about disputes. */
export function rejectedSnapshotWarnings(
  facts: readonly HostFacts[],
  { manifest }: Candidate,
  { clusterId, generations }: Pick<ClusterAssessment, 'clusterId' | 'generations'>,
): string[] {
  const canBeOwn = (each: SnapshotManifest): boolean =>
    ['own', 'unknown'].includes(snapshotRelation(each, clusterId, generations));
  // A restore raises the revision, so revisions give an order only within one history.
  const isNewer = (other: SnapshotManifest): boolean =>
    other.revision > manifest.revision &&
    (canBeOwn(manifest) ? canBeOwn(other) : other.clusterId === manifest.clusterId);
  const rejected = rejectedSnapshots(facts)
    .filter((other) => isNewer(other.manifest))
    .map(
      ({ agent, manifest: { id, revision }, reason }) =>
        `Snapshot ${id} is newer (revision ${revision}) but cannot be used. Its verification failed on ${agent}: ${reason.replaceAll('\n', ' ')}.`,
    );
  return [...rejected, ...disputeWarnings(facts, manifest, isNewer)];
}

/** Warns if the chosen snapshot is in doubt, and names the newest one that was passed over for this reason. */
function disputeWarnings(
  facts: readonly HostFacts[],
  chosen: SnapshotManifest,
  isNewer: (other: SnapshotManifest) => boolean,
): string[] {
  const doubt = doubtOf(facts, chosen);
  const [newer] = rankCandidates(candidatesOf(facts), () => 'own')
    .map(({ manifest }) => manifest)
    .filter((other) => isNewer(other) && isVerified(other) && doubtOf(facts, other) !== undefined)
    .sort((a, b) => b.revision - a.revision);
  return [
    ...(doubt === undefined
      ? []
      : [`Snapshot ${chosen.id} can have wrong keys, and every member will get them: ${doubt}.`]),
    ...(newer === undefined
      ? []
      : [
          `Snapshot ${newer.id} is newer (revision ${newer.revision}), but can have wrong keys: ${doubtOf(facts, newer) ?? ''}. To restore it anyway, plan with \`--snapshot ${newer.id}\`.`,
        ]),
  ];
}

function contentKey({ id, sha256 }: SnapshotManifest): string {
  return `${id} ${sha256}`;
}

/**
 * @throws {AgentError} `SNAPSHOT_HASH_MISMATCH` if a verification failed. `SNAPSHOT_UNVERIFIED` if
 *   there was none, unless the operator skips the hash check and gives a reason.
 */
export function refuseUnverifiedSnapshot(input: PlanInput, manifest: SnapshotManifest): void {
  if (manifest.grade === 'failed') {
    const verification = manifest.verifications.find(({ grade }) => grade === 'failed');
    throw new AgentError(
      'SNAPSHOT_HASH_MISMATCH',
      `the verification of snapshot ${manifest.id} failed: ${verification?.by ?? 'the reason was not recorded'}`,
    );
  }
  if (isVerified(manifest) || (input.skipHashCheck && input.reason !== undefined)) return;
  throw new AgentError(
    'SNAPSHOT_UNVERIFIED',
    `snapshot ${manifest.id} was copied from a data directory and has no checksum to verify`,
  );
}

type Known = Pick<SnapshotManifest, 'sha256' | 'grade'>;

/**
 * Whether a stored file is the plan's snapshot: its SHA-256 matches and its verification did not
 * fail.
 */
export function isPlannedFile(
  manifest: Known | undefined,
  { sha256 }: Pick<RestorePlan['decided']['snapshot'], 'sha256'>,
): boolean {
  return manifest?.sha256 === sha256 && manifest.grade !== 'failed';
}
