import type { Generation } from '../../formats/generation.ts';
import type { UndoDecision } from '../../formats/restore-plan.ts';

/** Returns how many revisions an undo discards: all that clients wrote since the restore. */
export function lossOfUndo(undoes: UndoDecision['undoes'], newestRevision: number): number {
  return Math.max(0, newestRevision - firstRevisionOf(undoes));
}

/** Returns the first revision of the cluster that a restore created. */
export function firstRevisionOf({ restoredRevision, revisionBump = 0 }: Generation): number {
  return restoredRevision + revisionBump;
}
