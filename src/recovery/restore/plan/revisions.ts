import { AgentError } from '../../../base/errors/agent-error.ts';
import { majorityOf } from '../../../base/majority.ts';
import { formatCount } from '../../../base/text/units.ts';
import { REVISION_STEP } from '../../../formats/cluster/revision-step.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import type { PlanDecision, PlanRevisions } from '../../../formats/recovery/plan.ts';
import { firstRevisionOf } from '../../../health/assessment/loss/loss-of-undo.ts';
import type { PlanInput } from './plan-request.ts';

/** The facts of a host that this decision needs. */
export type SeenRevisions = Pick<
  HostFacts,
  'etcd' | 'data' | 'snapshots' | 'generations' | 'startedRevision'
>;
type Recording = SeenRevisions & Pick<HostFacts, 'agent' | 'clusterId' | 'knownMembers'>;

/**
 * Decides whether the restore raises the revision above that of the snapshot, and by how much.
 *
 * Without it, the new cluster reuses revisions that clients of the old cluster have already seen.
 * If the revision is raised past them and marked compacted, a client's watch ends with "compacted"
 * and the client starts again.
 *
 * @throws {AgentError} `USAGE` if the new revision is too large.
 */
export function decideRevisions(
  { bumpRevision, offsiteRevision = 0 }: Pick<PlanInput, 'bumpRevision' | 'offsiteRevision'>,
  facts: readonly SeenRevisions[],
  snapshotRevision: number,
): PlanRevisions {
  if (bumpRevision === false) return { action: 'keep' };
  const by =
    bumpRevision ??
    REVISION_STEP + Math.max(highestRevision(facts), offsiteRevision, snapshotRevision) - snapshotRevision;
  const to = snapshotRevision + by;
  if (Number.isSafeInteger(to)) return { action: 'bump', by, to };
  throw new AgentError(
    'USAGE',
    `revision ${snapshotRevision} cannot be raised by ${by}, because the result is too large. Use --no-bump-revision`,
  );
}

/**
 * Returns the highest revision of all members, snapshots and earlier restores, of any cluster. Clients may have seen it.
 */
export function highestRevision(facts: readonly SeenRevisions[]): number {
  return Math.max(
    0,
    ...facts.flatMap(({ etcd, data, snapshots, generations, startedRevision = 0 }) => [
      ...[etcd?.revision ?? 0, data?.revisionAtMost ?? 0, startedRevision],
      ...snapshots.map(({ revision }) => revision),
      ...generations.map(firstRevisionOf),
    ]),
  );
}

/** Returns a warning if clients can confuse old and new revisions after the restore. */
export function revisionWarnings(decided: PlanDecision, facts: readonly Recording[]): string[] {
  const { revisions, snapshot } = decided;
  const highest = highestRevision(facts);
  if (revisions?.action === 'bump') {
    if (revisions.to > highest) return missingRecords(facts, decided);
    return [
      `The restore raises the revision by ${formatCount(revisions.by)} to ${formatCount(revisions.to)}, but the old cluster had already reached ${formatCount(highest)}. Clients with watches and caches may use outdated values. Restart them after the restore.`,
    ];
  }
  return [
    `Revisions go back to ${formatCount(snapshot.revision)}. Restart clients with watches and caches after the restore.`,
  ];
}

/** A restore needs no majority of the old hosts, so a majority of them must know that there was none. */
function missingRecords(facts: readonly Recording[], { snapshot }: PlanDecision): string[] {
  const unaware = facts.filter((host) => !knowsRestores(host, snapshot)).map(({ agent }) => agent);
  if (facts.length - unaware.length >= majorityOf(facts.length)) return [];
  return [
    `There is no record of earlier restores on ${unaware.join(', ')}. If the cluster was restored there after this snapshot, clients have already seen the new revisions. Then restart clients with watches and caches after the restore, or use a larger --bump-revision.`,
  ];
}

/** Whether a host would know of an earlier restore. It does not if it lost both its state directory and its data. */
function knowsRestores(
  { clusterId, data, generations, knownMembers }: Recording,
  snapshot: PlanDecision['snapshot'],
): boolean {
  // Generations also come from peers, but the cluster only from the member of this host.
  if (clusterId === undefined || (data === undefined && knownMembers.length === 0)) return false;
  if (generations.length > 0) return true;
  // The data of a wiped member can have the old cluster ID.
  if (data !== undefined && data.revisionAtMost <= 1 && snapshot.revision > 1) return false;
  return clusterId === (snapshot.clusterId ?? clusterId);
}
