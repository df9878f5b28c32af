import { committedRevisionOf } from '../../formats/snapshot/committed-revision.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { undatedKind } from '../catalog/ranking/dates.ts';
import type { Piece } from '../pieces/log-source.ts';
import { revisionAround, SECOND_MS, timeOfMark, type Mark } from './log-marks.ts';

export interface Times {
  readonly sinceMs: number;
  readonly untilMs?: number | undefined;
}

export interface DatedSources {
  readonly pieces: readonly Piece[];
  readonly snapshots: readonly SnapshotManifest[];
}

/** Returns revisions between which all writes of a time are. Without marks, these can be many more. */
export async function chooseRevisions(
  { pieces, snapshots }: DatedSources,
  { sinceMs, untilMs = Infinity }: Times,
  signal: AbortSignal,
): Promise<{ readonly afterRevision: number; readonly lastRevision: number }> {
  const dated = snapshots.filter((each) => undatedKind(each) === undefined);
  const older = dated.filter((each) => takenMsOf(each) + (each.durationMs ?? 0) < sinceMs);
  const newer = dated.filter((each) => takenMsOf(each) >= untilMs + SECOND_MS);
  const isSince = ({ atMs }: Mark): boolean => atMs >= sinceMs;
  const isAfterUntil = (mark: Mark): boolean => (timeOfMark(mark) ?? mark.afterMs ?? 0) > untilMs;
  const since = await revisionAround(pieces, { timeMs: sinceMs, isLater: isSince }, signal);
  const until = await revisionAround(pieces, { timeMs: untilMs, isLater: isAfterUntil }, signal);
  const lastRevision = Math.min(
    until.goesOn ? (until.before ?? 0) : Infinity,
    ...newer.map(committedRevisionOf),
  );
  // An empty database has revision 1.
  return { afterRevision: Math.max(1, since.before ?? 0, ...older.map(committedRevisionOf)), lastRevision };
}

function takenMsOf({ takenAt }: SnapshotManifest): number {
  return Date.parse(takenAt);
}
