import { AgentError } from '../../../base/errors/agent-error.ts';
import { sizeOf } from '../../../base/files/if-present.ts';
import { changedText, trailerText } from '../../../base/text/hash-mismatch.ts';
import type { ThreadOptions } from '../../../base/threads/run-in-thread.ts';
import type { KeyspaceVerification } from '../../../etcd/mvcc/verify/verify-keyspace.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { checkStructure } from './check-structure.ts';
import { verifiedFacts, type VerifiedFacts } from './database-facts.ts';
import type { TrailerCheck } from './trailer-hash.ts';
import { damageOrThrow, type FileVerification, type Verifier } from './verifier.ts';

/** The facts from a file that matches its manifest, or the error that describes the differences. */
export type StoredFileCheck = { readonly facts: VerifiedFacts } | { readonly refusal: AgentError };

/**
 * Verifies a stored file and compares it with its manifest: size, SHA-256, trailer, structure and
 * etcd's facts. Rejects only if the file cannot be read to its end, like `Verifier`.
 */
export async function verifyStoredFile(
  verifier: Verifier,
  path: string,
  manifest: SnapshotManifest,
  options: ThreadOptions,
): Promise<StoredFileCheck> {
  const sizeBytes = await sizeOf(path);
  if (sizeBytes === undefined) return hashMismatch(['the file is missing']);
  if (sizeBytes !== manifest.sizeBytes) {
    return hashMismatch([`the size is ${sizeBytes} bytes, expected ${manifest.sizeBytes}`]);
  }
  return checkStoredFile(await verifier.verifyFile(path, options), manifest);
}

/** Compares the result of `Verifier.verifyFile` with the manifest. */
export function checkStoredFile(
  { bytes, keyspace }: FileVerification,
  manifest: SnapshotManifest,
): StoredFileCheck {
  const keyspaceCheck = checkKeyspace(keyspace, manifest);
  const problems = bytesProblems(bytes, manifest);
  if (problems.length === 0) return keyspaceCheck;
  return hashMismatch(problems, 'refusal' in keyspaceCheck ? keyspaceCheck.refusal : undefined);
}

/**
 * Like `verifyStoredFile`, but only for structure and etcd's facts. The caller has already compared
 * size and SHA-256.
 */
export async function verifyStoredKeyspace(
  verifier: Verifier,
  path: string,
  manifest: SnapshotManifest,
  options: ThreadOptions,
): Promise<StoredFileCheck> {
  return checkKeyspace(await verifier.verifyKeyspace(path, options).catch(damageOrThrow), manifest);
}

function bytesProblems(found: TrailerCheck, manifest: SnapshotManifest): string[] {
  if (found.sha256 !== manifest.sha256) return [changedText('the file', found.sha256, manifest.sha256)];
  return manifest.hasTrailer && !found.trailerFits ? [trailerText('the file', found)] : [];
}

/** @param structure - Adds the place of the damage to the message. */
function hashMismatch(problems: readonly string[], structure?: AgentError): StoredFileCheck {
  const all = structure === undefined ? problems : [...problems, structure.message];
  const details = structure?.details ?? {};
  return { refusal: new AgentError('SNAPSHOT_HASH_MISMATCH', all.join('; '), { details }) };
}

function checkKeyspace(
  verification: KeyspaceVerification | AgentError,
  manifest: SnapshotManifest,
): StoredFileCheck {
  const keyspace = checkStructure(verification);
  if (keyspace instanceof AgentError) return { refusal: keyspace };
  const facts = verifiedFacts(keyspace);
  const problems = differences(facts, manifest);
  if (problems.length === 0) return { facts };
  return { refusal: new AgentError('SNAPSHOT_DAMAGED', problems.join('; ')) };
}

/**
 * Ignores fields that the manifest does not have. Manifests from earlier releases have fewer
 * fields.
 */
function differences(found: VerifiedFacts, manifest: SnapshotManifest): string[] {
  const names = ['revision', 'compactRevision', 'consistentIndex', 'keyCount'] as const;
  const problems = names
    .filter((name) => manifest[name] !== undefined && found[name] !== manifest[name])
    .map((name) => `${name} is ${found[name] ?? 'unknown'}, expected ${manifest[name] ?? ''}`);
  const expected = manifest.hashKv;
  if (expected !== undefined && found.hashKv.hash !== expected.hash)
    problems.push(`HashKV is ${found.hashKv.hash}, expected ${expected.hash}`);
  return problems;
}
