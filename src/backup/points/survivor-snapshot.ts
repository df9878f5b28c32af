import { stat } from 'node:fs/promises';
import { AgentError } from '../../base/errors/agent-error.ts';
import { writeDurably, writeTextDurably } from '../../base/files/durable-file.ts';
import { membershipKeeper } from '../../etcd/data-directory/member-builder.ts';
import { databaseIn, type MemberPaths } from '../../etcd/data-directory/paths.ts';
import type { KeyspaceFacts } from '../../etcd/mvcc/buckets/keyspace-facts.ts';
import { RequestWriter } from '../../etcd/wal/read/request-file.ts';
import type { LogPosition } from '../../etcd/wal/records/record-data.ts';
import type { Joint } from '../../formats/log/point.ts';
import type { ProofOrder } from '../../formats/log/restore-proof.ts';
import { FROM_DATABASE } from '../../formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { newerVersion } from '../../host/discovery/programs/etcd-release.ts';
import { readMemberLog } from '../../host/temporary-etcd/read-member-log.ts';
import { replayEntries } from '../../host/temporary-etcd/replay-entries.ts';
import type { Replayed } from '../../host/temporary-etcd/replay-types.ts';
import { scratchRoot } from '../../host/temporary-etcd/scratch.ts';
import { hasWrite } from '../pieces/entry-kinds.ts';
import { indexOfLink } from '../pieces/log-block.ts';
import type { Piece } from '../pieces/log-source.ts';
import { copyUnchanged } from '../take/copy-database.ts';
import { findCheckpoint, requireFittingRevision } from './fit-database.ts';
import { jointOf, readEntry, requireJoints } from './joints.ts';
import { storePoint, type WrittenPoint } from './make-point-snapshot.ts';
import { lastTimeOf, type Route } from './point-bases.ts';
import type { OnPointProgress, PointContext } from './point-context.ts';
import { proofFilesOf, readWholeLog, type WholeLog } from './proof-files.ts';

export interface Survivor {
  readonly files: MemberPaths;
  /** A snapshot of the same history, with the ID and the name of this member. */
  readonly like: SnapshotManifest;
  /** The last committed entries that any host or the store has. */
  readonly route: Route<Piece>;
  /** The point must reach this entry. */
  readonly joint: Joint | undefined;
  readonly bases: ProofOrder['bases'];
  readonly onProgress: OnPointProgress;
}

/**
 * Stores the database of this host's member, with all later entries, as a point in time. The member
 * can run, but must have no quorum. Beside the point lie the files for its proof.
 *
 * @throws {AgentError} `POINT_UNAVAILABLE` or `REPLAY_MISMATCH` if the database does not fit what
 *   the agents recorded; the errors of `copyUnchanged`, `replayEntries` and `storePoint`.
 */
export async function makeSurvivorSnapshot(
  context: PointContext,
  survivor: Survivor,
  signal: AbortSignal,
): Promise<SnapshotManifest> {
  const { like, onProgress } = survivor;
  const write = (to: string): Promise<WrittenPoint> => writePoint(context, survivor, to, signal);
  return await storePoint(context, { base: like, write, onProgress }, signal);
}

async function writePoint(
  context: PointContext,
  survivor: Survivor,
  database: string,
  signal: AbortSignal,
): Promise<WrittenPoint> {
  const { route, bases } = survivor;
  const facts = await copyDatabase(context, survivor, database, signal);
  const { consistentIndex: appliedIndex = 0 } = facts;
  const files = proofFilesOf(database);
  const { end, etcdVersion } = await saveLogEnd(
    context,
    { ...survivor, appliedIndex, to: files.logEnd },
    signal,
  );
  const log = { pieces: route.pieces, lastIndex: route.lastIndex, term: end.term, logEnd: files.logEnd };
  const state = await completeDatabase(context, { ...survivor, database, facts, log, end }, signal);
  const order: ProofOrder = { version: 1, bases, lastIndex: log.lastIndex, term: log.term };
  await writeTextDurably(files.order, JSON.stringify(order));
  const { revision, checked, committedRevision = revision } = state;
  // The text names the term, because another leader can have other entries at the same indices.
  const ofLog = `the log up to entry ${end.index} in term ${end.term}`;
  return {
    revision,
    madeFrom: `${FROM_DATABASE}${context.agent} at entry ${appliedIndex}, and ${ofLog}`,
    replayCheck: {
      checkpoints: checked.count,
      uncheckedEntries: end.index - checked.index,
      isFullyRecorded: true,
    },
    etcdVersion: newerVersion(etcdVersion, state.etcdVersion),
    atMs: lastTimeOf(route) ?? Date.parse(survivor.like.takenAt),
    ...(end.index > route.lastIndex && { logEnd: { ...end, committedRevision } }),
    isMemberFile: true,
  };
}

/** Reads the facts from the copy, because a member without quorum cannot check a login. */
async function copyDatabase(
  { catalog, verifier, threadProgram, agent }: PointContext,
  { files, like, onProgress }: Survivor,
  to: string,
  signal: AbortSignal,
): Promise<KeyspaceFacts> {
  const from = databaseIn(files.member);
  const { size: totalBytes } = await stat(from);
  await catalog.requireSpace(totalBytes);
  const onBytes = (bytes: number): void => {
    onProgress({ phase: `copying the database of ${agent}`, bytes, totalBytes });
  };
  await copyUnchanged({ from, to }, { signal, onBytes, fullSpeedIn: threadProgram });
  const { facts, membership } = await verifier.readFactsAndMembers(to, signal);
  if (!membership.members.some(({ id }) => id === like.memberId))
    throw new AgentError('POINT_UNAVAILABLE', 'it does not list the member whose log lies beside it');
  requireNoCorruption(facts);
  return facts;
}

