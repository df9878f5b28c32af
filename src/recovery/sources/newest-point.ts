import { logStartOf } from '../../backup/catalog/ranking/base-index.ts';
import { hasWrite } from '../../backup/pieces/entry-kinds.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { readChain } from '../../backup/pieces/read-chain.ts';
import type { Reach } from '../../backup/points/choose-point.ts';
import { makePointSnapshot } from '../../backup/points/make-point-snapshot.ts';
import { lastTimeOf } from '../../backup/points/point-bases.ts';
import type { TimeReading } from '../../backup/points/read-marks.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { momentText } from '../../base/text/moment-text.ts';
import { committedRevisionOf } from '../../formats/snapshot/committed-revision.ts';
import { isPointSnapshot } from '../../formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { differenceIn } from '../../host/temporary-etcd/checkpoints.ts';
import { chooseReplay, type LongestReplay, type Source } from './choose-source.ts';
import { lastEntryOf, reachMemberEnd } from './member-end.ts';
import { bringHere, holdersOf } from './point-survey.ts';
import type { SourceTask } from './source-task.ts';
import { reachSurvivor } from './survivor-point.ts';
import { usingBase, withOtherSources } from './with-other-sources.ts';
import type { ChosenSurvey } from './within-history.ts';

/** A snapshot, and the hosts that have it. None if only the store has it. */
export interface Found {
  readonly manifest: SnapshotManifest;
  readonly holders: readonly string[];
  readonly warnings: readonly string[];
  /** For a time: what the marks say about it. */
  readonly reading?: TimeReading | undefined;
}

/**
 * Makes the newest point that can be proved. A plain restore tries the database of a member first. If the log cannot be used, returns the newest snapshot, and says why.
 *
 * @throws {AgentError} `IDENTITY_REJECTED`; `REPLAY_MISMATCH` if the replay differs from the member.
 */
export async function reachNewest(
  task: SourceTask,
  survey: ChosenSurvey,
  { snapshot: newest, hasAllWrites }: Extract<Source, { from: 'newest' }>,
  { isDefault }: { readonly isDefault?: boolean | undefined } = {},
): Promise<Found> {
  const ofSurvivor = isDefault === true ? await reachSurvivor(task, survey, newest) : { warnings: [] };
  if ('manifest' in ofSurvivor && !isBehind(ofSurvivor, newest)) return { ...ofSurvivor, warnings: [] };
  const warnings = 'warnings' in ofSurvivor ? [...ofSurvivor.warnings] : [];
  const replaying = hasAllWrites ? undefined : replayPastDifference(task, survey, newest, warnings);
  const made = await replaying?.catch((error: unknown) => {
    task.signal.throwIfAborted();
    const { code, message, details } = asAgentError(error);
    // The error names no base, so that the caller does not take an earlier point for the newest.
    const { base: _, ...difference } = details;
    if (differenceIn(error) !== undefined) throw new AgentError(code, message, { details: difference });
    if (code === 'IDENTITY_REJECTED' && task.identities.length > 0) throw error;
    warnings.push(`The log cannot be used, so this is the newest snapshot: ${message}.`);
    return undefined;
  });
  // The newest snapshot is the result if the replay failed, or has less data.
  const { manifest, holders } =
    made !== undefined && !isBehind(made, newest)
      ? made
      : { manifest: newest, holders: holdersOf(survey, newest) };
  return { manifest, holders, warnings };
}

/** The snapshot that a replay made, with the term of its last entry if that is known. */
type Made = Omit<Found, 'warnings'> & { readonly term?: number | undefined };

/** A base on a host comes first. If its replay differs, the store can have one after the difference. */
async function replayPastDifference(
  task: SourceTask,
  survey: ChosenSurvey,
  newest: SnapshotManifest,
  warnings: string[],
): Promise<Made> {
  try {
    return await replayAll(task, survey, newest, warnings);
  } catch (error) {
    if (differenceIn(error) === undefined) throw error;
    const { base, route } = chooseReplay(survey, newest).reach;
    const last = route?.bases.at(-1);
    if (last === undefined || last.index <= base.index) throw error;
    return await replayAll(task, { ...survey, snapshots: [last.manifest] }, newest, warnings).catch(() => {
      throw error;
    });
  }
}

