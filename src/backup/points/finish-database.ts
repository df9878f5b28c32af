import { rename, stat } from 'node:fs/promises';
import { AgentError } from '../../base/errors/agent-error.ts';
import { runInThread } from '../../base/threads/run-in-thread.ts';
import type { IncludedFiles } from '../../formats/snapshot/included-files.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { requireSound, type SoundKeyspace } from '../catalog/verify/check-structure.ts';
import { appendTrailer } from '../take/pinned-copy.ts';
import type { OnPointProgress, PointContext } from './point-context.ts';
import type { MadePoint } from './point-manifest.ts';

interface FileToFinish {
  readonly revision: number;
  readonly expected?: Pick<SoundKeyspace, 'keyCount' | 'hashKv'> | undefined;
  readonly path: string;
  readonly baseBytes: number;
  /** See `shrinkDatabase`. */
  readonly isMemberFile?: boolean | undefined;
  readonly onProgress: OnPointProgress;
}

/** Verifies a written database, and appends its trailer. */
export async function finishDatabase(
  context: PointContext,
  { path, revision, expected, onProgress, ...origin }: FileToFinish,
  signal: AbortSignal,
): Promise<Pick<MadePoint, 'sha256' | 'sizeBytes' | 'keyspace'>> {
  const { verifier, threadProgram, stallMs, clock } = context;
  const { size: totalBytes } = await stat(path);
  const reporting = (phase: string) => (bytes: number) => {
    onProgress({ phase, bytes, totalBytes });
  };
  const verify = async (wanted: FileToFinish['expected']): Promise<SoundKeyspace> => {
    const verification = await verifier.verifyKeyspace(path, { signal, onBytes: reporting('verifying') });
    const sound = requireSound(origin.isMemberFile === true ? 'its copy' : 'the new snapshot', verification);
    requireExpected(sound, revision, wanted);
    return sound;
  };
  let keyspace = await verify(expected);
  if (await shrinkDatabase(context, { ...origin, path, keyspace }, signal)) keyspace = await verify(keyspace);
  const hashing = { threadProgram, stallMs, clock, signal, onBytes: reporting('hashing'), isUrgent: true };
  const { sha256, sizeBytes } = await appendTrailer({ path, bodyBytes: keyspace.sizeBytes }, hashing);
  return { sha256, sizeBytes, keyspace };
}

function requireExpected(
  { facts, keyCount, hashKv }: SoundKeyspace,
  revision: number,
  expected: FileToFinish['expected'],
): void {
  const describe = (at: number, state = { keyCount, hashKv }): string =>
    `revision ${at} with ${state.keyCount} keys and HashKV ${state.hashKv.hash}`;
  const [found, wanted] = [describe(facts.revision), describe(revision, expected)];
  if (found !== wanted)
    throw new AgentError('REPLAY_MISMATCH', `the new snapshot has ${found}, expected ${wanted}`);
}

/** Returns the included files of the base. If they cannot be read, the snapshot goes without. */
export async function includedFilesOf(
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

/** A database with a smaller share of free pages is not rewritten: the cluster's was as large. */
const MIN_FREE_SHARE = 0.05;
/** The cluster has run with the file of its member, so a rewrite must pay by shorter transfers. */
const MIN_FREE_SHARE_OF_MEMBER = 0.4;
/** A database that has grown by less is not rewritten, because each round adds a few pages. */
const SMALL_GROWTH_BYTES = 256 << 10;

interface DatabaseToShrink {
  readonly path: string;
  readonly keyspace: SoundKeyspace;
  readonly baseBytes: number;
  readonly isMemberFile?: boolean | undefined;
}

/**
 * Removes the free pages of a verified database that has grown. In a replay, writes are far ahead of the
 * compactions, and etcd's quota counts free pages too. So a restored cluster could refuse writes.
 *
 * @returns Whether the file was replaced.
 * @throws {AgentError} `NO_SPACE`, and the file system's error.
 */
async function shrinkDatabase(
  { catalog, threadProgram }: PointContext,
  { path, keyspace, baseBytes, isMemberFile = false }: DatabaseToShrink,
  signal: AbortSignal,
): Promise<boolean> {
  const { sizeBytes, pagesInUse, pageSizeBytes } = keyspace;
  const usedBytes = pagesInUse * pageSizeBytes;
  const freeShare =
    isMemberFile && keyspace.facts.alarms.length === 0 ? MIN_FREE_SHARE_OF_MEMBER : MIN_FREE_SHARE;
  if (sizeBytes <= Math.max(baseBytes + SMALL_GROWTH_BYTES, usedBytes / (1 - freeShare))) return false;
  await catalog.requireSpace(usedBytes);
  const to = `${path}.shrunk`;
  await runInThread(threadProgram, { job: 'rewrite-database', params: { from: path, to } }, { signal });
  await rename(to, path);
  return true;
}
