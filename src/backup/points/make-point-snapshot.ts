import { randomBytes } from 'node:crypto';
import { rename, stat } from 'node:fs/promises';
import { AgentError } from '../../base/agent-error.ts';
import type { IncludedFiles } from '../../formats/included-files.ts';
import { MADE_FOR_POINT, pointRecordOf } from '../../formats/point-snapshot.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import type { ReplayRun, ReplayTarget } from '../../host/temporary-etcd/replay-types.ts';
import { requireSound, type SoundKeyspace } from '../catalog/check-structure.ts';
import { isVerified } from '../catalog/grade.ts';
import { appendTrailer } from '../take/pinned-copy.ts';
import { cutSnapshot } from './cut-snapshot.ts';
import type { OnPointProgress, PointContext } from './point-context.ts';
import { pointManifest, type MadePoint } from './point-manifest.ts';
import { replayLog } from './replay-log.ts';
import { shrinkDatabase } from './shrink-database.ts';

export type PointToMake = {
  /** A verified snapshot in the catalog of this host. */
  readonly base: SnapshotManifest;
  /** The time of the point. Default: that of the mark after the last entry, or else that of the base. */
  readonly atMs?: number | undefined;
  readonly onProgress?: OnPointProgress | undefined;
} & (
  | { readonly runs: AsyncIterable<ReplayRun>; readonly target: ReplayTarget }
  /** Cuts the keys of the base back to this revision. Users and leases stay as they are. */
  | { readonly cutAt: number }
);

/** A database without a trailer, and what is known about it. */
interface Written extends Pick<MadePoint, 'madeFrom' | 'atMs' | 'logEnd' | 'note'> {
  readonly revision: number;
  readonly expected?: Pick<SoundKeyspace, 'keyCount' | 'hashKv'>;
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
  const { catalog, agent, clock, log } = context;
  const { base, onProgress = () => undefined } = point;
  if (!isVerified(base))
    throw new AgentError(
      'SNAPSHOT_UNVERIFIED',
      `a point in time needs a verified snapshot, but ${base.id} has the grade ${base.grade}`,
    );
  if ('cutAt' in point && point.cutAt === base.revision) return base;
  const known = await findStored(context, madeFromOf(point));
  if (known !== undefined) return known;
  using _lock = catalog.use(base.id);
  const draft = await catalog.createDraft();
  try {
    const { revision, expected, ...written } = await write(
      context,
      { ...point, onProgress },
      draft.path,
      signal,
    );
    // Search for a stored point again, because the end of the log is known only after the replay.
    const stored = await findStored(context, written.madeFrom);
    if (stored !== undefined) return stored;
    const toFinish = { path: draft.path, revision, expected, baseBytes: base.sizeBytes, onProgress };
    const file = await finish(context, toFinish, signal);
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

async function findStored(
  { catalog }: PointContext,
  madeFrom: string | undefined,
): Promise<SnapshotManifest | undefined> {
  if (madeFrom === undefined) return undefined;
  const all = await catalog.list();
  const stored = all.find((one) => isVerified(one) && pointRecordOf(one)?.madeFrom === madeFrom);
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
): Promise<Written> {
  const { base, atMs, onProgress } = point;
  if ('cutAt' in point) {
    const revision = point.cutAt;
    const cut = await cutSnapshot(context, { base, revision, to, onProgress }, signal);
    return { ...cut, revision, atMs, madeFrom: cutText(base, revision) };
  }
  const { runs, target } = point;
  await using replayed = await replayLog(context, { base, runs, target, onProgress }, signal);
  await rename(replayed.database, to);
  const { index, term, revision, committedRevision } = replayed;
  const madeFrom = replayText(base, target === 'end' ? { index } : target);
  const written = { revision, madeFrom, atMs: atMs ?? replayed.atMs ?? Date.parse(base.takenAt) };
  if (committedRevision === undefined) return written;
  // The text names the term, because another leader can have other entries at the same indices.
  const logEnd = { term, index, committedRevision };
  return { ...written, logEnd, madeFrom: `${madeFrom}, from a member in term ${term}` };
}

interface FileToFinish extends Pick<Written, 'revision'> {
  readonly expected: Written['expected'];
  readonly path: string;
  readonly baseBytes: number;
  readonly onProgress: OnPointProgress;
}

/** Verifies a written database, and appends its trailer. */
async function finish(
  context: PointContext,
  { path, revision, expected, baseBytes, onProgress }: FileToFinish,
  signal: AbortSignal,
): Promise<Pick<MadePoint, 'sha256' | 'sizeBytes' | 'keyspace'>> {
  const { verifier, threadProgram, stallMs, clock } = context;
  const { size: totalBytes } = await stat(path);
  const reporting = (phase: string) => (bytes: number) => {
    onProgress({ phase, bytes, totalBytes });
  };
  const verify = async (wanted: Written['expected']): Promise<SoundKeyspace> => {
    const verification = await verifier.verifyKeyspace(path, { signal, onBytes: reporting('verifying') });
    const sound = requireSound('the new snapshot', verification);
    requireExpected(sound, revision, wanted);
    return sound;
  };
  let keyspace = await verify(expected);
  if (await shrinkDatabase(context, { path, keyspace, baseBytes }, signal)) keyspace = await verify(keyspace);
  const hashing = { threadProgram, stallMs, clock, signal, onBytes: reporting('hashing') };
  const { sha256, sizeBytes } = await appendTrailer({ path, bodyBytes: keyspace.sizeBytes }, hashing);
  return { sha256, sizeBytes, keyspace };
}

function requireExpected(
  { facts, keyCount, hashKv }: SoundKeyspace,
  revision: number,
  expected: Written['expected'],
): void {
  const describe = (at: number, state = { keyCount, hashKv }): string =>
    `revision ${at} with ${state.keyCount} keys and HashKV ${state.hashKv.hash}`;
  const [found, wanted] = [describe(facts.revision), describe(revision, expected)];
  if (found !== wanted)
    throw new AgentError('REPLAY_MISMATCH', `the new snapshot has ${found}, expected ${wanted}`);
}

/** Returns the included files of the base. If they cannot be read, the snapshot goes without. */
async function includedFilesOf(
  { catalog, log }: PointContext,
  base: SnapshotManifest,
  { sha256 }: SnapshotManifest,
): Promise<IncludedFiles | undefined> {
  try {
    const files = await catalog.includedFiles(base.id);
    return files && { ...files, snapshotSha256: sha256 };
  } catch (error) {
    log.warn(
      { err: error, base: base.id },
      'the snapshot of a point in time lacks the included files of its base',
    );
    return undefined;
  }
}
