import { stat } from 'node:fs/promises';
import { AgentError } from '../../base/agent-error.ts';
import type { IncludedFiles } from '../../formats/included-files.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { requireSound, type SoundKeyspace } from '../catalog/check-structure.ts';
import { appendTrailer } from '../take/pinned-copy.ts';
import type { OnPointProgress, PointContext } from './point-context.ts';
import type { MadePoint } from './point-manifest.ts';
import { shrinkDatabase } from './shrink-database.ts';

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
