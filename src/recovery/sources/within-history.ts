import { mustChooseText, withoutSnapshotText } from '../../backup/histories/choice-text.ts';
import {
  chooseHistory,
  offerOf,
  type HistoryChoice,
  type Offer,
} from '../../backup/histories/choose-history.ts';
import { findHistory, type History } from '../../backup/histories/map-histories.ts';
import { coveredTimes } from '../../backup/pieces/coverage.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { chooseRevision, type PointSources } from '../../backup/points/choose-point.ts';
import { routesOf } from '../../backup/points/point-bases.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import { momentText } from '../../base/text/moment-text.ts';
import type { WantedPoint } from '../../formats/log/point.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { commandText, type NextCommand } from '../../formats/status/next-command.ts';
import { otherClusterText } from '../../health/advice/actions/recommend-copy.ts';
import { mapOfSurvey, type PointSurvey } from './point-survey.ts';

// Narrows a survey to the histories that a point means, and says what that leaves out.

export interface HistoryRequest {
  readonly wanted: WantedPoint;
  /** For `now`: whether the data of another cluster counts. */
  readonly mayBeForeign: boolean;
  /** The operator named no point. Such a restore is never refused for a choice of histories. */
  readonly isDefault?: boolean | undefined;
  /** Returns the operator's command with another point. */
  readonly commandFor: (point: WantedPoint, needsKey: boolean) => NextCommand;
}

/** A survey with only the files of the chosen histories. */
export interface ChosenSurvey extends PointSurvey, PointSources<Piece> {
  /** The snapshot with the newest data. After the loss of all hosts, it is from another cluster than theirs. */
  readonly newest: SnapshotManifest | undefined;
  /** A sentence for each other history that also has the wanted point. */
  readonly notes: readonly string[];
}

/** @throws {AgentError} `POINT_UNAVAILABLE` for an unknown history, or if the operator must choose. */
export function withinHistory(survey: PointSurvey, request: HistoryRequest): ChosenSurvey {
  const { wanted, isDefault: isPlain = false } = request;
  const map = mapOfSurvey(survey);
  if (wanted.by !== 'time' && wanted.history !== undefined)
    return onlyHistory(survey, map.histories, wanted.history);
  const mayBeForeign = request.mayBeForeign || wanted.by !== 'now';
  const choice = chooseHistory(map, { by: 'point', mayBeForeign, isPlain });
  const { best, byTime } = choice;
  if (wanted.by === 'time') return keeping(survey, byTime, best, notesOnTime(survey, choice, wanted.atMs));
  if (wanted.by === 'revision' && wanted.snapshot !== undefined)
    return keeping(survey, map.histories, best, []);
  return withinChoice(survey, choice, { ...request, wanted, mayBeForeign });
}

/** For `now` and a revision, which several histories can have. */
function withinChoice(
  survey: PointSurvey,
  choice: HistoryChoice<Piece>,
  request: HistoryRequest & { readonly wanted: Exclude<WantedPoint, { by: 'time' }> },
): ChosenSurvey {
  const { wanted, mayBeForeign, isDefault: isPlain = false } = request;
  const { best, mustChoose, byRevision, byTime } = choice;
  const commandFor = ({ id, snapshots }: History): NextCommand =>
    request.commandFor(
      { ...wanted, history: id },
      snapshots.every((each) => !survey.hosts.knownIds.has(each.id)),
    );
  const has = (history: History<Piece>): boolean =>
    wanted.by === 'now' || hasRevision(survey, history, wanted.revision);
  const choices = mustChoose.filter(
    ({ history }) =>
      has(history) && (mayBeForeign || survey.lineage({ ...history, revision: 0 }) !== 'foreign'),
  );
  if (choices.length > 0 && !isPlain)
    throw new AgentError(
      'POINT_UNAVAILABLE',
      mustChooseText(choice, ({ history }) => commandFor(history), choices),
    );
  const way = (history: History): string => `To use it, run \`${commandText(commandFor(history))}\``;
  if (wanted.by === 'revision') {
    const others = byTime.filter((each) => !byRevision.includes(each) && has(each));
    const notes = others.map(
      (each) => `Another history, ${each.id}, has a revision ${wanted.revision}. ${way(each)}`,
    );
    return keeping(survey, byRevision, best, [...secondClusterNotes(choice, has), ...notes]);
  }
  const notes = choice.passedOver.map((each) =>
    each.snapshots.length === 0
      ? `${withoutSnapshotText(each)}.`
      : `Another history, ${each.id}, has other data. ${way(each)}`,
  );
  return keeping(survey, best ? [best.history] : [], best, [...secondClusterNotes(choice, has), ...notes]);
}

