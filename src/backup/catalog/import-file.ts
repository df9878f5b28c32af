import { randomBytes } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { AgentError, messageOf } from '../../base/agent-error.ts';
import type { Clock } from '../../base/clock.ts';
import { copyFileDurably, type FileCopy } from '../../base/files/copy-file.ts';
import type { OnBytes } from '../../base/hash-file.ts';
import { unpackFile } from '../../base/unpack-file.ts';
import { MANIFEST_VERSION, type SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { checkFile } from './check-file.ts';
import { verifiedFacts, type VerifiedFacts } from './database-facts.ts';
import { packedError, packingOf, type PackingName } from './packed-file.ts';
import type { SnapshotDirectory } from './snapshot-directory.ts';
import { makeSnapshotId } from './snapshot-id.ts';
import type { TrailerCheck } from './trailer-hash.ts';
import type { Verifier } from './verifier.ts';

export interface ImportContext {
  readonly snapshots: SnapshotDirectory;
  readonly agent: string;
  readonly clock: Clock;
  readonly verifier: Verifier;
  /** @throws {AgentError} `NO_SPACE` */
  readonly requireSpace: (sizeBytes: number) => Promise<unknown>;
}

export interface ImportRequest {
  readonly path: string;
  /** Note for the manifest. */
  readonly reason?: string;
  readonly signal: AbortSignal;
  readonly onBytes?: OnBytes;
}

const WITH_TRAILER = { grade: 'hashed', by: 'trailer and structure verified at import' } as const;
const WITHOUT_TRAILER = { grade: 'raw', by: 'structure verified at import' } as const;

/**
 * Copies a file into the snapshot directory, or unpacks it there if it is packed with gzip or zstd,
 * and verifies the copy. `takenAt` becomes the file's
 * mtime, because the file contains no time and an old state must not look new.
 *
 * @throws {AgentError} `FILE_UNREADABLE`, `FILE_PACKED`, `NO_SPACE`, and the errors of
 *   `unpackFile`, `verifyFile` and `checkFile`. The copy is removed then.
 */
export async function importFile(context: ImportContext, request: ImportRequest): Promise<SnapshotManifest> {
  const { sizeBytes, modifiedMs, packing } = await inspect(request.path);
  await context.requireSpace(sizeBytes);
  const draft = await context.snapshots.createDraft();
  try {
    const { signal } = request;
    const copy = await copyOrUnpack(request.path, draft.path, { packing, signal });
    const { bytes, facts } = await verify(context.verifier, draft.path, request);
    const verification = bytes.hasTrailerSize ? WITH_TRAILER : WITHOUT_TRAILER;
    const takenAtMs = Math.min(modifiedMs, context.clock.now());
    const { agent } = context;
    const random = randomBytes(3);
    const manifest: SnapshotManifest = {
      version: MANIFEST_VERSION,
      id: makeSnapshotId({ atMs: takenAtMs, agent, revision: facts.revision, random }),
      kind: 'imported',
      hasTrailer: bytes.hasTrailerSize,
      grade: verification.grade,
      verifications: [{ ...verification, at: new Date(context.clock.now()).toISOString() }],
      sha256: bytes.sha256,
      sizeBytes: bytes.sizeBytes,
      ...facts,
      takenAt: new Date(takenAtMs).toISOString(),
      agent,
      method: 'import',
      reflinked: copy.method === 'reflink',
      trigger: 'import',
      ...(request.reason === undefined ? {} : { note: request.reason }),
    };
    await draft.publish(manifest);
    return manifest;
  } catch (error) {
    await draft.discard();
    throw error;
  }
}

interface Inspected {
  readonly sizeBytes: number;
  readonly modifiedMs: number;
  readonly packing: PackingName | undefined;
}

async function inspect(path: string): Promise<Inspected> {
  try {
    const found = await stat(path);
    if (!found.isFile()) throw new Error('it is not a regular file');
    return { sizeBytes: found.size, modifiedMs: found.mtimeMs, packing: await packingOf(path) };
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', `cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}

async function copyOrUnpack(
  from: string,
  to: string,
  { packing, signal }: { readonly packing: PackingName | undefined; readonly signal: AbortSignal },
): Promise<{ readonly method: FileCopy['method'] }> {
  if (packing === undefined) return await copyFileDurably(from, to, { signal });
  if (packing !== 'gzip' && packing !== 'zstd') throw packedError(from, packing);
  await unpackFile(from, to, { packing, signal });
  // The content can be packed again, for example in a `.tar.gz`.
  const inner = await packingOf(to);
  if (inner !== undefined) throw packedError(from, inner);
  return { method: 'copy' };
}

async function verify(
  verifier: Verifier,
  copyPath: string,
  { path, signal, onBytes }: ImportRequest,
): Promise<{ readonly bytes: TrailerCheck; readonly facts: VerifiedFacts }> {
  const verification = await verifier.verifyFile(copyPath, {
    signal,
    ...(onBytes === undefined ? {} : { onBytes }),
  });
  const checked = checkFile(verification);
  if ('keyspace' in checked) return { bytes: verification.bytes, facts: verifiedFacts(checked.keyspace) };
  const { code, message, details } = checked.refusal;
  throw new AgentError(code, `${path}: ${message}`, { cause: checked.refusal, details });
}
