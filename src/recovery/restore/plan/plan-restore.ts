import { undatedKind } from '../../../backup/catalog/ranking/dates.ts';
import { originOf } from '../../../formats/cluster/history.ts';
import { canonicalSha256 } from '../../../formats/fields/canonical-json.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import type { PlanDecision, PlanTestRestore, RestorePlan } from '../../../formats/recovery/plan.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { assessCluster, type ClusterAssessment } from '../../../health/assessment/assess-cluster.ts';
import { urlsOfOtherMembers } from '../../../health/assessment/members/other-members.ts';
import { corruptionWarnings, decideAlarms } from './alarms.ts';
import {
  chooseSnapshot,
  historyWarnings,
  newerPointWarnings,
  refuseUnverifiedSnapshot,
  type Candidate,
} from './choose-snapshot.ts';
import {
  neededBytes,
  participantsOf,
  refuseBlockedHosts,
  refuseLowSpace,
  refuseUnknownQuorum,
  refuseWorkingCluster,
} from './guards.ts';
import { planHost } from './hosts.ts';
import { measure } from './measurement.ts';
import type { PlanCircumstances, PlanInput } from './plan-request.ts';
import { refuseNewerSnapshot, refuseUntestedEtcd, versionOfSnapshot } from './plan-versions.ts';
import { decideRevisions } from './revisions.ts';
import { decideTestRestore } from './test-restore.ts';

/**
 * Decides what a restore does, from the operator's request and the state of the hosts. Pure.
 *
 * @throws {AgentError} The code of the guard that refuses the restore.
 */
export function decidePlan(input: PlanInput, seen: PlanCircumstances): RestorePlan {
  const assessment = assessSeen(seen, input.without);
  const { clusterId } = assessment;
  const facts = guardHosts(input, seen, assessment);
  const chosen = chooseSnapshot(input, facts, assessment);
  refuseUnverifiedSnapshot(input, chosen.manifest);
  refuseNewerSnapshot(input, chosen.manifest, facts);
  const testRestore = decideTestRestore(input, facts, chosen);
  const needs = facts.map((host) => ({ host, needed: neededBytes(host, chosen, testRestore) }));
  refuseLowSpace(needs);
  const decided = decide({ input, seen, facts, chosen, clusterId, testRestore });
  const measured = measure({ seen, facts, chosen, needs, assessment, decided });
  const warnings = [
    ...corruptionWarnings(decided),
    ...historyWarnings(input, chosen, assessment),
    ...newerPointWarnings(input, facts, chosen, assessment),
    ...measured.warnings,
  ];
  return { version: 1, hash: canonicalSha256(decided), decided, measured: { ...measured, warnings } };
}

/** Runs the guards that do not depend on the snapshot. @returns The hosts that take part. */
export function guardHosts(
  input: PlanInput,
  seen: Pick<PlanCircumstances, 'agents' | 'facts' | 'silent'>,
  assessment: ClusterAssessment,
): HostFacts[] {
  refuseWorkingCluster(input, assessment);
  const facts = participantsOf(input, seen);
  refuseBlockedHosts(facts);
  refuseUntestedEtcd(input, facts);
  refuseUnknownQuorum(input, assessment.quorum);
  return facts;
}

/** @param without - The agents whose hosts the operator declared dead. */
export function assessSeen(
  { facts, silent, openUrls }: Pick<PlanCircumstances, 'facts' | 'silent' | 'openUrls'>,
  without: readonly string[],
): ClusterAssessment {
  return assessCluster({ hosts: facts, silent, openUrls, declaredDead: without });
}

/** The limit in the plan's schema. etcd itself recommends at most seven members. */
const MOST_MEMBERS = 64;

interface Findings {
  readonly input: PlanInput;
  readonly seen: PlanCircumstances;
  readonly facts: readonly HostFacts[];
  readonly chosen: Candidate;
  readonly clusterId: string | undefined;
  readonly testRestore: PlanTestRestore;
}

function decide({ input, seen, facts, chosen, clusterId, testRestore }: Findings): PlanDecision {
  const { manifest, holders } = chosen;
  return {
    operation: seen.operation,
    coordinator: seen.coordinator,
    clusterToken: seen.clusterToken,
    snapshot: planSnapshot(manifest),
    holders: [...holders],
    skipHashCheck: input.skipHashCheck,
    ...(input.reason === undefined ? {} : { reason: input.reason }),
    discardCurrent: input.discardCurrent,
    allowForeign: input.allowForeign,
    without: input.without.map((agent) => ({ agent, urls: urlsOfOtherMembers(facts) })),
    ...(input.allowNewerSnapshot === true ? { allowNewerSnapshot: true } : {}),
    ...(input.allowUntestedEtcd === true ? { allowUntestedEtcd: true } : {}),
    alarms: decideAlarms(manifest.alarms, input.disarmAlarms),
    revisions: decideRevisions(input, facts, manifest.revision),
    testRestore,
    ...(clusterId === undefined ? {} : { supersedes: supersededBy(facts, clusterId) }),
    hosts: facts.map(planHost),
  };
}

/**
 * Returns the cluster that the operation replaces, with every member that any host knows, dead ones
 * included.
 */
export function supersededBy(
  facts: readonly HostFacts[],
  clusterId: string,
): NonNullable<PlanDecision['supersedes']> {
  const ids = facts
    .filter((host) => host.clusterId === clusterId)
    .flatMap((host) => [host, ...(host.etcd?.members ?? []), ...host.knownMembers])
    .flatMap((known) => ('memberId' in known ? known.memberId : 'id' in known ? known.id : undefined) ?? []);
  const memberIds = [...new Set(ids)].sort().slice(0, MOST_MEMBERS);
  return memberIds.length === 0 ? { clusterId } : { clusterId, memberIds };
}

function planSnapshot(manifest: SnapshotManifest): PlanDecision['snapshot'] {
  const etcdVersion = versionOfSnapshot(manifest);
  const kind = undatedKind(manifest);
  const origin = originOf(manifest);
  return {
    id: manifest.id,
    sha256: manifest.sha256,
    sizeBytes: manifest.sizeBytes,
    revision: manifest.revision,
    hasTrailer: manifest.hasTrailer,
    grade: manifest.grade,
    ...(kind === undefined ? {} : { kind }),
    takenAt: manifest.takenAt,
    takenBy: manifest.agent,
    ...(manifest.clusterId === undefined ? {} : { clusterId: manifest.clusterId }),
    ...(manifest.keyCount === undefined ? {} : { keyCount: manifest.keyCount }),
    ...(etcdVersion === undefined ? {} : { etcdVersion }),
    ...(manifest.authEnabled === undefined ? {} : { authEnabled: manifest.authEnabled }),
    ...(manifest.logEnd === undefined ? {} : { logEnd: manifest.logEnd }),
    ...(origin === undefined ? {} : { history: { origin } }),
  };
}
