import { undatedKind } from '../../backup/catalog/dates.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { readChain } from '../../backup/pieces/read-chain.ts';
import {
  chooseRevision,
  chooseTime,
  snapshotToCut,
  type RevisionChoice,
  type TimeChoice,
} from '../../backup/points/choose-point.ts';
import { makePointSnapshot } from '../../backup/points/make-point-snapshot.ts';
import { AgentError, asAgentError } from '../../base/agent-error.ts';
import { pointRecordOf } from '../../formats/point-snapshot.ts';
import type { ReachedPoint, WantedPoint } from '../../formats/point.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { fetchPointCommand } from '../../health/advice/commands.ts';
import type { HostsBeforePlan } from '../restore/plan-operation.ts';
import { newestSnapshot, reachNewest, revisionAfter, type Found } from './newest-point.ts';
import { bringHere, holdersOf, surveyPoints, withoutStore, type PointSurvey } from './point-survey.ts';
import { lacksKey, type SourceTask } from './source-task.ts';
import { usingBase, withNotes, withOtherSources } from './with-other-sources.ts';

export interface Reached extends Omit<Found, 'warnings'> {
  readonly point: ReachedPoint;
}

interface Wish {
  readonly wanted: WantedPoint;
  readonly hosts: HostsBeforePlan;
  /** For `now`: whether the data of another cluster counts. */
  readonly mayBeForeign: boolean;
  /** The caller reads no users and no leases, so those of a later snapshot do no harm. */
  readonly keysOnly?: boolean | undefined;
  /** Returns the operator's command with another point. */
  readonly commandFor: (point: WantedPoint, needsKey: boolean) => string;
}

/**
 * Turns a point in time into a snapshot on some host. Uses the store if it can read it.
 *
 * @throws {AgentError} `LOG_GAP`, `POINT_UNAVAILABLE`, `IDENTITY_REJECTED`, and the errors of `makePointSnapshot`.
 */
export async function reachPoint(task: SourceTask, wish: Wish): Promise<Reached> {
  const { wanted, hosts, mayBeForeign } = wish;
  await using survey = await surveyPoints(task, hosts, {
    withStore: !lacksKey(task),
    wanted,
  });
  const silence = survey.silent.map(({ name, problem }) => `The log of ${name} was not read: ${problem}`);
  try {
    const found = await (wanted.by === 'now'
      ? reachNewest(task, survey, mayBeForeign)
      : withOtherSources(task, survey, (left, problems) =>
          reachPast(task, left, { ...wish, wanted, problems }),
        ));
    const { manifest } = found;
    const isOnHost = found.holders.length > 0;
    if (!isOnHost) await bringHere(task, manifest, []);
    const ofSilence =
      wanted.by === 'now' ? [...silence, ...survey.storeProblems()].map((text) => `${text}.`) : [];
    const warnings = [...found.warnings, ...ofSilence, ...warningsAbout(manifest, survey)];
    const holders = isOnHost ? found.holders : [task.planner.coordinator];
    return { manifest, holders, point: { ...describePoint(manifest, wanted), warnings } };
  } catch (thrown) {
    task.signal.throwIfAborted();
    const error = asAgentError(thrown);
    if (error.code !== 'LOG_GAP' && error.code !== 'POINT_UNAVAILABLE') throw error;
    const advice = await adviceForStore(task, wish, 0);
    throw withNotes(error, [...silence, ...survey.storeProblems(), ...advice]);
  }
}

/** Returns the way to a point that only the store has, if the task has no key for it. */
export async function adviceForStore(
  task: SourceTask,
  wish: Wish,
  reachedRevision: number,
): Promise<string[]> {
  if (!lacksKey(task)) return [];
  const { wanted, hosts } = wish;
  await using survey = await surveyPoints(task, hosts, { withStore: true, wanted });
  const way = `but only the secret key opens it. Run \`${fetchPointCommand(wanted)}\``;
  if (wanted.by === 'now') {
    const [withStore, onHosts] = [survey, withoutStore(survey)].map((each) =>
      revisionAfter(each, newestSnapshot(each, true)),
    );
    // A running cluster has gone on since the point was made.
    const isNewer = (withStore ?? 0) > Math.max(reachedRevision, onHosts ?? 0);
    return isNewer ? [`The off-site store has newer writes, ${way}`] : [];
  }
  try {
    if (wanted.by === 'time') chooseTime(survey, wanted.atMs);
    else {
      const { refused } = wayToRevision(task, survey, { ...wish, wanted });
      if (refused !== undefined) return adviceForStoredCut(survey, refused, wanted);
    }
    return [`The off-site store has this point, ${way}`];
  } catch (error) {
    const hasStore = survey.snapshots.some((manifest) => holdersOf(survey, manifest).length === 0);
    return hasStore
      ? [`With the off-site store, which needs the secret key: ${asAgentError(error).message}`]
      : [];
  }
}

/** The refusal itself names a snapshot that a host has. */
function adviceForStoredCut(survey: PointSurvey, later: SnapshotManifest, wanted: WantedRevision): string[] {
  if (holdersOf(survey, later).length > 0) return [];
  return [`In the off-site store, ${cutAdvice(later, fetchPointCommand({ ...wanted, snapshot: later.id }))}`];
}

function cutAdvice({ id, revision }: SnapshotManifest, command: string): string {
  const later = `with the users, roles, leases and alarms of revision ${revision}`;
  return `snapshot ${id} has its keys, ${later}. To accept that, run \`${command}\``;
}

