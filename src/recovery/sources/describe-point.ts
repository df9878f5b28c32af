import { isBaseFrom } from '../../backup/catalog/ranking/base-index.ts';
import { undatedKind } from '../../backup/catalog/ranking/dates.ts';
import type { TimeReading } from '../../backup/points/read-marks.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import { formatCount, formatCounted } from '../../base/text/units.ts';
import type { WantedPoint, ReachedPoint } from '../../formats/log/point.ts';
import { FROM_DATABASE, isPointSnapshot, pointRecordOf } from '../../formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest, ReplayCheck } from '../../formats/snapshot/snapshot-manifest.ts';
import { SAVE_COMMAND } from '../../health/advice/commands/commands.ts';
import { differenceIn } from '../../host/temporary-etcd/checkpoints.ts';
import type { PointSurvey } from './point-survey.ts';
import { sourceIn } from './with-other-sources.ts';

/** Returns the facts of a point, with the warnings about its check and its time. */
export function describePoint(
  manifest: SnapshotManifest,
  wanted: WantedPoint,
  reading?: TimeReading,
): ReachedPoint {
  const { id, revision, takenAt } = manifest;
  const ofData = undatedKind(manifest) === undefined ? takenAt : undefined;
  const at = wanted.by === 'time' ? new Date(wanted.atMs).toISOString() : ofData;
  const madeFrom = pointRecordOf(manifest)?.madeFrom ?? `snapshot ${id} alone`;
  const check = checkOf(manifest, reading);
  const unplaced = reading?.unplaced;
  const warnings = [
    ...(check.isFullyRecorded ? [] : [NOT_IN_FULL]),
    ...(unplaced === undefined ? [] : [unplacedText(unplaced, revision)]),
  ];
  const point = { by: wanted.by, at, revision, madeFrom, check, unplaced, warnings };
  if (!madeFrom.startsWith(FROM_DATABASE)) return point;
  return { ...point, member: manifest.agent, check: { ...check, summary: DATABASE_CHECK } };
}

const DATABASE_CHECK =
  'the database is verified, and has the history and the revision that the agents recorded; its values are compared with a replay of the log after the restore';

const NOT_IN_FULL =
  'This point was not checked in full. A snapshot or the log lacks the facts for that, as those of release 0.2.0 do.';

function checkOf(
  manifest: SnapshotManifest,
  reading: TimeReading | undefined,
): NonNullable<ReachedPoint['check']> {
  const { replayCheck } = manifest;
  // A cut has no index. A replayed point without a check is from an agent that made none.
  const isReplayed = isPointSnapshot(manifest) && manifest.consistentIndex !== undefined;
  const check = replayCheck ?? { checkpoints: 0, uncheckedEntries: 0, isFullyRecorded: !isReplayed };
  const ofData = isReplayed ? replayText(check) : 'a verified snapshot, without a replay';
  if (reading === undefined) return { ...check, summary: ofData };
  const { clock, isFullyRecorded } = reading;
  return {
    ...check,
    clock,
    isFullyRecorded: check.isFullyRecorded && isFullyRecorded,
    summary: `${ofData}; time by the clock of ${clock}`,
  };
}

function replayText({ checkpoints, uncheckedEntries }: ReplayCheck): string {
  const equal =
    checkpoints === 0
      ? 'the log had no revision to compare with the replay'
      : `the replay had the same revision as etcd in ${formatCounted(checkpoints, 'comparison')}`;
  const last = uncheckedEntries === 1 ? 'entry' : `${formatCount(uncheckedEntries)} entries`;
  return uncheckedEntries === 0 ? equal : `${equal}; nothing can check the last ${last}`;
}

function unplacedText({ writes, revision }: NonNullable<ReachedPoint['unplaced']>, reached: number): string {
  const [what, them] = writes === 1 ? ['1 write is', 'it'] : [`${formatCount(writes)} writes are`, 'them'];
  const way = revision !== undefined && revision > reached ? `\`--revision ${revision}\`` : 'a later time';
  return `${what} too near this time to be placed before or after it. The point lacks ${them}. To include ${them}, use ${way}.`;
}

/** Returns the refusal for a replay that differs from the member. It names both ends of the gap. */
export function gapOfDifference(cause: AgentError, { snapshots }: PointSurvey): AgentError {
  const difference = differenceIn(cause);
  if (difference === undefined) return cause;
  const chain = { clusterId: '', ...sourceIn(cause) };
  const own = snapshots.filter((each) => isBaseFrom(each, chain, 0)).sort((a, b) => a.revision - b.revision);
  const next = own.find((each) => isBaseFrom(each, chain, difference.index));
  const end =
    next === undefined
      ? `No snapshot follows it yet. If etcd runs, \`${SAVE_COMMAND}\` takes one`
      : `It ends with snapshot ${next.id} (revision ${next.revision})`;
  const message = `the replay differs from what etcd did: ${cause.message}. So the log has a gap after revision ${difference.equalRevision}. ${end}`;
  return new AgentError('LOG_GAP', message, { cause, details: cause.details });
}
