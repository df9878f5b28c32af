import type { Generation } from '../../formats/generation.ts';
import type { SnapshotPosition } from './ancestry.ts';

/**
 * Returns by how much all restores since the snapshot raised the revision. These revisions contain
 * no writes. If the snapshot has no cluster ID, its revision decides which restores are newer.
 */
export function revisionsRaisedSince(
  { clusterId: ancestor, revision }: SnapshotPosition,
  clusterId: string | undefined,
  generations: readonly Generation[],
): number {
  let raised = 0;
  const seen = new Set<string>();
  for (let current = clusterId; current !== undefined && current !== ancestor && !seen.has(current);) {
    seen.add(current);
    const made = generations.find((each) => each.clusterId === current);
    if (made === undefined) break;
    const { restoredRevision, revisionBump = 0, parentClusterId } = made;
    if (ancestor === undefined && revision >= restoredRevision + revisionBump) break;
    raised += revisionBump;
    current = parentClusterId;
  }
  return raised;
}
