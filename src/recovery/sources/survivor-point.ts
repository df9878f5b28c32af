import { logStartOf } from '../../backup/catalog/ranking/base-index.ts';
import { canBeLatest } from '../../backup/catalog/verify/grade.ts';
import { chainsOf } from '../../backup/histories/group-files.ts';
import { recordsOfHost } from '../../backup/histories/map-histories.ts';
import { hasWrite } from '../../backup/pieces/entry-kinds.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { readChain } from '../../backup/pieces/read-chain.ts';
import type { Reach } from '../../backup/points/choose-point.ts';
import { jointOf } from '../../backup/points/joints.ts';
import { routesOf, type Route } from '../../backup/points/point-bases.ts';
import { makeSurvivorSnapshot } from '../../backup/points/survivor-snapshot.ts';
import { describeHashes, isDoubted } from '../../backup/take/compare-hashes.ts';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { localIdentity } from '../../etcd/data-directory/local-identity.ts';
import { memberPathsOf } from '../../etcd/data-directory/paths.ts';
import { compareHistories } from '../../formats/cluster/history.ts';
import type { SurvivorRequest } from '../../formats/log/point.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { MemberLog } from '../../health/assessment/members/member-logs.ts';
import { reachOf } from './choose-source.ts';
import { basesForProof, doubtOfSurvivor, findSurvivor } from './choose-survivor.ts';
import { gatherLog } from './gather-log.ts';
import { lastEntryOf, REPLAY_TIMEOUT_MS } from './member-end.ts';
import { holdersOf, storedPart } from './point-survey.ts';
import { lacksKey, type SourceTask } from './source-task.ts';
import { viewStore } from './view-store.ts';
import type { ChosenSurvey } from './within-history.ts';

// The database of a member that has survived has the writes that a replay would need minutes for.

/** The point and its host, or why the log must be replayed. */
type FromSurvivor =
  | { readonly manifest: SnapshotManifest; readonly holders: readonly string[]; readonly term: number }
  | { readonly warnings: readonly string[] };

/** Lets the host of the survivor store its database with all later entries. Throws only after an abort. */
export async function reachSurvivor(
  task: SourceTask,
  survey: ChosenSurvey,
  newest: SnapshotManifest,
): Promise<FromSurvivor> {
  const reach = reachOf(survey, newest);
  const log = reach && findSurvivor(survey, reach.base.manifest);
  if (reach === undefined || log === undefined || !(await isWrittenSince(task, reach, log)))
    return { warnings: [] };
  try {
    const doubt = doubtOfSurvivor(survey, log);
    if (doubt !== undefined) throw new AgentError('POINT_UNAVAILABLE', doubt);
    return await askSurvivor(task, survey, reach, log);
  } catch (error) {
    task.signal.throwIfAborted();
    return { warnings: [`The restore does not use the database of ${log.agent}: ${messageOf(error)}.`] };
  }
}

/** Without a write since the base of the proof, that snapshot is as new as the database. */
async function isWrittenSince({ signal }: SourceTask, reach: Reach<Piece>, log: MemberLog): Promise<boolean> {
  const [{ manifest }] = basesForProof(reach);
  if (log.revisionAtMost > manifest.revision) return true;
  const range = { ...logStartOf(manifest), lastIndex: reach.lastIndex };
  return await hasWrite(readChain(reach.route?.pieces ?? [], range, signal)).catch(() => true);
}

async function askSurvivor(
  task: SourceTask,
  survey: ChosenSurvey,
  reach: Reach<Piece>,
  log: MemberLog,
): Promise<FromSurvivor> {
  const { planner, signal } = task;
  const last = await lastEntryOf(reach, signal);
  const request = {
    bases: basesForProof(reach).map(({ manifest }) => ({
      base: manifest,
      holders: [...holdersOf(survey, manifest)],
    })),
    ...(last && { joint: jointOf(last) }),
  };
  const made = { holders: [log.agent], term: Math.max(log.lastTerm, last?.term ?? 0) };
  if (log.agent === planner.coordinator) return { ...made, manifest: await storeOwnDatabase(task, request) };
  task.onProgress({ phase: `copying and verifying the database of ${log.agent}` });
  const limits = { timeoutMs: REPLAY_TIMEOUT_MS, signal };
  return { ...made, manifest: await planner.call(log.agent, 'member.point', request, limits) };
}

/**
 * Stores the database of this host's member, with all later entries, as a point.
 *
 * @throws {AgentError} `POINT_UNAVAILABLE`, and the errors of `makeSurvivorSnapshot`.
 */
export async function storeOwnDatabase(
  task: SourceTask,
  { bases, joint }: SurvivorRequest,
): Promise<SnapshotManifest> {
  const { directories, catalog, points, onProgress, signal } = task;
  const base = bases.at(-1)?.base;
  const own = await localIdentity(directories, signal);
  if (base === undefined || own === undefined || own.clusterId !== base.clusterId)
    throw new AgentError('POINT_UNAVAILABLE', 'it is from another cluster');
  const { disagreement } = task.agreement.state;
  if (disagreement?.clusterId === own.clusterId && isDoubted(disagreement, own.memberId))
    throw new AgentError('POINT_UNAVAILABLE', `its member is disputed: ${describeHashes(disagreement)}`);
  const route = (await findRoutes(task, base, ({ lastIndex }) => lastIndex >= (joint?.index ?? 0))).at(-1);
  if (route === undefined) throw new AgentError('POINT_UNAVAILABLE', 'no file of the log shows its history');
  // The point gets the included files of a snapshot on this host.
  const local = (await catalog.list()).find(
    (each) => canBeLatest(each) && compareHistories(each, base) !== 'other',
  );
  const like = { ...base, id: (local ?? base).id, memberId: own.memberId, memberName: task.memberName };
  const files = memberPathsOf(directories);
  return await makeSurvivorSnapshot(points, { files, like, route, joint, bases, onProgress }, signal);
}

/** Returns the stretches in the history of a base. Asks the store only if the hosts have too little. */
export async function findRoutes(
  task: SourceTask,
  base: SnapshotManifest,
  isEnough: (route: Route<Piece>) => boolean,
): Promise<Route<Piece>[]> {
  const routesWith = async (store: ReturnType<typeof storedPart>): Promise<Route<Piece>[]> => {
    const { pieces } = await gatherLog(task, { store, without: task.without }, task.signal);
    const chains = chainsOf({ snapshots: [base], pieces }, recordsOfHost(task.history.record));
    return routesOf(
      chains.filter(({ snapshots }) => snapshots.includes(base)),
      [base],
    );
  };
  const ofHosts = await routesWith(undefined);
  if (ofHosts.some(isEnough) || task.store === undefined || lacksKey(task)) return ofHosts;
  return await routesWith(storedPart(await viewStore(task, { by: 'now' }), 'all'));
}
