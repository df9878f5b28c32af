import { AgentError } from '../../base/errors/agent-error.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { Served } from '../../host/temporary-etcd/ask-etcd.ts';

/** Facts that a member restored from the snapshot must serve. */
export type Expected = Required<Pick<SnapshotManifest, 'revision' | 'keyCount' | 'hashKv'>> &
  Pick<SnapshotManifest, 'leaseCount'>;

/**
 * Compares the data that etcd served with the facts from the snapshot.
 *
 * @returns `SNAPSHOT_DAMAGED` with all differences, or `undefined`.
 * @throws {AgentError} `TEST_RESTORE_UNAVAILABLE` if the hashes cannot be compared, because they
 *   cover different compactions.
 */
export function compareServed(expected: Expected, served: Served): AgentError | undefined {
  const problems = [
    ...(isRevisionRight(expected, served)
      ? []
      : [`revision is ${served.revision}, expected ${expected.revision}`]),
    ...(served.keyCount === expected.keyCount
      ? []
      : [`key count is ${served.keyCount}, expected ${expected.keyCount}`]),
    ...hashProblems(expected, served),
  ];
  return problems.length === 0
    ? undefined
    : new AgentError(
        'SNAPSHOT_DAMAGED',
        `etcd serves other data than the snapshot contains: ${problems.join('; ')}`,
      );
}

/** An expired lease increases the revision. */
function isRevisionRight({ revision, leaseCount = 0 }: Expected, served: Served): boolean {
  return leaseCount > 0 ? served.revision >= revision : served.revision === revision;
}

function hashProblems({ hashKv, keyCount }: Expected, served: Served): string[] {
  // Without live keys, the HashKV covers entries that a compaction has yet to remove. etcd removes
  // them when it starts.
  if (keyCount === 0 && served.keyCount === 0) return [];
  if (served.compactRevision !== hashKv.compactRevision) {
    throw new AgentError(
      'TEST_RESTORE_UNAVAILABLE',
      `cannot compare HashKV: etcd is compacted up to revision ${served.compactRevision}, the snapshot up to ${hashKv.compactRevision}`,
    );
  }
  return served.hash === hashKv.hash
    ? []
    : [`HashKV at revision ${hashKv.revision} is ${served.hash}, expected ${hashKv.hash}`];
}
