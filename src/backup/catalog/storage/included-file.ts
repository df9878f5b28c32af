import { join } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { writeTextDurably } from '../../../base/files/durable-file.ts';
import { formatTooNew, readStateFile, setAsideCommand } from '../../../base/files/state-file.ts';
import {
  formatIncludedFiles,
  includedFiles,
  type IncludedFiles,
} from '../../../formats/snapshot/included-files.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';

/** In the directory of a snapshot. Earlier releases ignore it, and remove it with the snapshot. */
export const INCLUDED_FILE = 'files.json';

type Snapshot = Pick<SnapshotManifest, 'id' | 'sha256'>;

/**
 * @param directory - Of one snapshot.
 * @returns `undefined` only if the snapshot has no included files.
 * @throws {AgentError} `STATE_DAMAGED`, `FORMAT_TOO_NEW`. Also throws the file system's error.
 */
export async function readIncluded(
  directory: string,
  snapshot: Snapshot,
): Promise<IncludedFiles | undefined> {
  const path = join(directory, INCLUDED_FILE);
  const found = await readStateFile(path, includedFiles);
  if (found.state === 'absent') return undefined;
  if (found.state === 'newer') throw formatTooNew(path, found.problem);
  if (found.state === 'read' && found.value.snapshotSha256 === snapshot.sha256) return found.value;
  const problem = found.state === 'read' ? `it belongs to snapshot ${found.value.snapshotId}` : found.problem;
  throw new AgentError(
    'STATE_DAMAGED',
    `${path}: ${problem}. This does not affect the data of ${snapshot.id}. Take the files from another snapshot or host, and run ${setAsideCommand(path)}`,
    { details: { path, id: snapshot.id } },
  );
}

/**
 * Writes the files durably, with mode 0600. They get the snapshot's ID, because an off-site copy can have
 * another ending than its original.
 *
 * @throws {AgentError} `STORAGE_CORRUPTED` if they belong to other data. Also throws the file system's error.
 */
export async function writeIncluded(
  directory: string,
  snapshot: Snapshot,
  files: IncludedFiles,
): Promise<void> {
  if (files.snapshotSha256 !== snapshot.sha256) {
    throw new AgentError(
      'STORAGE_CORRUPTED',
      `the included files belong to a snapshot with SHA-256 ${files.snapshotSha256}, but ${snapshot.id} has ${snapshot.sha256}`,
    );
  }
  const text = formatIncludedFiles({ ...files, snapshotId: snapshot.id });
  await writeTextDurably(join(directory, INCLUDED_FILE), text);
}
