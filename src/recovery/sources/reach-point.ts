import { undatedKind } from '../../backup/catalog/dates.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { readChain } from '../../backup/pieces/read-chain.ts';
import type { TimeChoice } from '../../backup/points/choose-point.ts';
import { makePointSnapshot } from '../../backup/points/make-point-snapshot.ts';
import { AgentError, asAgentError, messageOf } from '../../base/agent-error.ts';
import { commandText, type NextCommand } from '../../formats/next-command.ts';
import { pointRecordOf } from '../../formats/point-snapshot.ts';
import type { ReachedPoint, WantedPoint } from '../../formats/point.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { fetchPointCommand } from '../../health/advice/commands.ts';
import type { HostsBeforePlan } from '../restore/plan-operation.ts';
import { chooseSource, newestSnapshot, revisionAfter, type Source, type Wish } from './choose-source.ts';
import { reachNewest, type Found } from './newest-point.ts';
import { bringHere, holdersOf, surveyPoints, withoutStore, type PointSurvey } from './point-survey.ts';
import { lacksKey, type SourceTask } from './source-task.ts';
import { NO_STORE, type StoreView } from './view-store.ts';
import { usingBase, withNotes, withOtherSources } from './with-other-sources.ts';

export interface Reached extends Omit<Found, 'warnings'> {
  readonly point: ReachedPoint;
}

export interface PointRequest extends Wish {
  readonly hosts: HostsBeforePlan;
  /** Returns the view of the store for this point. Without a key, only a refusal needs it. */
  readonly view: () => Promise<StoreView>;
  /** Returns the operator's command with another point. */
  readonly commandFor: (point: WantedPoint, needsKey: boolean) => NextCommand;
}

/**
 * Turns a point in time into a snapshot on some host. Uses the store if it can read it.
 *
 * @throws {AgentError} `LOG_GAP`, `POINT_UNAVAILABLE`, `IDENTITY_REJECTED`, and the errors of `makePointSnapshot`.
 */
export async function reachPoint(task: SourceTask, request: PointRequest): Promise<Reached> {
  const { wanted } = request;
  const here = [task.planner.coordinator];
  const survey = await surveyPoints(task, request, lacksKey(task) ? NO_STORE : request.view());
  const unread = (): string[] => [
    ...survey.silent.map(({ name, problem }) => `The log of ${name} was not read: ${problem}`),
    ...(survey.store.log?.reader.problems ?? []),
  ];
  try {
    const found = await withOtherSources(task, survey, async (left, problems): Promise<Found> => {
      const source = chooseSource(left, request);
      if (source.from === 'newest') return await reachNewest(task, left, source);
      const warnings = problems.map((problem) => `The first way to this point failed: ${problem}.`);
      return { manifest: await reachPast(task, left, source, request), holders: here, warnings };
    });
    const { manifest } = found;
    const isOnHost = found.holders.length > 0;
    if (!isOnHost) await bringHere(task, manifest, []);
    const ofUnread = wanted.by === 'now' ? unread().map((text) => `${text}.`) : [];
    const warnings = [...found.warnings, ...ofUnread, ...warningsAbout(manifest, survey)];
    const holders = isOnHost ? found.holders : here;
    return { manifest, holders, point: { ...describePoint(manifest, wanted), warnings } };
  } catch (thrown) {
    task.signal.throwIfAborted();
    const error = asAgentError(thrown);
    if (error.code !== 'LOG_GAP' && error.code !== 'POINT_UNAVAILABLE') throw error;
    throw withNotes(error, [...unread(), ...(await adviceForStore(task, request, 0))]);
  }
}

/** Returns advice on how to fetch a point from the store, if the task has no key for it. */
export async function adviceForStore(
  task: SourceTask,
  request: PointRequest,
  reachedRevision: number,
): Promise<string[]> {
  if (!lacksKey(task)) return [];
  const { wanted } = request;
  const survey = await surveyPoints(task, request, request.view());
  const way = `but only the secret key opens it. Run \`${commandText(fetchPointCommand(wanted))}\``;
  if (wanted.by === 'now') {
    const revisionIn = (each: PointSurvey): number => revisionAfter(each, newestSnapshot(each, true));
    // The store must also be ahead of the hosts: a running cluster has gone on since the point.
    const isNewer = revisionIn(survey) > Math.max(reachedRevision, revisionIn(withoutStore(survey)));
    return isNewer ? [`The off-site store has newer writes, ${way}`] : [];
  }
  try {
    const source = chooseSource(survey, request);
    if (source.from !== 'refused cut') return [`The off-site store has this point, ${way}`];
    // A snapshot that a host has needs no advice, because the refusal itself names it.
    if (holdersOf(survey, source.snapshot).length > 0) return [];
    return [`In the off-site store, ${cutAdvice(source, fetchPointCommand)}`];
  } catch (error) {
    const hasStore = survey.snapshots.some((manifest) => holdersOf(survey, manifest).length === 0);
    return hasStore ? [`With the off-site store, which needs the secret key: ${messageOf(error)}`] : [];
  }
}

function cutAdvice(
  { snapshot, revision }: { readonly snapshot: SnapshotManifest; readonly revision: number },
  commandFor: (point: WantedPoint) => NextCommand,
): string {
  const command = commandText(commandFor({ by: 'revision', revision, snapshot: snapshot.id }));
  const later = `with the users, roles, leases and alarms of revision ${snapshot.revision}`;
  return `snapshot ${snapshot.id} has its keys, ${later}. To accept that, run \`${command}\``;
}

async function reachPast(
  task: SourceTask,
  survey: PointSurvey,
  source: Exclude<Source, { from: 'newest' }>,
  { commandFor }: PointRequest,
): Promise<SnapshotManifest> {
  const { points, identities, onProgress, signal } = task;
  const manifest = 'snapshot' in source ? source.snapshot : source.base.manifest;
  const holders = holdersOf(survey, manifest);
  if (source.from === 'refused cut') {
    const advice = cutAdvice(source, (point) =>
      commandFor(point, identities.length > 0 && holders.length === 0),
    );
    const found = `the log does not lead to revision ${source.revision}`;
    throw new AgentError('POINT_UNAVAILABLE', `${found}. The later ${advice}`);
  }
  return await usingBase(manifest, async () => {
    if ('snapshot' in source) {
      const base = await bringHere(task, manifest, holders);
      return await makePointSnapshot(points, { base, cutAt: source.revision, onProgress }, signal);
    }
    const isTime = source.from === 'log to time';
    const lastIndex = isTime ? await indexAt(source, source.atMs, signal) : source.route.lastIndex;
    const base = await bringHere(task, manifest, holders);
    if (isTime && lastIndex <= source.base.index) return base;
    const runs = readChain(source.route.pieces, { afterIndex: source.base.index, lastIndex }, signal);
    const end = isTime
      ? { target: { index: lastIndex }, atMs: source.atMs }
      : { target: { revision: source.revision } };
    return await makePointSnapshot(points, { base, runs, ...end, onProgress }, signal);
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
