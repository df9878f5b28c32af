import { randomBytes } from 'node:crypto';
import { rename } from 'node:fs/promises';
import { AgentError } from '../../base/errors/agent-error.ts';
import { runInThread } from '../../base/threads/run-in-thread.ts';
import { ENDED_LEASE_SECONDS } from '../../etcd/data-directory/cut-database.ts';
import { compareHistories } from '../../formats/cluster/history.ts';
import { MADE_FOR_POINT, pointRecordOf } from '../../formats/snapshot/point-snapshot.ts';
import type { ReplayCheck, SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { ReplayRun, ReplayTarget } from '../../host/temporary-etcd/replay-types.ts';
import { requireSound, type SoundKeyspace } from '../catalog/verify/check-structure.ts';
import { isVerified } from '../catalog/verify/grade.ts';
import { checkAhead, type RunsAfter } from './check-ahead.ts';
import { finishDatabase, includedFilesOf } from './finish-database.ts';
import type { OnPointProgress, PointContext } from './point-context.ts';
import { pointManifest, type MadePoint } from './point-manifest.ts';
import { copyBase, replayLog, type ReplayedDatabase } from './replay-log.ts';

export type PointToMake = {
  /** A verified snapshot in the catalog of this host. */
  readonly base: SnapshotManifest;
  /** The time of the point. Default: that of the mark after the last entry, or else that of the base. */
  readonly atMs?: number | undefined;
  readonly onProgress?: OnPointProgress | undefined;
} & (
  | {
      readonly runs: AsyncIterable<ReplayRun>;
      readonly target: ReplayTarget;
      /** See `LogReplay`. */
      readonly lastIndex?: number | undefined;
      /** Without it, the entries after the last checkpoint stay unchecked. */
      readonly runsAfter?: RunsAfter;
    }
  /** Cuts the keys of the base back to this revision. Users and leases stay as they are. */
  | { readonly cutAt: number }
);

/** A database without a trailer, and what is known about it. */
export interface WrittenPoint extends Pick<
  MadePoint,
  'madeFrom' | 'atMs' | 'logEnd' | 'note' | 'replayCheck' | 'etcdVersion'
> {
  readonly revision: number;
  readonly expected?: Pick<SoundKeyspace, 'keyCount' | 'hashKv'>;
  /** The file is a copy of a member's own, not of a snapshot. */
  readonly isMemberFile?: boolean;
}

/**
 * Stores a point in time as an ordinary verified snapshot. Returns the stored one if this host has made
 * the same point before, and the base if it is cut at its own revision.
 *
 * @throws {AgentError} `SNAPSHOT_UNVERIFIED`, `REPLAY_MISMATCH`, and the errors of `replayLog` and
 *   `cutSnapshot`. Nothing is stored then.
 */
export async function makePointSnapshot(
  context: PointContext,
  point: PointToMake,
  signal: AbortSignal,
): Promise<SnapshotManifest> {
  const { base, onProgress = () => undefined } = point;
  if (!isVerified(base))
    throw new AgentError(
      'SNAPSHOT_UNVERIFIED',
      `a point in time needs a verified snapshot, but ${base.id} is ${base.grade}`,
    );
  if ('cutAt' in point && point.cutAt === base.revision) return base;
  const known = await findStored(context, base, {
    madeFrom: madeFromOf(point),
    unchecked: 'cutAt' in point ? undefined : 0,
  });
  if (known !== undefined) return known;
  const writeTo = (to: string): Promise<WrittenPoint> => write(context, { ...point, onProgress }, to, signal);
  return await storePoint(context, { base, write: writeTo, onProgress }, signal);
}

interface PointToStore {
  /** The point gets its history, its member and its included files. */
  readonly base: SnapshotManifest;
  readonly write: (to: string) => Promise<WrittenPoint>;
  readonly onProgress: OnPointProgress;
}

/**
 * Verifies a database and stores it as a point, unless the same point is stored.
 *
 * @throws {AgentError} `REPLAY_MISMATCH`, `SNAPSHOT_DAMAGED`, and the errors of `write`. Nothing is stored then.
 */
export async function storePoint(
  context: PointContext,
  { base, write: writeTo, onProgress }: PointToStore,
  signal: AbortSignal,
): Promise<SnapshotManifest> {
  const { catalog, agent, clock, log } = context;
  using _lock = catalog.use(base.id);
  const draft = await catalog.createDraft();
  try {
    const { revision, expected, isMemberFile, ...written } = await writeTo(draft.path);
    // Search for a stored point again, because the end of the log is known only after the replay.
    const stored = await findStored(context, base, {
      ...written,
      unchecked: written.replayCheck?.uncheckedEntries,
    });
    if (stored !== undefined) return stored;
    const toFinish = {
      path: draft.path,
      revision,
      expected,
      baseBytes: base.sizeBytes,
      isMemberFile,
      onProgress,
    };
    const file = await finishDatabase(context, toFinish, signal);
    const manifest = pointManifest({
      ...written,
      ...file,
      base,
      agent,
      nowMs: clock.now(),
      random: randomBytes(3),
    });
    await draft.publish(manifest, await includedFilesOf(context, base, manifest));
    await catalog.verifiedFiles.addPublished(manifest);
    log.info({ id: manifest.id, madeFrom: written.madeFrom }, 'made the snapshot of a point in time');
    return manifest;
  } finally {
    await draft.discard();
  }
}

/** Returns the text that identifies the data of a point. `undefined` if its end is unknown. */
function madeFromOf(point: PointToMake): string | undefined {
  if ('cutAt' in point) return cutText(point.base, point.cutAt);
  const { base, target } = point;
  return target === 'end' ? undefined : replayText(base, target);
}

function cutText({ id }: SnapshotManifest, revision: number): string {
  return `snapshot ${id}, cut back to revision ${revision}`;
}

function replayText({ id }: SnapshotManifest, target: Exclude<ReplayTarget, 'end'>): string {
  const end = 'index' in target ? `entry ${target.index}` : `revision ${target.revision}`;
  return `snapshot ${id} and the log up to ${end}`;
}

/** Returns a stored point with the same source and history, and as many unchecked entries. */
async function findStored(
  { catalog }: PointContext,
  base: SnapshotManifest,
  { madeFrom, unchecked }: { readonly madeFrom: string | undefined; readonly unchecked: number | undefined },
): Promise<SnapshotManifest | undefined> {
  if (madeFrom === undefined) return undefined;
  const all = await catalog.list();
  const stored = all
    .filter((one) => isVerified(one) && pointRecordOf(one)?.madeFrom === madeFrom)
    .find(
      (one) => one.replayCheck?.uncheckedEntries === unchecked && compareHistories(one, base) !== 'other',
    );
  // A point that is used again gets a new record, because retention counts from its time.
  return (
    stored &&
    (await catalog.recordVerification(stored.id, { grade: 'hashed', by: MADE_FOR_POINT + madeFrom }))
  );
}

async function write(
  context: PointContext,
  point: PointToMake & { readonly onProgress: OnPointProgress },
  to: string,
  signal: AbortSignal,
): Promise<WrittenPoint> {
  const { base, atMs, onProgress } = point;
  if ('cutAt' in point) {
    const revision = point.cutAt;
    const cut = await cutSnapshot(context, { base, revision, to, onProgress }, signal);
    return { ...cut, revision, atMs, madeFrom: cutText(base, revision) };
  }
  const { target, lastIndex } = point;
  const recorded = { isFullyRecorded: base.history?.index !== undefined };
  const runs = noticingOldPieces(point.runs, recorded);
  await using replayed = await replayLog(context, { base, runs, target, lastIndex, onProgress }, signal);
  const replayCheck = { ...(await countChecks(context, replayed, point.runsAfter, signal)), ...recorded };
  await rename(replayed.database, to);
  const { index, term, revision, committedRevision, etcdVersion } = replayed;
  const madeFrom = replayText(base, target === 'end' ? { index } : target);
  const written = {
    revision,
    madeFrom,
    replayCheck,
    etcdVersion,
    atMs: atMs ?? replayed.atMs ?? Date.parse(base.takenAt),
  };
  if (committedRevision === undefined) return written;
  // The text names the term, because another leader can have other entries at the same indices.
  const logEnd = { term, index, committedRevision };
  return { ...written, logEnd, madeFrom: `${madeFrom}, from a member in term ${term}` };
}

async function* noticingOldPieces(
  runs: AsyncIterable<ReplayRun>,
  check: Pick<ReplayCheck, 'isFullyRecorded'>,
): AsyncGenerator<ReplayRun> {
  for await (const run of runs) {
    if (run.note === undefined && run.mayBeUncommitted !== true) check.isFullyRecorded = false;
    yield run;
  }
}

async function countChecks(
  context: PointContext,
  replayed: ReplayedDatabase,
  runsAfter: RunsAfter | undefined,
  signal: AbortSignal,
): Promise<Omit<ReplayCheck, 'isFullyRecorded'>> {
  const { index, checked } = replayed;
  const isCheckedAhead =
    index > checked.index &&
    runsAfter !== undefined &&
    (await checkAhead(context, replayed, runsAfter, signal));
  return {
    checkpoints: checked.count + Number(isCheckedAhead),
    uncheckedEntries: isCheckedAhead ? 0 : index - checked.index,
  };
}

interface SnapshotToCut {
  /** The snapshot to cut back. It is verified, and in the catalog of this host. */
  readonly base: SnapshotManifest;
  readonly revision: number;
  /** The path for the cut database, without a trailer. The caller removes it after an error. */
  readonly to: string;
  readonly onProgress: OnPointProgress;
}

interface CutSnapshot {
  /** The key count and hash of the base at the revision. The cut must have the same. */
  readonly expected: Pick<SoundKeyspace, 'keyCount' | 'hashKv'>;
  /** Tells the operator how the cut differs from the real cluster at that revision. */
  readonly note: string;
}

/**
 * Writes the keys of a snapshot as they were at an earlier revision. Needs neither the log nor etcd.
 *
 * @throws {AgentError} `POINT_UNAVAILABLE` with the revisions that work; `NO_SPACE`; the errors of `copyBase`.
 */
async function cutSnapshot(
  context: PointContext,
  { base, revision, to, onProgress }: SnapshotToCut,
  signal: AbortSignal,
): Promise<CutSnapshot> {
  const { catalog, verifier, threadProgram } = context;
  const { compactRevision } = await verifier.readFacts(catalog.pathOf(base.id), signal);
  const oldest = Math.max(1, compactRevision);
  if (revision < oldest || revision > base.revision) {
    const why = revision < oldest ? 'has been compacted' : 'is later';
    throw new AgentError(
      'POINT_UNAVAILABLE',
      `revision ${revision} ${why}: snapshot ${base.id} has the revisions ${oldest} to ${base.revision}`,
    );
  }
  await catalog.requireSpace(base.sizeBytes);
  await copyBase(context, { base, to, onProgress }, signal);
  const onBytes = (bytes: number): void => {
    onProgress({ phase: `going back to revision ${revision}`, bytes, totalBytes: base.sizeBytes });
  };
  const expected = requireSound(base.id, await verifier.verifyKeyspace(to, { revision, signal, onBytes }));
  const job = { job: 'cut-database', params: { path: to, revision } };
  const endedLeases = (await runInThread(threadProgram, job, { signal })) as number;
  const ended = ` ${endedLeases} lease(s) had ended by then: they are back with ${ENDED_LEASE_SECONDS} s to live, so that their keys expire.`;
  const note = `The keys are those of revision ${revision}. Users, roles, leases and alarms are those of revision ${base.revision}.`;
  return { expected, note: endedLeases === 0 ? note : note + ended };
}