function requireNoCorruption({ alarms }: KeyspaceFacts): void {
  if (alarms.some(({ alarm }) => alarm === 'CORRUPT'))
    throw new AgentError('POINT_UNAVAILABLE', 'it has the alarm CORRUPT');
}

/**
 * Checks that the member's log has the entries of the pieces, and saves those after them. The proof
 * needs them when the restore has replaced that log.
 *
 * @returns The last entry of both, and the release that logged the last piece.
 */
async function saveLogEnd(
  context: PointContext,
  {
    files,
    route,
    joint,
    appliedIndex,
    to,
  }: Survivor & { readonly appliedIndex: number; readonly to: string },
  signal: AbortSignal,
): Promise<{ readonly end: LogPosition; readonly etcdVersion: string | undefined }> {
  const lastRun = await readEntry(route.pieces, route.lastIndex, signal);
  const last = lastRun?.entries[0];
  if (last === undefined) throw new AgentError('POINT_UNAVAILABLE', 'the files of the log are empty');
  const applied = await lastRequestUpTo(route, Math.min(appliedIndex, last.index), signal);
  const joints = [applied, jointOf(last), joint ?? []].flat();
  const unapplied = { directory: files.wal, afterIndex: applied.index - 1 };
  let end: LogPosition | undefined;
  await writeDurably(to, async (file) => {
    const [writer, root] = [new RequestWriter(file), scratchRoot(context.catalog.directory)];
    for await (const { entries } of readMemberLog(context, { ...unapplied, scratchRoot: root }, signal)) {
      // A later leader has replaced the end of a log with an earlier term.
      const isReplaced = (entries[0]?.term ?? 0) < last.term;
      requireJoints(entries, isReplaced ? [applied] : joints);
      const later = isReplaced ? [] : entries.filter(({ index }) => index > last.index);
      await writer.append(later.map(({ request }) => request));
      const { index, term } = later.at(-1) ?? last;
      end = { index, term };
    }
  });
  if (end === undefined || end.index < appliedIndex)
    throw new AgentError('POINT_UNAVAILABLE', `the log of the member ends before its entry ${appliedIndex}`);
  if (joint !== undefined && end.index < joint.index)
    throw new AgentError('POINT_UNAVAILABLE', `its host finds no entry after ${end.index}`);
  return { end, etcdVersion: lastRun?.note?.etcdVersion };
}

/** Only a request proves a history, because each one has entries without a request. */
async function lastRequestUpTo(
  { pieces, firstIndex }: Route<Piece>,
  index: number,
  signal: AbortSignal,
): Promise<Joint> {
  const linked = index < firstIndex ? undefined : indexOfLink((await readEntry(pieces, index, signal))?.link);
  const entry = linked === undefined ? undefined : (await readEntry(pieces, linked, signal))?.entries[0];
  if (entry !== undefined) return jointOf(entry);
  throw new AgentError('POINT_UNAVAILABLE', `no file of the log shows the history of its entry ${index}`);
}

interface DatabaseToComplete extends Survivor {
  readonly database: string;
  readonly facts: KeyspaceFacts;
  readonly log: WholeLog;
  readonly end: LogPosition;
}

/** Checks the revision of the copy, and applies the later entries. Without a write, that needs no etcd. */
async function completeDatabase(
  context: PointContext,
  { database, facts, log, end, route, files }: DatabaseToComplete,
  signal: AbortSignal,
): Promise<Omit<Replayed, keyof LogPosition>> {
  const { catalog, threadProgram, verifier } = context;
  const { consistentIndex: appliedIndex = 0, revision } = facts;
  const runsAfter = (afterIndex: number): ReturnType<typeof readWholeLog> =>
    readWholeLog(log, { afterIndex }, signal);
  const lacksWrites = await hasWrite(runsAfter(appliedIndex));
  const index = lacksWrites ? appliedIndex : end.index;
  const checkpoint = await findCheckpoint(route, index, signal);
  await requireFittingRevision({ ...facts, index }, checkpoint, runsAfter(checkpoint.index));
  const from = databaseIn(files.member);
  if (!lacksWrites) {
    await membershipKeeper(threadProgram)({ database, from, logEnd: end }, signal);
    return { revision, checked: { ...checkpoint, count: 1 } };
  }
  const replay = {
    database,
    membersFrom: from,
    runs: runsAfter(appliedIndex),
    target: 'end' as const,
    scratchRoot: scratchRoot(catalog.directory),
    etcdVersion: await context.runningVersion(signal),
    requireSpace: (bytes: number) => catalog.requireSpace(bytes),
  };
  const replayed = await replayEntries(context, replay, signal);
  requireNoCorruption(await verifier.readFacts(database, signal));
  const { count } = replayed.checked;
  return { ...replayed, checked: { ...(count === 0 ? checkpoint : replayed.checked), count: count + 1 } };
}
