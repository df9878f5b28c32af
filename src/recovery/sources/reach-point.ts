import { logStartOf } from '../../backup/catalog/ranking/base-index.ts';
import { undatedKind } from '../../backup/catalog/ranking/dates.ts';
import { canBeLatest } from '../../backup/catalog/verify/grade.ts';
import { readChain } from '../../backup/pieces/read-chain.ts';
import { makePointSnapshot } from '../../backup/points/make-point-snapshot.ts';
import { AgentError, asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import { findEnd } from '../../formats/cluster/history.ts';
import type { ReachedPoint, WantedPoint } from '../../formats/log/point.ts';
import { pointRecordOf } from '../../formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { commandText, type NextCommand } from '../../formats/status/next-command.ts';
import { fetchPointCommand } from '../../health/advice/commands/commands.ts';
import { windowCutText } from '../../health/advice/problems/backup-problems.ts';
import { fromEndedText } from '../../health/advice/problems/history-problems.ts';
import { recordsOfHosts } from '../../health/assessment/members/displaced-histories.ts';
import { differenceIn } from '../../host/temporary-etcd/checkpoints.ts';
import { surveyHosts, type HostsBeforePlan } from '../restore/planner/plan-operation.ts';
import { chooseSource, revisionAfter, type Source, type Wish } from './choose-source.ts';
import { compareEnds, type ProvenSurvey } from './compare-ends.ts';
import { findCompleteMs } from './complete-until.ts';
import { describePoint, gapOfDifference } from './describe-point.ts';
import { findUnread } from './find-unread.ts';
import { reachNewest, type Found } from './newest-point.ts';
import { bringHere, holdersOf, surveyPoints, withoutStore, type PointSurvey } from './point-survey.ts';
import { reachTime, runsOf } from './reach-time.ts';
import { lacksKey, type SourceTask } from './source-task.ts';
import { NO_STORE, type StoreView } from './view-store.ts';
import { sourceIn, usingBase, withNotes, withOtherSources } from './with-other-sources.ts';
import { historyIdIn, withinHistory, type ChosenSurvey, type HistoryRequest } from './within-history.ts';

export interface Reached extends Omit<Found, 'warnings'> {
  readonly point: ReachedPoint;
  /** For the newest point of a restore: see `findCompleteMs`. */
  readonly completeMs?: number | undefined;
}

export interface PointRequest extends Wish, HistoryRequest {
  readonly hosts: HostsBeforePlan;
  /** Returns the view of the store for this point. Without a key, only a refusal needs it. */
  readonly view: () => Promise<StoreView>;
}

/** After the loss of all hosts, the new cluster is all that is left if the store has no copy. */
const EMPTY_POINT =
  'This point is empty: no client has written to its cluster. If you expected data, do not restore it. `lifeboat snapshot list --offsite` shows what the store has.';

/**
 * Turns a point in time into a snapshot on some host. Uses the store if it can read it.
 *
 * @throws {AgentError} `LOG_GAP`, `POINT_UNAVAILABLE`, `IDENTITY_REJECTED`, and the errors of `makePointSnapshot`.
 */
export async function reachPoint(task: SourceTask, given: PointRequest): Promise<Reached> {
  const request: PointRequest = {
    ...given,
    commandFor: (point, needsKey) => given.commandFor(point, needsKey && task.identities.length > 0),
  };
  const { wanted } = request;
  const { survey: all, notes } = await surveyAndCompare(task, request);
  const unread = (): string[] => [
    ...notes,
    ...all.silent.map(({ name, problem }) => `The log of ${name} was not read: ${problem}`),
    ...(all.store.log?.reader.problems ?? []),
  ];
  let survey: ChosenSurvey | undefined;
  try {
    survey = withinHistory(all, request);
    const { manifest, reading, ...found } = await reachIn(task, survey, request);
    requireAllRead(task, survey, request, manifest);
    const isOnHost = found.holders.length > 0;
    if (!isOnHost) await bringHere(task, manifest, []);
    const point = describePoint(manifest, wanted, reading);
    const warnings = [
      ...found.warnings,
      ...point.warnings,
      ...sentencesForNow(wanted, unread()),
      ...warningsAbout(manifest, all),
      ...warningsIfEmpty(task, manifest),
      ...survey.notes,
    ];
    const holders = isOnHost ? found.holders : [task.planner.coordinator];
    return {
      manifest,
      holders,
      point: { ...point, history: historyIdIn(all, manifest), warnings },
      completeMs: await completeMsFor(task, survey, { wanted, manifest }),
    };
  } catch (thrown) {
    task.signal.throwIfAborted();
    const error = asAgentError(thrown);
    if (differenceIn(error) !== undefined) throw askForBase(task, gapOfDifference(error, survey ?? all));
    if (!['LOG_GAP', 'POINT_UNAVAILABLE'].includes(error.code)) throw error;
    // The store has copies of the same marks, and cannot help an etcd that is too old.
    const ofStore = ['isUncertain', 'needsNewerEtcd'].some((name) => name in error.details)
      ? []
      : await adviceForStore(task, request, 0);
    requireNoFailedRead(all, wanted);
    throw withNotes(error, [
      ...unread(),
      ...notesOnEarlierPoint(task, all, wanted),
      ...(survey?.notes ?? []),
      ...ofStore,
    ]);
  }
}

/** Without this time, the plan only calls the loss unknown. */
async function completeMsFor(
  { points, planner, signal }: SourceTask,
  survey: ChosenSurvey,
  { wanted, manifest }: { readonly wanted: WantedPoint; readonly manifest: SnapshotManifest },
): Promise<number | undefined> {
  if (points.isForRestore !== true || wanted.by !== 'now' || wanted.history !== undefined) return undefined;
  const foundMs = await findCompleteMs(survey, manifest, signal).catch(() => undefined);
  // A time in the future is from a wrong clock.
  return (foundMs ?? Infinity) <= planner.clock.now() ? foundMs : undefined;
}

/** Only `now` warns of an unread source. A time or a revision is reached exactly, or refused. */
function sentencesForNow({ by }: WantedPoint, unread: readonly string[]): string[] {
  return by === 'now' ? unread.map((text) => `${text}.`) : [];
}

/** A file that could not be read is no gap. */
function requireNoFailedRead({ failedReads: [failed] }: PointSurvey, { by }: WantedPoint): void {
  if (failed !== undefined && by !== 'now')
    throw new AgentError('SOURCE_UNREADABLE', `the point needs a file that was not read: ${failed}`);
}

/** @throws {AgentError} `SOURCE_UNREADABLE` if newer writes can be in a place that was not read. */
function requireAllRead(
  { store }: SourceTask,
  survey: ChosenSurvey,
  { wanted, isDefault = false, commandFor }: PointRequest,
  reached: SnapshotManifest,
): void {
  if (wanted.by !== 'now' || wanted.skipsUnreadable) return;
  const unread = findUnread(survey, reached, {
    isDefault,
    ownsStore: store?.claim.file.location === store?.location,
  });
  if (unread.length === 0) return;
  const command = commandText(commandFor({ ...wanted, skipsUnreadable: true }, true));
  throw new AgentError(
    'SOURCE_UNREADABLE',
    `${unread.join('; ')}. To go on with revision ${reached.revision}, run \`${command}\``,
  );
}

/** Names the limit that has removed a point, and the snapshots on both sides of a time. */
function notesOnEarlierPoint(
  { archive }: SourceTask,
  { snapshots }: PointSurvey,
  wanted: WantedPoint,
): string[] {
  const cut = archive?.state.cut;
  const ofCut = cut === undefined || wanted.by === 'now' ? [] : [windowCutText(cut)];
  if (wanted.by !== 'time') return ofCut;
  const dated = snapshots
    .filter((each) => canBeLatest(each) && undatedKind(each) === undefined)
    .sort((a, b) => a.takenAt.localeCompare(b.takenAt));
  const isBefore = ({ takenAt }: SnapshotManifest): boolean => Date.parse(takenAt) <= wanted.atMs;
  const sides = { before: dated.findLast(isBefore), after: dated.find((each) => !isBefore(each)) };
  return [
    ...ofCut,
    ...Object.entries(sides).flatMap(([side, near]) =>
      near === undefined ? [] : `the nearest snapshot ${side} it is ${near.id}`,
    ),
  ];
}

async function surveyAndCompare(
  task: SourceTask,
  { hosts, wanted, view }: PointRequest,
): Promise<ProvenSurvey> {
  const all = await surveyPoints(task, { hosts, wanted }, lacksKey(task) ? NO_STORE : view());
  const compared = await compareEnds(task, all);
  if (compared !== 'forked') return compared;
  const afterFork = await surveyHosts(task.planner, task.without, task.signal);
  return { survey: await surveyPoints(task, { hosts: afterFork, wanted }, all.store), notes: [] };
}

async function reachIn(task: SourceTask, survey: ChosenSurvey, request: PointRequest): Promise<Found> {
  return await withOtherSources(task, survey, async (left, problems) => {
    const source = chooseSource(left, request);
    if (source.from === 'newest') return await reachNewest(task, left, source, request);
    const failed = problems.map((problem) => `The first way to this point failed: ${problem}.`);
    if (source.from !== 'log to time')
      return {
        manifest: await reachRevision(task, left, source, request),
        holders: [task.planner.coordinator],
        warnings: failed,
      };
    const found = await reachTime(task, left, source);
    return { ...found, warnings: [...failed, ...found.warnings] };
  });
}

/** Lets the agent take a new base, if the difference is in the history of its member. */
function askForBase({ archive }: SourceTask, gap: AgentError): AgentError {
  const { clusterId, origin } = archive?.state.chain ?? {};
  const [source, difference] = [sourceIn(gap), differenceIn(gap)];
  if (difference !== undefined && source.clusterId === clusterId && (source.origin ?? origin) === origin)
    archive?.doubt(difference.index);
  return gap;
}

/** Returns advice on how to fetch a point from the store, if the task has no key for it. */
export async function adviceForStore(
  task: SourceTask,
  request: PointRequest,
  reachedRevision: number,
): Promise<string[]> {
  if (!lacksKey(task)) return [];
  const all = await surveyPoints(task, request, request.view());
  try {
    return findInStore(
      all,
      { ...request, mayBeForeign: true, commandFor: fetchPointCommand },
      reachedRevision,
    );
  } catch (error) {
    const hasStore = all.snapshots.some((manifest) => holdersOf(all, manifest).length === 0);
    return hasStore ? [`With the off-site store, which needs the secret key: ${messageOf(error)}`] : [];
  }
}

function findInStore(all: PointSurvey, wish: PointRequest, reachedRevision: number): string[] {
  const survey = withinHistory(all, wish);
  const way = `but only the secret key opens it. Run \`${commandText(fetchPointCommand(wish.wanted))}\``;
  if (wish.wanted.by === 'now') {
    const revisionIn = (each: ChosenSurvey): number => revisionAfter(each, each.newest);
    const ofHosts = withinHistory(withoutStore(survey), { ...wish, wanted: { by: 'now' }, isDefault: true });
    // The store must also be ahead of the hosts: a running cluster has gone on since the point.
    const isNewer = revisionIn(survey) > Math.max(reachedRevision, revisionIn(ofHosts));
    const silent =
      survey.store.problem && `The off-site store was not read: ${survey.store.problem.message}.`;
    return isNewer ? [`The off-site store has newer writes, ${way}`] : [silent ?? []].flat();
  }
  const source = chooseSource(survey, wish);
  if ('refusal' in source) throw source.refusal;
  if (source.from !== 'refused cut') return [`The off-site store has this point, ${way}`];
  // A snapshot that a host has needs no advice, because the refusal itself names it.
  if (holdersOf(survey, source.snapshot).length > 0) return [];
  return [`In the off-site store, ${cutAdvice(source, fetchPointCommand)}`];
}

function cutAdvice(
  { snapshot, revision }: { readonly snapshot: SnapshotManifest; readonly revision: number },
  commandFor: (point: WantedPoint) => NextCommand,
): string {
  const command = commandText(commandFor({ by: 'revision', revision, snapshot: snapshot.id }));
  const later = `with the users, roles, leases and alarms of revision ${snapshot.revision}`;
  return `snapshot ${snapshot.id} has its keys, ${later}. To accept that, run \`${command}\``;
}

async function reachRevision(
  task: SourceTask,
  survey: PointSurvey,
  source: Extract<Source, { revision: number }>,
  { commandFor }: PointRequest,
): Promise<SnapshotManifest> {
  const { points, onProgress, signal } = task;
  const manifest = 'snapshot' in source ? source.snapshot : source.base.manifest;
  const holders = holdersOf(survey, manifest);
  if (source.from === 'refused cut') {
    const advice = cutAdvice(source, (point) => commandFor(point, holders.length === 0));
    const found = `the log does not lead to revision ${source.revision}`;
    throw new AgentError('POINT_UNAVAILABLE', `${found}. The later ${advice}`);
  }
  return await usingBase(manifest, async () => {
    const base = await bringHere(task, manifest, holders);
    const { revision } = source;
    if ('snapshot' in source)
      return await makePointSnapshot(points, { base, cutAt: revision, onProgress }, signal);
    const { route } = source;
    const runs = readChain(route.pieces, { ...logStartOf(base), lastIndex: route.lastIndex }, signal);
    return await makePointSnapshot(
      points,
      { base, runs, target: { revision }, runsAfter: runsOf(route, signal), onProgress },
      signal,
    );
  });
}

function warningsIfEmpty({ store }: SourceTask, { revision }: SnapshotManifest): string[] {
  return revision <= 1 && store !== undefined ? [EMPTY_POINT] : [];
}

function warningsAbout(manifest: SnapshotManifest, survey: PointSurvey): string[] {
  const ended = findEnd(
    manifest,
    recordsOfHosts(survey.hosts.assessment).ended.filter(({ revision }) => revision > 1),
  );
  const { clusterId = 'unknown', note } = manifest;
  const discarded = `This point is from cluster ${clusterId}. It has writes that a restore or an undo discarded, and lacks those of the present cluster.`;
  return [
    ...(ended === undefined ? [] : [fromEndedText(ended)]),
    ...(survey.lineage(manifest) === 'discarded' ? [discarded] : []),
    ...(note !== undefined && pointRecordOf(manifest) !== undefined ? [note] : []),
  ];
}
