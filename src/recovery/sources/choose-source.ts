import { chainOfLog } from '../../backup/archive/choose-start.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import {
  chooseNewest,
  chooseRevision,
  chooseTime,
  type Reach,
  type TimeChoice,
} from '../../backup/points/choose-point.ts';
import type { PointBase, Route } from '../../backup/points/point-bases.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import { compareHistories, withoutEnded } from '../../formats/cluster/history.ts';
import type { WantedPoint } from '../../formats/log/point.ts';
import type { PlanRequest } from '../../formats/recovery/plan-request.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { hasNewestLog } from '../../health/assessment/assess-cluster.ts';
import type { MemberLog } from '../../health/assessment/members/member-logs.ts';
import { holdersOf } from './point-survey.ts';
import type { ChosenSurvey } from './within-history.ts';

// Chooses what to restore: a snapshot alone, or a base with the log after it. Pure.

export interface Wish {
  readonly wanted: WantedPoint;
  /** For a revision: whether a later snapshot may be cut back, with its later users and leases. */
  readonly mayCut: boolean;
}

export type Source =
  | ({ readonly from: 'log to time'; readonly atMs: number } & TimeChoice<Piece>)
  | {
      readonly from: 'log to revision';
      readonly revision: number;
      readonly base: PointBase;
      readonly route: Route<Piece>;
    }
  /**
   * A snapshot at the revision, or a later one to cut back. With `refused cut`, the operator must
   * name the snapshot first, because the cluster never had the state that a cut gives.
   */
  | {
      readonly from: 'snapshot' | 'refused cut';
      readonly revision: number;
      readonly snapshot: SnapshotManifest;
    }
  /** The newest point: this snapshot, plus the log that `chooseReplay` finds after it. */
  | { readonly from: 'newest'; readonly snapshot: SnapshotManifest; readonly hasAllWrites: boolean };

/** Returns the point that a plan restores. With the log, the plain restore takes the newest one. */
export function pointOfRequest(
  { source, discardCurrent }: Pick<PlanRequest, 'source' | 'discardCurrent'>,
  followsLog: boolean,
): WantedPoint | undefined {
  if (source.from === 'point') return source.point;
  return source.from === 'latest' && !discardCurrent && followsLog ? { by: 'now' } : undefined;
}

/** Returns the source of a point. @throws {AgentError} `LOG_GAP`, `POINT_UNAVAILABLE` */
export function chooseSource(survey: ChosenSurvey, { wanted, mayCut }: Wish): Source {
  if (wanted.by === 'now') return newestSource(survey);
  const isOwn = ({ source }: Piece): boolean => source.name === survey.self;
  if (wanted.by === 'time')
    return { from: 'log to time', atMs: wanted.atMs, ...chooseTime(survey, wanted.atMs, isOwn) };
  const { revision, snapshot: named } = wanted;
  const allowsCut = mayCut || named !== undefined;
  const choice = chooseRevision(inside(survey, named), revision, allowsCut);
  if ('route' in choice) return { from: 'log to revision', revision, ...choice };
  const isRefused = !allowsCut && choice.snapshot.revision > revision;
  return { from: isRefused ? 'refused cut' : 'snapshot', revision, ...choice };
}

function newestSource(survey: ChosenSurvey): Source {
  const snapshot = survey.newest;
  if (snapshot === undefined) throw new AgentError('POINT_UNAVAILABLE', 'no verified snapshot was found');
  const hasPieces = (snapshot.logEnd?.index ?? 0) >= (reachOf(survey, snapshot)?.lastIndex ?? 0);
  const hasAllWrites = hasPieces && hasNewestLog(survey.hosts.assessment, snapshot);
  return { from: 'newest', snapshot, hasAllWrites };
}

export interface LongestReplay {
  readonly reach: Reach<Piece>;
  /** The log of a member, if it goes on after the pieces. */
  readonly log: MemberLog | undefined;
}

/** Returns the longest replay in the cluster of a snapshot. @throws {AgentError} `POINT_UNAVAILABLE` */
export function chooseReplay(survey: ChosenSurvey, snapshot: SnapshotManifest): LongestReplay {
  const reach = reachOf(survey, snapshot);
  const noBase = 'the cluster has no verified snapshot from which a replay can begin';
  if (reach === undefined) throw new AgentError('POINT_UNAVAILABLE', noBase);
  const log = survey.hosts.assessment.newest?.logEnd;
  const goesOn = log !== undefined && log.clusterId === snapshot.clusterId && log.lastIndex > reach.lastIndex;
  return { reach, log: goesOn && !isInOtherHistory(survey, log, reach.base.manifest) ? log : undefined };
}

export function isInOtherHistory({ hosts }: ChosenSurvey, log: MemberLog, base: SnapshotManifest): boolean {
  const { histories } = hosts.assessment.hosts.find(({ agent }) => agent === log.agent) ?? {};
  if (histories === undefined) return false;
  return (
    compareHistories(chainOfLog(log, histories), base) === 'other' ||
    withoutEnded([base], histories.ended).length === 0
  );
}

/** Returns an upper bound of the revision to which the log continues a snapshot. */
export function revisionAfter(survey: ChosenSurvey, manifest: SnapshotManifest | undefined): number {
  return manifest === undefined
    ? 0
    : Math.max(manifest.revision, reachOf(survey, manifest)?.revisionAtMost ?? 0);
}

/** Returns how far the pieces lead. `undefined` if the cluster has no base, or if a restore discarded its later entries. */
export function reachOf(survey: ChosenSurvey, { clusterId }: SnapshotManifest): Reach<Piece> | undefined {
  if (survey.lineage({ clusterId, revision: Infinity }) === 'discarded') return undefined;
  return chooseNewest(survey, clusterId, (base) => holdersOf(survey, base).length > 0);
}

/** Returns the survey with only the snapshot that the operator named, if there is one. */
function inside(survey: ChosenSurvey, id: string | undefined): ChosenSurvey {
  if (id === undefined) return survey;
  const snapshots = survey.snapshots.filter((manifest) => manifest.id === id);
  if (snapshots.length > 0) return { ...survey, chains: [], snapshots };
  throw new AgentError('POINT_UNAVAILABLE', `no host has ${id} as a verified and undisputed snapshot`);
}
