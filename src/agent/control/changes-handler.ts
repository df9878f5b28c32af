import { hasSameName } from '../../backup/archive/piece-names.ts';
import { canBeLatest } from '../../backup/catalog/verify/grade.ts';
import { chooseCluster } from '../../backup/changes/choose-cluster.ts';
import { chooseRevisions } from '../../backup/changes/choose-revisions.ts';
import { WriteTimes } from '../../backup/changes/log-marks.ts';
import {
  RevisionWalk,
  replaysOf,
  type FileToWalk,
  type RouteToReplay,
} from '../../backup/changes/walk-revisions.ts';
import { chainsOf, sinceLastEnd, type Chain } from '../../backup/histories/group-files.ts';
import { findHistory, recordsOfHost } from '../../backup/histories/map-histories.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { lastTimeOf, routesOf } from '../../backup/points/point-bases.ts';
import type { PointContext } from '../../backup/points/point-context.ts';
import { asAgentError } from '../../base/errors/agent-error.ts';
import { limitGarbage } from '../../base/tasks/limit-garbage.ts';
import { orTimeout } from '../../base/time/time-limit.ts';
import { localIdentity } from '../../etcd/data-directory/local-identity.ts';
import { databaseOf } from '../../etcd/data-directory/paths.ts';
import { compareHistories, historyIdOf } from '../../formats/cluster/history.ts';
import type { ChangeRecord, ChangesQuery, ChangesResult, KeyChange } from '../../formats/log/changes.ts';
import { committedRevisionOf } from '../../formats/snapshot/committed-revision.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { endedText } from '../../health/advice/problems/history-problems.ts';
import { gatherLog } from '../../recovery/sources/gather-log.ts';
import type { ControlContext, ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { sourcesOf } from '../parts/planner.ts';

const STATUS_TIMEOUT_MS = 3000;
/** etcd writes puts to its database after 100 ms. */
const COMMIT_WAIT_MS = 300;
/** In JSON, a byte of a key takes up to six. A `data` line has at most 512 KiB. */
const RECORD_BYTES = 64 << 10;
const CHANGE_BYTES = 8;

export function changesHandler(
  parts: AgentParts,
  points: PointContext,
): Pick<ControlHandlers, 'changes.list'> {
  return { 'changes.list': (query, context) => listChanges(parts, points, query, context) };
}

async function listChanges(
  parts: AgentParts,
  points: PointContext,
  query: ChangesQuery,
  { signal, onProgress, sendData }: ControlContext,
): Promise<ChangesResult> {
  const { formerId, firstRevision, note, restoredAtMs } = chooseCluster(parts.history.record, query);
  const problems = note === undefined ? [] : [note];
  const onProblem = (problem: string): void => void problems.push(problem);
  const { clusterId, member, runningRevision }: Member =
    formerId === undefined ? await findMember(parts, points, onProblem, signal) : { clusterId: formerId };
  const own = await readChains(parts, clusterId, onProblem, signal);
  const chains = chooseListed(parts, own, formerId === undefined ? clusterId : undefined);
  const pieces = chains.flatMap((chain) => chain.pieces);
  const snapshots = sinceLastEnd(chains.flatMap((chain) => chain.snapshots));
  for (const each of parts.history.openHistories)
    onProblem(`the list lacks the writes of ${endedText(each)}`);
  const stored = snapshots.map((manifest) => fileOf(parts, manifest));
  const files = member === undefined ? stored : [member, ...stored];
  const replays = replaysOf(routesOf(chains, snapshots));
  const { afterRevision, lastRevision } = await chooseRevisions({ pieces, snapshots }, query, signal);
  const knownRevision = runningRevision ?? Math.max(0, ...files.map(({ revision }) => revision));
  const possibleRevision =
    runningRevision ?? Math.max(knownRevision, ...replays.map((r) => r.revisionAtMost));
  const send = (record: ChangeRecord): Promise<void> => sendData(Buffer.from(JSON.stringify(record)));
  await using times = new WriteTimes(pieces, signal);
  await new RevisionWalk(
    points,
    {
      files,
      replays,
      prefixes: query.prefixes,
      onProblem,
      onProgress,
      afterRevision: Math.max(afterRevision, firstRevision),
      lastRevision: Math.min(lastRevision, possibleRevision),
      onChanges: (changes) => sendChanges(changes, times, send),
      onGap: async (gap) => {
        // The log has only an upper bound of its last revision.
        if (gap.firstRevision <= knownRevision || gap.lastRevision < possibleRevision) await send({ gap });
      },
    },
    signal,
  ).run();
  const restorable = restorableOf(stored, replays);
  return { followsLog: parts.archive !== undefined, restorable, restoredAtMs, problems };
}

function restorableOf(
  stored: readonly FileToWalk[],
  replays: readonly RouteToReplay[],
): ChangesResult['restorable'] {
  return [
    ...stored.map(({ snapshot, compactRevision, revision }) => ({
      snapshot,
      firstRevision: Math.max(0, compactRevision),
      lastRevision: revision,
    })),
    ...replays.map(({ base, revisionAtMost }) => ({
      firstRevision: base.revision,
      lastRevision: revisionAtMost,
    })),
  ];
}

interface Member {
  readonly clusterId: string | undefined;
  readonly member?: FileToWalk;
  readonly runningRevision?: number | undefined;
}

/** Leaves out a member with the data of another cluster, such as a fenced one. */
async function findMember(
  { config, etcd, history, stray, clock }: AgentParts,
  { verifier }: PointContext,
  onProblem: (problem: string) => void,
  signal: AbortSignal,
): Promise<Member> {
  const status = await etcd.status(orTimeout(signal, STATUS_TIMEOUT_MS)).catch(() => undefined);
  const own = status ?? (await localIdentity(config.etcd, signal));
  const { clusterId = own?.clusterId } = history.record;
  if (own === undefined || own.clusterId !== clusterId || (await stray.isStray(signal))) {
    onProblem('this host has no data of the present cluster, so the newest writes can be missing');
    return { clusterId };
  }
  const runningRevision = status?.revision;
  const [name, path] = ['the database of the member', databaseOf(config.etcd.dataDir)];
  try {
    let facts = await verifier.readFacts(path, signal);
    if (isBehind(facts, status)) {
      await clock.sleep(COMMIT_WAIT_MS, signal);
      facts = await verifier.readFacts(path, signal);
    }
    const { compactRevision, revision } = facts;
    return { clusterId, runningRevision, member: { name, path, compactRevision, revision } };
  } catch (error) {
    signal.throwIfAborted();
    onProblem(`cannot read ${name}: ${asAgentError(error).message}`);
    return { clusterId, runningRevision };
  }
}

async function readChains(
  parts: AgentParts,
  clusterId: string | undefined,
  onProblem: (problem: string) => void,
  signal: AbortSignal,
): Promise<Chain<Piece>[]> {
  const { archive, catalog, history } = parts;
  await archive?.lookNow(signal);
  const { pieces, silent } = await gatherLog(sourcesOf(parts), {}, signal);
  if (archive !== undefined)
    for (const { name, problem } of silent) onProblem(`cannot read the log of ${name}: ${problem}`);
  const snapshots = (await catalog.list()).filter(canBeLatest);
  return chainsOf({ snapshots, pieces }, recordsOfHost(history.record)).filter(
    (chain) => chain.clusterId === clusterId,
  );
}

/**
 * Returns the history of the member, or the last one of a former cluster. At most one.
 *
 * @param presentId - Missing for a former cluster.
 */
function chooseListed(
  { archive, history }: AgentParts,
  own: readonly Chain<Piece>[],
  presentId: string | undefined,
): Chain<Piece>[] {
  const { present: recorded, ended = [] } = history.record.histories ?? {};
  const present = archive?.state.chain ?? recorded;
  if (present === undefined || present.clusterId !== presentId)
    return own.toSorted((a, b) => (lastTimeOf(b) ?? 0) - (lastTimeOf(a) ?? 0)).slice(0, 1);
  const canBePresent = (chain: Chain): boolean =>
    compareHistories(chain, present) === 'unknown' &&
    !ended.some((each) => hasSameName(each, { ...present, origin: chain.origin }));
  const chain = findHistory(own, historyIdOf(present)) ?? own.find(canBePresent);
  return chain === undefined ? [] : [chain];
}

function fileOf({ catalog }: AgentParts, manifest: SnapshotManifest): FileToWalk {
  const { id, compactRevision = -1 } = manifest;
  const revision = committedRevisionOf(manifest);
  return { name: id, snapshot: id, path: catalog.pathOf(id), compactRevision, revision };
}

async function sendChanges(
  changes: readonly KeyChange[],
  times: WriteTimes,
  send: (record: ChangeRecord) => Promise<void>,
): Promise<void> {
  let record: { atMs: number | undefined; changes: KeyChange[] } = { atMs: undefined, changes: [] };
  let sizeBytes = 0;
  for (const change of changes) {
    const [revision, , key] = change;
    const atMs = await times.of(revision);
    if (atMs !== record.atMs || sizeBytes >= RECORD_BYTES) {
      if (record.changes.length > 0) await send(record);
      [record, sizeBytes] = [{ atMs, changes: [] }, 0];
    }
    record.changes.push(change);
    sizeBytes += CHANGE_BYTES + key.length;
  }
  if (record.changes.length > 0) await send(record);
  limitGarbage();
}

/** etcd writes its file in batches. */
function isBehind(
  file: { readonly revision: number },
  running: { readonly revision: number } | undefined,
): boolean {
  return running !== undefined && file.revision < running.revision;
}
