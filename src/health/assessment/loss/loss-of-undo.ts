import type { Generation } from '../../../formats/cluster/generation.ts';
import type { UndoDecision } from '../../../formats/recovery/plan.ts';
import type { MeasuredLoss } from './loss-text.ts';
import type { NewestData } from './newest-data.ts';

/** Returns how many revisions an undo discards: all that clients wrote since the restore. */
export function lossOfUndo(undoes: UndoDecision['undoes'], { atLeast, atMost }: NewestData): MeasuredLoss {
  const since = (revision: number): number => Math.max(0, revision - firstRevisionOf(undoes));
  return {
    lostRevisions: since(atLeast),
    ...('unknown' in atMost ? { lossUnknown: atMost.unknown } : { lostAtMost: since(atMost.value) }),
  };
}

/** Returns the first revision of the cluster that a restore created. */
export function firstRevisionOf({ restoredRevision, revisionBump = 0 }: Generation): number {
  return restoredRevision + revisionBump;
}
