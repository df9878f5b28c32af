import { AgentError } from '../../../base/errors/agent-error.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import type { SnapshotDirectoryReader, SnapshotEntry } from './snapshot-directory.ts';

type LatestOf = (manifests: readonly SnapshotManifest[], place: string) => Promise<SnapshotManifest>;

export interface StoredSnapshot {
  readonly id: string;
  readonly path: string;
  readonly manifest?: SnapshotManifest;
  /** Why the manifest cannot be read. */
  readonly manifestProblem?: string;
}

/**
 * Finds a stored snapshot without asking the agent.
 *
 * @param which - An ID, or `latest` for the newest verified snapshot.
 * @param latestOf - Called for `latest` only, with all snapshots that have a manifest.
 * @throws {AgentError} `SNAPSHOT_UNKNOWN`. Rejects with the file system's error if the directory
 *   cannot be read.
 */
export async function findStored(
  snapshots: SnapshotDirectoryReader,
  which: string,
  latestOf: LatestOf,
): Promise<StoredSnapshot> {
  const entry = which === 'latest' ? await newestVerified(snapshots, latestOf) : await snapshots.read(which);
  if (entry === undefined) {
    throw new AgentError(
      'SNAPSHOT_UNKNOWN',
      `${snapshots.path} contains no snapshot ${JSON.stringify(which.slice(0, 150))}`,
    );
  }
  const { id } = entry;
  const path = snapshots.pathOf(id);
  return 'manifest' in entry
    ? { id, path, manifest: entry.manifest }
    : { id, path, manifestProblem: entry.problem };
}

async function newestVerified(
  snapshots: SnapshotDirectoryReader,
  latestOf: LatestOf,
): Promise<SnapshotEntry> {
  const entries = (await snapshots.list()).filter((entry) => entry.state === 'readable');
  const manifests = entries.map(({ manifest }) => manifest);
  const manifest = await latestOf(manifests, `in ${snapshots.path}`);
  return { state: 'readable', id: manifest.id, manifest };
}
