import { logStartOf } from '../../backup/catalog/ranking/base-index.ts';
import { chainsOf } from '../../backup/histories/group-files.ts';
import { recordsOfHost } from '../../backup/histories/map-histories.ts';
import { hasWrite } from '../../backup/pieces/entry-kinds.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { readChain } from '../../backup/pieces/read-chain.ts';
import { chooseNewest, type Reach } from '../../backup/points/choose-point.ts';
import { jointOf, readEntry, requireJoints } from '../../backup/points/joints.ts';
import { makePointSnapshot } from '../../backup/points/make-point-snapshot.ts';
import { lastTimeOf } from '../../backup/points/point-bases.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { localIdentity } from '../../etcd/data-directory/local-identity.ts';
import { memberPathsOf } from '../../etcd/data-directory/paths.ts';
import type { Joint, MemberEndRequest } from '../../formats/log/point.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { MemberLog } from '../../health/assessment/members/member-logs.ts';
import { readMemberLog } from '../../host/temporary-etcd/read-member-log.ts';
import type { ReplayEntry, ReplayRun } from '../../host/temporary-etcd/replay-types.ts';
import { scratchRoot } from '../../host/temporary-etcd/scratch.ts';
import { gatherLog } from './gather-log.ts';
import { bringHere, holdersOf } from './point-survey.ts';
import type { SourceTask } from './source-task.ts';
import type { ChosenSurvey } from './within-history.ts';

// The pieces have only entries that were known to be committed. When a cluster dies, its last acknowledged writes are only in
// the logs of its members.

/** Limits a replay on a peer, which can take hours. The link detects a failed peer. */
export const REPLAY_TIMEOUT_MS = 24 * 3_600_000;

/**
 * Lets the host of a member store the end of its log as a snapshot. Returns `undefined` if that log is from a leader whose
 * entries the cluster has replaced.
 *
 * @throws {AgentError} `POINT_UNAVAILABLE` if nothing connects the log with the base; the errors of `replayOwnLog`.
 */
export async function reachMemberEnd(
  task: SourceTask,
  survey: ChosenSurvey,
  { reach, log }: { readonly reach: Reach<Piece>; readonly log: MemberLog },
): Promise<SnapshotManifest | undefined> {
  const { planner, signal } = task;
  const base = reach.base.manifest;
  const last = await lastEntryOf(reach, signal);
  if (last !== undefined && last.term > log.lastTerm) return undefined;
  if (last === undefined) requireSameHistory(survey, base, log);
  const self = planner.coordinator;
  const known = holdersOf(survey, base);
  // This host fetches a base that is only in the store, because no other host has the key.
  if (known.length === 0) await bringHere(task, base, []);
  const holders = known.length === 0 ? [self] : [...known];
  const request = { base, holders, ...(last === undefined ? {} : { joint: jointOf(last) }) };
  if (log.agent === self) return await replayOwnLog(task, request);
  task.onProgress({ phase: `replaying the log on ${log.agent}, which has its end` });
  return await planner.call(log.agent, 'log.replay', request, { timeoutMs: REPLAY_TIMEOUT_MS, signal });
}

/**
 * Stores a snapshot with a base, the pieces after it, and the rest of the log of this host's member.
 * Returns the base if none of these entries is a write.
 *
 * @throws {AgentError} `REPLAY_MISMATCH` if that log has other entries than the pieces; the errors of `makePointSnapshot`.
 */
export async function replayOwnLog(task: SourceTask, request: MemberEndRequest): Promise<SnapshotManifest> {
  const { directories, points, without, onProgress, signal } = task;
  const own = await localIdentity(directories, signal);
  const base = await bringHere(task, request.base, request.holders);
  const { pieces } = await gatherLog(task, { without }, signal);
  const chains = chainsOf({ snapshots: [base], pieces }, recordsOfHost(task.history.record));
  const reach = chooseNewest({ chains, snapshots: [base] }, own?.clusterId);
  if (reach === undefined)
    throw new AgentError('POINT_UNAVAILABLE', `${base.id} does not fit the log of this host's member`);
  const last = await lastEntryOf(reach, signal).catch(() => undefined);
  const joints = [request.joint, last && jointOf(last)].filter((joint) => joint !== undefined);
  if (!(await hasWrite(runsToEnd(task, reach, joints)))) return base;
  const runs = runsToEnd(task, reach, joints);
  const atMs = reach.route && lastTimeOf(reach.route);
  return await makePointSnapshot(
    points,
    { base, runs, target: 'end', lastIndex: reach.lastIndex, atMs, onProgress },
    signal,
  );
}

/** Yields the entries of the pieces up to their end or damage, then those of the member's log. */
async function* runsToEnd(
  { directories, catalog, points, signal }: SourceTask,
  { base, route, lastIndex }: Reach<Piece>,
  joints: readonly Joint[],
): AsyncGenerator<ReplayRun> {
  let reached = base.index;
  try {
    for await (const run of readChain(
      route?.pieces ?? [],
      { ...logStartOf(base.manifest), lastIndex },
      signal,
    )) {
      reached += run.entries.length;
      yield run;
    }
  } catch (error) {
    const { code, details } = asAgentError(error);
    if (code !== 'LOG_GAP' || 'isOtherStart' in details) throw error;
  }
  // The last entry of the pieces is also read from the member's log, to check that it is equal.
  const afterIndex = joints.some(({ index }) => index === reached) ? reached - 1 : reached;
  const directory = memberPathsOf(directories).wal;
  const unapplied = { directory, afterIndex, scratchRoot: scratchRoot(catalog.directory) };
  for await (const run of readMemberLog(points, unapplied, signal)) {
    requireJoints(run.entries, joints);
    const entries = run.entries.filter(({ index }) => index > reached);
    if (entries.length > 0) yield { ...run, entries };
  }
}

/** Returns the last committed entry. `undefined` without pieces. @throws {AgentError} `LOG_GAP` */
export async function lastEntryOf(
  { route, lastIndex }: Reach<Piece>,
  signal: AbortSignal,
): Promise<ReplayEntry | undefined> {
  return route && (await readEntry(route.pieces, lastIndex, signal))?.entries[0];
}

/** Throws unless the member's log surely continues the base. A cut-off leader's log may not. */
function requireSameHistory(survey: ChosenSurvey, base: SnapshotManifest, log: MemberLog): void {
  const isComplete = survey.hosts.assessment.newest?.decisiveLog !== undefined;
  const hasBase = base.memberId === log.memberId || (log.committedRevision ?? 0) >= base.revision;
  // A host must have the base: only then is it known that no member began again after it.
  if (holdersOf(survey, base).length > 0 && (isComplete || hasBase)) return;
  throw new AgentError('POINT_UNAVAILABLE', `nothing shows that it continues snapshot ${base.id}`);
}