async function replayAll(
  task: SourceTask,
  survey: ChosenSurvey,
  newest: SnapshotManifest,
  warnings: string[],
): Promise<Made> {
  let differing: number | undefined;
  return await withOtherSources(task, survey, async (left, problems) => {
    const { reach, log } = chooseReplay(left, newest);
    // After a difference, another base helps only if it leads as far.
    if (reach.lastIndex < (differing ?? 0))
      throw new AgentError('POINT_UNAVAILABLE', 'no other snapshot leads to the end');
    const ofMember = await fromMember(task, left, { reach, log });
    if ('manifest' in ofMember) return ofMember;
    const made = await usingBase(reach.base.manifest, () => fromPieces(task, left, reach)).catch(
      (error: unknown) => {
        if (differenceIn(error) !== undefined) differing = reach.lastIndex;
        throw error;
      },
    );
    warnings.push(...ofMember.warnings, ...gapWarnings(survey, reach, { problems, newest }));
    return made;
  });
}

/**
 * Replays to the end of a member's own log, or returns only warnings. Does not replay while the
 * cluster has quorum: that end can still change, and the pieces follow it within a second.
 */
async function fromMember(
  task: SourceTask,
  survey: ChosenSurvey,
  { reach, log }: LongestReplay,
): Promise<Made | Pick<Found, 'warnings'>> {
  const { quorum } = survey.hosts.assessment;
  if (log === undefined) return { warnings: [] };
  if ('value' in quorum && quorum.value) return { warnings: unfollowedWarnings(task, reach) };
  try {
    const manifest = await reachMemberEnd(task, survey, { reach, log });
    return manifest === undefined ? { warnings: [] } : { manifest, holders: [log.agent], term: log.lastTerm };
  } catch (error) {
    task.signal.throwIfAborted();
    const { message } = asAgentError(error);
    return { warnings: [`The end of the log of the member on ${log.agent} cannot be used: ${message}.`] };
  }
}

function unfollowedWarnings({ archive }: SourceTask, { route }: Reach<Piece>): string[] {
  const save = 'To have all writes of the running cluster, run `lifeboat snapshot save` first';
  return route !== undefined && archive !== undefined
    ? []
    : [`No log continues the newest snapshot. ${save}.`];
}

async function fromPieces(task: SourceTask, survey: ChosenSurvey, reach: Reach<Piece>): Promise<Made> {
  const { base, route, lastIndex } = reach;
  const { planner, points, onProgress, signal } = task;
  const holders = holdersOf(survey, base.manifest);
  if (route === undefined || lastIndex === base.index) return { manifest: base.manifest, holders };
  const read = (): ReturnType<typeof readChain> =>
    readChain(route.pieces, { ...logStartOf(base.manifest), lastIndex }, signal);
  // Elections and health checks add entries to the log of an idle cluster.
  if (holders.length > 0 && !(await hasWrite(read())))
    return { manifest: base.manifest, holders, term: await lastTermOf(reach, signal) };
  const point = {
    base: await bringHere(task, base.manifest, holders),
    runs: read(),
    target: { index: lastIndex },
    atMs: lastTimeOf(route),
    onProgress,
  };
  const manifest = await makePointSnapshot(points, point, signal);
  return { manifest, holders: [planner.coordinator], term: await lastTermOf(reach, signal) };
}

async function lastTermOf(reach: Reach<Piece>, signal: AbortSignal): Promise<number | undefined> {
  return (await lastEntryOf(reach, signal).catch(() => undefined))?.term;
}

function gapWarnings(
  { chains, hosts }: ChosenSurvey,
  { base, route, lastIndex }: Reach<Piece>,
  { problems, newest }: { readonly problems: readonly string[]; readonly newest: SnapshotManifest },
): string[] {
  const chain = chains.find(({ snapshots }) => snapshots.includes(base.manifest));
  const untilMs = lastTimeOf({ pieces: chain?.pieces.filter((piece) => piece.lastIndex > lastIndex) ?? [] });
  if (untilMs === undefined)
    return route === undefined && isOnlySource(hosts, newest)
      ? ['No log continues the newest snapshot, so this is that snapshot.']
      : [];
  const from = momentText((route && lastTimeOf(route)) ?? base.takenAtMs);
  const why = problems.length === 0 ? '' : ` (${problems.join('; ')})`;
  return [
    `The log has a gap after ${from}${why}, and no snapshot follows it. The writes from there to ${momentText(untilMs)} are missing.`,
  ];
}

/** Whether no member's log is readable, and the snapshot was not itself made from the log. */
function isOnlySource({ assessment }: ChosenSurvey['hosts'], newest: SnapshotManifest): boolean {
  return assessment.newest?.logEnd === undefined && !isPointSnapshot(newest);
}

/** Whether a replay has less data than a snapshot, not counting what a later leader replaced. */
function isBehind({ manifest, term = 0 }: Made, newest: SnapshotManifest): boolean {
  const isReplaced = term > (newest.logEnd?.term ?? Infinity);
  return manifest.revision < (isReplaced ? committedRevisionOf(newest) : newest.revision);
}
