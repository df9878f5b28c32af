import { AgentError } from '../../../base/agent-error.ts';
import { formatCount } from '../../../base/units.ts';
import type { HostFacts } from '../../../formats/host-facts.ts';
import type { PlanDecision, PlanRevisions } from '../../../formats/restore-plan.ts';
import type { PlanInput } from './plan-request.ts';

/** The facts of a host that this decision needs. */
type Seen = Pick<HostFacts, 'etcd' | 'snapshots'>;

/** One week with 1,500 writes per second. etcd's documentation recommends the same number. */
const STEP = 1_000_000_000;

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
  { bumpRevision }: Pick<PlanInput, 'bumpRevision'>,
  facts: readonly Seen[],
  snapshotRevision: number,
): PlanRevisions {
  if (bumpRevision === false) return { action: 'keep' };
  const by = bumpRevision ?? safeBump(highestRevision(facts) - snapshotRevision);
  const to = snapshotRevision + by;
  if (Number.isSafeInteger(to)) return { action: 'bump', by, to };
  throw new AgentError(
    'USAGE',
    `revision ${snapshotRevision} cannot be raised by ${by}, because the result is too large. Use --no-bump-revision`,
  );
}

/**
 * Returns a multiple of `STEP` that passes the highest known revision by at least half a step. The
 * margin is needed because an unreadable member may have had a higher revision.
 */
function safeBump(knownLoss: number): number {
  return STEP * (1 + Math.floor((2 * Math.max(0, knownLoss)) / STEP));
}

/**
 * Returns the highest revision of all members and snapshots, of any cluster. Clients may have seen
 * it.
 */
function highestRevision(facts: readonly Seen[]): number {
  let highest = 0;
  for (const { etcd, snapshots } of facts) {
    highest = Math.max(highest, etcd?.revision ?? 0, ...snapshots.map(({ revision }) => revision));
  }
  return highest;
}

/** Returns a warning if clients can confuse old and new revisions after the restore. */
export function revisionWarnings({ revisions, snapshot }: PlanDecision, facts: readonly Seen[]): string[] {
  const highest = highestRevision(facts);
  if (revisions?.action === 'bump') {
    if (revisions.to > highest) return [];
    return [
      `The restore raises the revision by ${formatCount(revisions.by)} to ${formatCount(revisions.to)}, but the old cluster had already reached ${formatCount(highest)}. Clients with watches and caches may use outdated values. Restart them after the restore.`,
    ];
  }
  return [
    `Revisions go back to ${formatCount(snapshot.revision)}. Restart clients with watches and caches after the restore.`,
  ];
}