type WantedRevision = Extract<WantedPoint, { by: 'revision' }>;
type RevisionWish = Wish & { readonly wanted: WantedRevision };

/**
 * A cut has later users and leases, so the cluster never had that state. With the log, operators
 * expect a real state. `refused` is then the snapshot that they must name to get the cut.
 */
function wayToRevision(
  { archive }: SourceTask,
  survey: PointSurvey,
  { wanted: { revision, snapshot }, keysOnly = false }: RevisionWish,
): { readonly choice: RevisionChoice<Piece>; readonly refused: SnapshotManifest | undefined } {
  const mayCut = keysOnly || snapshot !== undefined || archive === undefined;
  const choice = chooseRevision(inside(survey, snapshot), revision, mayCut);
  return { choice, refused: mayCut ? undefined : snapshotToCut(choice, revision) };
}

interface Past extends Wish {
  readonly wanted: Exclude<WantedPoint, { by: 'now' }>;
  readonly problems: readonly string[];
}

async function reachPast(
  task: SourceTask,
  survey: PointSurvey,
  { wanted, problems, ...wish }: Past,
): Promise<Found> {
  const manifest = await (wanted.by === 'time'
    ? reachTime(task, survey, wanted.atMs)
    : reachRevision(task, survey, { ...wish, wanted }));
  const warnings = problems.map((problem) => `The first way to this point failed: ${problem}.`);
  return { manifest, holders: [task.planner.coordinator], warnings };
}

async function reachTime(task: SourceTask, survey: PointSurvey, atMs: number): Promise<SnapshotManifest> {
  const { points, onProgress, signal } = task;
  const choice = chooseTime(survey, atMs);
  const { manifest, index: afterIndex } = choice.base;
  return await usingBase(manifest, async () => {
    const lastIndex = await indexAt(choice, atMs, signal);
    const base = await bringHere(task, manifest, holdersOf(survey, manifest));
    if (lastIndex <= afterIndex) return base;
    const runs = readChain(choice.route.pieces, { afterIndex, lastIndex }, signal);
    return await makePointSnapshot(
      points,
      { base, runs, target: { index: lastIndex }, atMs, onProgress },
      signal,
    );
  });
}

/** Returns the last entry that was committed at a time. If the piece is damaged, other pieces give the marks. */
async function indexAt(
  { base, route, piece }: TimeChoice<Piece>,
  atMs: number,
  signal: AbortSignal,
): Promise<number> {
  let index = Math.max(base.index, piece.firstIndex - 1);
  const range = { afterIndex: index, lastIndex: piece.lastIndex };
  for await (const run of readChain([piece, ...route.pieces], range, signal)) {
    if ((run.atMs ?? 0) > atMs) break;
    if (run.atMs !== undefined) index = run.entries.at(-1)?.index ?? index;
  }
  return index;
}

async function reachRevision(
  task: SourceTask,
  survey: PointSurvey,
  wish: RevisionWish,
): Promise<SnapshotManifest> {
  const { points, onProgress, signal } = task;
  const { revision } = wish.wanted;
  const { choice, refused } = wayToRevision(task, survey, wish);
  if (refused !== undefined) {
    const needsKey = task.identities.length > 0 && holdersOf(survey, refused).length === 0;
    const advice = cutAdvice(refused, wish.commandFor({ ...wish.wanted, snapshot: refused.id }, needsKey));
    throw new AgentError(
      'POINT_UNAVAILABLE',
      `the log does not lead to revision ${revision}. The later ${advice}`,
    );
  }
  const manifest = 'snapshot' in choice ? choice.snapshot : choice.base.manifest;
  return await usingBase(manifest, async () => {
    const base = await bringHere(task, manifest, holdersOf(survey, manifest));
    if ('snapshot' in choice)
      return await makePointSnapshot(points, { base, cutAt: revision, onProgress }, signal);
    const { pieces, lastIndex } = choice.route;
    const runs = readChain(pieces, { afterIndex: choice.base.index, lastIndex }, signal);
    return await makePointSnapshot(points, { base, runs, target: { revision }, onProgress }, signal);
  });
}

/** Leaves only the snapshot that the operator named. */
function inside(survey: PointSurvey, id: string | undefined): PointSurvey {
  if (id === undefined) return survey;
  const snapshots = survey.snapshots.filter((manifest) => manifest.id === id);
  if (snapshots.length > 0) return { ...survey, chains: [], snapshots };
  throw new AgentError('POINT_UNAVAILABLE', `no host has ${id} as a verified and undisputed snapshot`);
}

export function describePoint(
  manifest: SnapshotManifest,
  wanted: WantedPoint,
): Omit<ReachedPoint, 'warnings'> {
  const { id, revision, takenAt } = manifest;
  const ofData = undatedKind(manifest) === undefined ? takenAt : undefined;
  const at = wanted.by === 'time' ? new Date(wanted.atMs).toISOString() : ofData;
  const madeFrom = pointRecordOf(manifest)?.madeFrom ?? `snapshot ${id} alone`;
  return { by: wanted.by, ...(at === undefined ? {} : { at }), revision, madeFrom };
}

function warningsAbout(manifest: SnapshotManifest, { lineage }: PointSurvey): string[] {
  const { clusterId = 'unknown', note } = manifest;
  const discarded = `This point is from cluster ${clusterId}. It has writes that a restore or an undo discarded, and lacks those of the present cluster.`;
  return [
    ...(lineage(manifest) === 'discarded' ? [discarded] : []),
    ...(note !== undefined && pointRecordOf(manifest) !== undefined ? [note] : []),
  ];
}
