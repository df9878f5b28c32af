import { ancestorsOf, type SnapshotPosition } from '../../backup/histories/ancestry.ts';
import type { Generation } from '../../formats/cluster/generation.ts';

/**
 * Returns how many revisions of a cluster after the snapshot contain no writes, because restores skipped them. A restore
 * whose cluster a later one passed over does not count: the later step includes its step.
 */
export function revisionsRaisedSince(
  { revision }: Pick<SnapshotPosition, 'revision'>,
  clusterId: string | undefined,
  generations: readonly Generation[],
): number {
  if (clusterId === undefined) return 0;
  const line = ancestorsOf(clusterId, generations);
  let raised = 0;
  for (const { clusterId: made, restoredRevision, revisionBump = 0 } of generations) {
    if (!line.has(made)) continue;
    raised += Math.max(0, restoredRevision + revisionBump - Math.max(restoredRevision, revision));
  }
  return raised;
}
