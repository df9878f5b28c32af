import { canBeLatest } from '../../backup/catalog/grade.ts';
import { newestOfHistories, severalHistoriesText } from '../../backup/offsite/choose-copy.ts';
import { claimOfPiece } from '../../backup/pieces/coverage.ts';
import { chooseRevision } from '../../backup/points/choose-point.ts';
import { chainsOf, highestRevisionOf } from '../../backup/points/log-chains.ts';
import { AgentError } from '../../base/agent-error.ts';
import {
  claimOfSnapshot,
  historyIdOf,
  isOfEnded,
  namesOtherHistory,
  replacedHistoriesIn,
  type EndedHistory,
  type HistoryClaim,
} from '../../formats/history.ts';
import type { ChainId } from '../../formats/log-piece.ts';
import { commandText, type NextCommand } from '../../formats/next-command.ts';
import type { WantedPoint } from '../../formats/point.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { mergeEnded } from '../../health/history/ended-histories.ts';
import { newestSnapshot, revisionAfter } from './choose-source.ts';
import type { PointSurvey } from './point-survey.ts';

// Chooses the history in which to look for a revision or the newest point. Pure.

export interface HistoryWish {
  readonly wanted: WantedPoint;
  /** The operator named no point. Such a restore is never refused for a choice of histories. */
  readonly isDefault?: boolean | undefined;
  /** Returns the operator's command with another point. */
  readonly commandFor: (point: WantedPoint, needsKey: boolean) => NextCommand;
}

/**
 * Returns the survey without the files of other histories. A time needs no choice: its marks tell.
 *
 * @throws {AgentError} `POINT_UNAVAILABLE` for an unknown history, or if the operator must choose.
 */
export function withinHistory(
  survey: PointSurvey,
  { wanted, isDefault = false, commandFor }: HistoryWish,
): PointSurvey {
  if (wanted.by === 'time' || (wanted.by === 'revision' && wanted.snapshot !== undefined)) return survey;
  if (wanted.history !== undefined) return onlyHistory(survey, wanted.history);
  const kept = withoutGivenUp(survey);
  const [stored, ...others] = isDefault ? [] : findUnrecorded(kept);
  if (stored === undefined) return kept;
  if (others.length === 0)
    return keeping(
      kept,
      (claim) => claim.clusterId !== stored.clusterId || !namesOtherHistory({ history: claim }, stored),
    );
  const command = (each: SnapshotManifest): NextCommand =>
    commandFor({ ...wanted, history: historyIdIn(survey, each) }, true);
  throw new AgentError('POINT_UNAVAILABLE', severalHistoriesText([stored, ...others], command));
}

/** Returns a sentence for each history that was left out, and that also has the wanted point. */
export function otherHistoryNotes(
  all: PointSurvey,
  kept: PointSurvey,
  { wanted, commandFor }: HistoryWish,
): string[] {
  if (wanted.by === 'time' || wanted.history !== undefined) return [];
  const left = all.snapshots.filter((each) => !kept.snapshots.includes(each) && canBeLatest(each));
  const accepted = new Set([
    ...endedIn(all)
      .filter(({ isAccepted }) => isAccepted)
      .map(historyIdOf),
    ...replacedHistoriesIn(all.snapshots),
  ]);
  return [...new Set(left.map((each) => historyIdIn(all, each)))].flatMap((history) => {
    const own = onlyHistory(all, history);
    const needsKey = own.snapshots.every(({ id }) => !all.hosts.knownIds.has(id));
    const way = `To use it, run \`${commandText(commandFor({ ...wanted, history }, needsKey))}\``;
    if (wanted.by === 'revision')
      return hasRevision(own, wanted.revision)
        ? [`Another history, ${history}, has a revision ${wanted.revision}. ${way}`]
        : [];
    const hasWrites = own.snapshots.some((each) => revisionAfter(own, each) > 1);
    return hasWrites && !accepted.has(history) ? [`Another history, ${history}, has other data. ${way}`] : [];
  });
}

/** Returns the ID of the history of a snapshot. */
export function historyIdIn(survey: PointSurvey, manifest: SnapshotManifest): string {
  const claim = claimOfSnapshot(manifest);
  return historyIdOf(endedIn(survey).find((each) => isOfEnded(claim, each)) ?? claim);
}

