import { rm } from 'node:fs/promises';
import { AgentError } from '../../../base/errors/agent-error.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { withVerification } from './grade.ts';
import type { Verifier } from './verifier.ts';
import { verifyStoredKeyspace } from './verify-file.ts';

/**
 * Verifies the structure of a downloaded file, and compares its content with the manifest. The caller
 * has already compared the SHA-256.
 *
 * @returns The manifest with the new verification.
 * @throws {AgentError} `SNAPSHOT_DAMAGED`. The file is removed then.
 */
export async function verifyDownload(
  { clock, verifier }: { readonly clock: Clock; readonly verifier: Verifier },
  manifest: SnapshotManifest,
  path: string,
  signal: AbortSignal,
): Promise<SnapshotManifest> {
  const verdict = await verifyStoredKeyspace(verifier, path, manifest, { signal });
  if ('refusal' in verdict) {
    const { code, message, details } = verdict.refusal;
    // Otherwise the next download would continue this file.
    await rm(path);
    throw new AgentError(code, `the downloaded copy of ${manifest.id} is damaged: ${message}`, { details });
  }
  return withVerification(manifest, {
    grade: manifest.hasTrailer ? 'hashed' : 'raw',
    at: new Date(clock.now()).toISOString(),
    by: 'SHA-256 and structure verified after download',
  });
}
