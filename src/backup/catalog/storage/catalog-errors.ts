import { AgentError } from '../../../base/errors/agent-error.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';

/** The error for an ID that is not stored. */
export function unknownSnapshot(id: string): AgentError {
  return new AgentError('SNAPSHOT_UNKNOWN', `no snapshot ${JSON.stringify(id.slice(0, 150))} on this host`);
}

/** The error for a download whose ID is stored with other bytes. */
export function takenId(downloaded: SnapshotManifest, stored: SnapshotManifest): AgentError {
  return new AgentError(
    'STORAGE_TAKEN',
    `${downloaded.id} is already stored with SHA-256 ${stored.sha256}, but the download has ${downloaded.sha256}`,
  );
}
