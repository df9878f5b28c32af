import { checkFile } from '../../backup/catalog/verify/check-file.ts';
import type { FileVerification } from '../../backup/catalog/verify/verifier.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import { changedText } from '../../base/text/hash-mismatch.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';

interface ManifestOrProblem {
  readonly manifest?: Pick<SnapshotManifest, 'grade' | 'sha256'>;
  /** Why the manifest cannot be read. */
  readonly manifestProblem?: string;
}

/**
 * Returns the problems of a snapshot that make its values unreliable. Empty for a sound snapshot.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED` or `SNAPSHOT_NOT_A_DATABASE` if the file cannot be read
 *   as a database.
 */
export function problemsOf(
  verification: FileVerification,
  { manifest, manifestProblem }: ManifestOrProblem,
): string[] {
  if (verification.keyspace instanceof AgentError) throw verification.keyspace;
  const checked = checkFile(verification);
  const problems = 'refusal' in checked ? [checked.refusal.message] : [];
  if (manifestProblem !== undefined) problems.push(manifestProblem);
  if (manifest === undefined) return problems;
  const { sha256, hasTrailerSize, trailerFits } = verification.bytes;
  const isReported = hasTrailerSize && !trailerFits;
  if (sha256 !== manifest.sha256 && !isReported) {
    problems.push(changedText('the file', sha256, manifest.sha256));
  }
  if (manifest.grade === 'failed') problems.push('an earlier verification failed');
  return problems;
}
