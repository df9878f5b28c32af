import { stat } from 'node:fs/promises';
import { openVerifier, type FileVerification } from '../../../backup/catalog/verify/verifier.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { openPageFile, type PageFile } from '../../../etcd/bbolt/page-file.ts';
import type { Deletion } from '../../../etcd/mvcc/changes/find-deletions.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import type { SnapshotOrigin } from '../../../recovery/keys/compare-history.ts';
import { keySourceOf, type KeySource } from '../../../recovery/keys/key-source.ts';
import { originOfSnapshot } from '../../../recovery/keys/origin-of-snapshot.ts';
import { problemsOf } from '../../../recovery/keys/snapshot-problems.ts';
import type { Session } from '../../session.ts';
import { detectChange } from '../choose/detect-change.ts';
import { findSnapshot } from '../choose/find-snapshot.ts';

/** A verified snapshot. Open until it is disposed. */
export interface RestoreKeysSnapshot extends Disposable {
  /** The name for output. */
  readonly name: string;
  readonly file: PageFile;
  readonly manifest: SnapshotManifest | undefined;
  readonly sha256: string;
  readonly origin: SnapshotOrigin;
  /** Of the keys in `source`. */
  readonly revision: number;
  /** From `findDeletion`. It begins in the next revision. */
  readonly deletion: Deletion | undefined;
  readonly source: KeySource;
  /** Problems that the operator accepted with `--allow-damaged`. */
  readonly problems: readonly string[];
}

export interface SnapshotInput {
  readonly which: string;
  readonly revision?: number;
  readonly scratchDirectory: string;
  readonly allowDamaged: boolean;
  /** Chooses the revision, in place of `revision`. */
  readonly findDeletion?: (
    snapshot: Pick<RestoreKeysSnapshot, 'name' | 'file'>,
  ) => Promise<Deletion | undefined>;
}

/**
 * Finds the snapshot, and verifies its structure, its SHA-256 and its trailer.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`; the errors of finding and reading the file.
 */
export async function openRestoreKeysSnapshot(
  session: Session,
  { which, revision: asked, scratchDirectory, allowDamaged, findDeletion }: SnapshotInput,
  signal: AbortSignal,
): Promise<RestoreKeysSnapshot> {
  const { path, name, ...described } = await findSnapshot(session, which);
  const requireUnchanged = detectChange(path);
  const verification = await verify(session, path, signal);
  const problems = problemsOf(verification, described);
  if (problems.length > 0 && !allowDamaged) {
    throw new AgentError(
      'SNAPSHOT_DAMAGED',
      `${name}: ${problems.join('; ')}. To restore the readable keys, use --allow-damaged`,
      { details: { problems } },
    );
  }
  const file = openPageFile(path);
  try {
    const origin = originOfSnapshot(file, described.manifest?.clusterId);
    const deletion = await findDeletion?.({ name, file });
    const revision = deletion === undefined ? (asked ?? origin.revision) : deletion.firstRevision - 1;
    const source = keySourceOf(file, { scratchDirectory, revision });
    return {
      name,
      file,
      manifest: described.manifest,
      sha256: verification.bytes.sha256,
      problems,
      origin,
      revision,
      deletion,
      source: {
        keys: source.keys,
        read: (place) => {
          const found = source.read(place);
          requireUnchanged();
          return found;
        },
      },
      [Symbol.dispose]: () => {
        file.close();
      },
    };
  } catch (error) {
    file.close();
    throw error;
  }
}

async function verify(session: Session, path: string, signal: AbortSignal): Promise<FileVerification> {
  const display = session.openProgress();
  const totalBytes = (await stat(path)).size;
  display?.show({ phase: 'verifying', bytes: 0, totalBytes });
  try {
    return await openVerifier(session.surroundings.threadProgram).verifyFile(path, {
      signal,
      onBytes: (bytes) => display?.show({ phase: 'verifying', bytes, totalBytes }),
    });
  } finally {
    display?.clear();
  }
}