export function endedIn({ hosts }: PointSurvey): EndedHistory[] {
  return mergeEnded(...hosts.assessment.hosts.map(({ histories }) => histories?.ended ?? []));
}

function presentIn({ hosts }: PointSurvey): ChainId[] {
  return hosts.assessment.hosts.flatMap(({ histories }) => histories?.present ?? []);
}

function hasRevision(survey: PointSurvey, revision: number): boolean {
  try {
    const choice = chooseRevision(survey, revision, false);
    return 'route' in choice || choice.snapshot.revision === revision;
  } catch {
    return false;
  }
}

function withoutGivenUp(survey: PointSurvey): PointSurvey {
  const { displaced } = survey.hosts.assessment;
  const replaced = replacedHistoriesIn(survey.snapshots);
  // An operator can go back to a history: with the old disks, or with a restore.
  const restored = survey.generations.map(({ source, sourceOrigin }) => ({
    clusterId: source,
    origin: sourceOrigin,
  }));
  for (const each of [...presentIn(survey), ...restored]) replaced.delete(historyIdOf(each));
  return keeping(
    survey,
    (claim) => !displaced.some((each) => isOfEnded(claim, each)) && !replaced.has(historyIdOf(claim)),
  );
}

/** Returns the end of each history in the store that no host has seen, as on new hosts. */
function findUnrecorded(survey: PointSurvey): SnapshotManifest[] {
  const clusterId = newestSnapshot(survey, true)?.clusterId;
  if (survey.generations.some(({ source, parentClusterId }) => [source, parentClusterId].includes(clusterId)))
    return [];
  if (endedIn(survey).some((each) => each.nextClusterId === clusterId && each.revision > 1)) return [];
  const present = new Set(presentIn(survey).map(historyIdOf));
  const stored = new Set(survey.store.copies.map(({ id }) => id));
  const ends = survey.snapshots
    .filter((each) => stored.has(each.id) && !present.has(historyIdOf(claimOfSnapshot(each))))
    .map((each) => {
      const chain = survey.chains.find(({ pieces }) =>
        pieces.some(({ origin }) => origin === each.history?.origin),
      );
      return {
        ...each,
        revision: Math.max(each.revision, chain === undefined ? 0 : highestRevisionOf(chain)),
      };
    });
  return newestOfHistories(ends, clusterId);
}

function onlyHistory(survey: PointSurvey, id: string): PointSurvey {
  const ended = endedIn(survey);
  const record = ended.find((each) => historyIdOf(each) === id);
  const { clusterId } = record ?? survey.snapshots.find((each) => historyIdIn(survey, each) === id) ?? {};
  const isUnnamed = (claim: HistoryClaim): boolean =>
    claim.origin === undefined && !ended.some((each) => isOfEnded(claim, each));
  const own = keeping(survey, (claim) =>
    record === undefined
      ? claim.clusterId === clusterId && (historyIdOf(claim) === id || isUnnamed(claim))
      : isOfEnded(claim, record),
  );
  if (clusterId !== undefined && own.snapshots.length > 0) return { ...own, lineage: () => 'own' };
  const dated = survey.snapshots
    .filter((each) => each.clusterId !== undefined)
    .sort((a, b) => a.takenAt.localeCompare(b.takenAt));
  const known = [...new Map(dated.map((each) => [historyIdIn(survey, each), each.takenAt]))].map(
    ([name, at]) => `${name} (until ${at})`,
  );
  const others = known.length === 0 ? '' : `. The snapshots are from ${known.join(', ')}`;
  throw new AgentError('POINT_UNAVAILABLE', `no verified snapshot is from history ${id}${others}`);
}

function keeping(survey: PointSurvey, isKept: (claim: HistoryClaim) => boolean): PointSurvey {
  const { store, chains, snapshots } = survey;
  const keeps = (manifest: SnapshotManifest | undefined): boolean =>
    manifest !== undefined && isKept(claimOfSnapshot(manifest));
  const alike = store.copies.filter(({ clusterId }) => clusterId === store.newest?.clusterId);
  return {
    ...survey,
    snapshots: snapshots.filter(keeps),
    chains: chainsOf(chains.flatMap(({ pieces }) => pieces).filter((piece) => isKept(claimOfPiece(piece)))),
    store: { ...store, newest: [store.newest, ...alike].find(keeps) },
  };
}