function secondClusterNotes(
  { secondClusterId, byTime }: HistoryChoice<Piece>,
  hasPoint: (history: History<Piece>) => boolean,
): string[] {
  const second = byTime.filter(({ clusterId }) => clusterId === secondClusterId);
  return secondClusterId !== undefined && second.some(hasPoint) ? [otherClusterText(secondClusterId)] : [];
}

/** A time that only the second cluster covers is taken from it, as after an undo. */
function notesOnTime({ snapshots }: PointSurvey, choice: HistoryChoice<Piece>, atMs: number): string[] {
  const covers = (history: History<Piece>): boolean =>
    routesOf([history], snapshots)
      .flatMap(({ pieces, bases }) => coveredTimes(pieces, bases))
      .some(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs);
  const { secondClusterId, byTime } = choice;
  if (secondClusterId === undefined) return [];
  if (byTime.find(covers)?.clusterId !== secondClusterId) return [otherClusterText(secondClusterId)];
  return [
    `This point is from a second cluster (${secondClusterId}), as after a practice restore or a restore that was undone. The log of the first cluster does not cover this time.`,
  ];
}

function hasRevision(survey: PointSurvey, history: History<Piece>, revision: number): boolean {
  try {
    const choice = chooseRevision(keeping(survey, [history], undefined, []), revision, false);
    return 'route' in choice || choice.snapshot.revision === revision;
  } catch {
    return false;
  }
}

function onlyHistory(survey: PointSurvey, histories: readonly History<Piece>[], id: string): ChosenSurvey {
  const history = findHistory(histories, id);
  const lineage = (): 'own' => 'own';
  const offer = history && offerOf(history, lineage);
  if (offer !== undefined) return { ...keeping(survey, [offer.history], offer, []), lineage };
  const known = histories
    .filter(({ clusterId, snapshots }) => clusterId !== undefined && snapshots.length > 0)
    .map((each) => `${each.id} (until ${momentText(each.lastMs)})`);
  const others = known.length === 0 ? '' : `. The snapshots are from ${known.join(', ')}`;
  throw new AgentError('POINT_UNAVAILABLE', `no verified snapshot is from history ${id}${others}`);
}

function keeping(
  survey: PointSurvey,
  chains: readonly History<Piece>[],
  best: Offer | undefined,
  notes: readonly string[],
): ChosenSurvey {
  const snapshots = chains.flatMap((each) => each.snapshots);
  return {
    ...survey,
    chains,
    snapshots,
    pieces: chains.flatMap((each) => each.pieces),
    newest: best?.snapshot,
    notes,
  };
}

/** Returns the ID of the history of a point, which is not in the survey if it was just made. */
export function historyIdIn(survey: PointSurvey, manifest: SnapshotManifest): string | undefined {
  const sound = [...survey.hosts.sound, { manifest, holders: [] }];
  const { histories } = mapOfSurvey({
    ...survey,
    hosts: { ...survey.hosts, sound },
    snapshots: [...survey.snapshots, manifest],
  });
  return histories.find(({ id, snapshots }) => id !== '' && snapshots.includes(manifest))?.id;
}
