import { rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Catalog } from '../../../backup/catalog/catalog.ts';
import { fetchIncludedFiles } from '../../../backup/peers/included-transfer.ts';
import { requireFreeSpace } from '../../../base/disks/free-space.ts';
import { hashFile, type OnBytes } from '../../../base/encodings/hash-file.ts';
import { AgentError, asAgentError, messageOf } from '../../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../../base/errors/error-codes.ts';
import { copyFileDurably } from '../../../base/files/copy-file.ts';
import { pathExists } from '../../../base/files/directories.ts';
import { removeDurably, renameDurably } from '../../../base/files/durable-file.ts';
import { fileFingerprint } from '../../../base/files/file-fingerprint.ts';
import { LARGE_SYNC_STEP_BYTES } from '../../../base/files/write-fully.ts';
import type { ThreadProgram } from '../../../base/threads/run-in-thread.ts';
import type { RestorePlan } from '../../../formats/recovery/plan.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import type { Mesh } from '../../../mesh/mesh.ts';
import { protectedPath } from '../operation/layout.ts';
import { isPlannedFile } from '../plan/choose-snapshot.ts';
import type { SnapshotSource } from './host-context.ts';

/** Downloads a file from a peer to `toPath` and checks its SHA-256. Resumes an earlier download. */
export type DownloadFile = Mesh['download'];

interface SourceOptions {
  readonly plan: RestorePlan;
  readonly self: string;
  readonly catalog: Catalog;
  readonly call: CallAgent;
  readonly download: DownloadFile;
  readonly threadProgram: ThreadProgram;
  /** Where a received file stays if this host does not store the snapshot. */
  readonly stagingPath: string;
}

const MANIFEST_TIMEOUT_MS = 30_000;
/** Long enough for any file. If the peer stops, its link closes and the request fails earlier. */
const VERIFY_TIMEOUT_MS = 24 * 3_600_000;

/** Errors that mean that a snapshot file is damaged. */
const DAMAGED_FILE = new Set<ErrorCode>([
  'SNAPSHOT_HASH_MISMATCH',
  'SNAPSHOT_DAMAGED',
  'SNAPSHOT_NOT_A_DATABASE',
]);
/** Errors of a download after which the holder must verify its own file. */
const MAYBE_DAMAGED_AT_HOLDER = new Set<ErrorCode>([...DAMAGED_FILE, 'STORAGE_CORRUPTED']);

/**
 * Provides the snapshot of the plan from the catalog of this host. If the snapshot is missing there, `fetch` downloads it
 * from a host that has it.
 *
 * Each host compares the SHA-256 of the whole file once: a receiver during the download, and a host that keeps the
 * snapshot during the copy, unless it has just verified the file. The structure was verified when the snapshot was stored,
 * and is the same for the same bytes.
 */
export function planSnapshotSource(options: SourceOptions): SnapshotSource {
  const { plan, catalog } = options;
  const stagingPath = (): string => protectedPath(options.stagingPath);
  const { snapshot } = plan.decided;
  let verified: FoundFile | undefined;
  const find = async (): Promise<FoundFile | undefined> => {
    if (await pathExists(stagingPath())) return await fileAt(stagingPath());
    const stored = await catalog.list().catch(() => []);
    const manifest = stored.find(({ id }) => id === snapshot.id);
    return isPlannedFile(manifest, snapshot) ? await fileAt(catalog.pathOf(snapshot.id)) : undefined;
  };
  return {
    locate: async () => (await find())?.path,
    fetch: async (signal, onBytes) => {
      await fetchFromHolders(options, signal, (bytes) => {
        onBytes(bytes, snapshot.sizeBytes);
      });
      verified = await find();
    },
    use: () => catalog.use(snapshot.id),
    verify: async (signal, onBytes) => {
      const found = await find();
      if (found !== undefined && isSameFile(found, verified)) return;
      const progress: OnBytes = (bytes) => {
        onBytes(bytes, snapshot.sizeBytes);
      };
      if (found?.path === stagingPath()) await verifyReceived(options, signal, progress);
      // Otherwise a damaged file would look like a snapshot that etcd cannot serve.
      else if (isTestedHere(options) && (await catalog.verifiedFiles.findRecent(snapshot)) === undefined)
        await verifyInCatalog(options, signal, progress);
      verified = found;
    },
    findDamage: async (signal) => {
      const found = await find();
      const verify = found?.path === stagingPath() ? verifyReceived : verifyInCatalog;
      await verify(options, signal, () => undefined);
    },
    place: async (path, signal, onBytes) => {
      const found = await find();
      if (found === undefined) throw changedFile(snapshot);
      if (found.path === stagingPath()) {
        if (!isSameFile(found, verified)) throw changedFile(snapshot);
        await renameDurably(found.path, path);
        return;
      }
      await copyFromCatalog(options, path, signal, (bytes) => {
        onBytes(bytes, snapshot.sizeBytes);
      });
    },
  };
}

async function copyFromCatalog(
  options: SourceOptions,
  path: string,
  signal: AbortSignal,
  onBytes: OnBytes,
): Promise<void> {
  const { plan, catalog, threadProgram: fullSpeedIn } = options;
  const { snapshot } = plan.decided;
  const verification = await catalog.verifiedFiles.findRecent(snapshot);
  const hash = verification === undefined;
  const copy = await copyFileDurably(catalog.pathOf(snapshot.id), path, {
    signal,
    hash,
    onBytes,
    fullSpeedIn,
  });
  // Checks again, because the file can change during the copy.
  if (!hash && verification === (await catalog.verifiedFiles.findRecent(snapshot))) return;
  if ((copy.sha256 ?? (await hashFile(path, signal, onBytes)).sha256) === snapshot.sha256) return;
  await rm(path);
  // Finds the damage, and gives the snapshot the grade `failed`.
  await verifyInCatalog(options, signal, onBytes);
  throw changedFile(snapshot);
}

function changedFile({ id }: { readonly id: string }): AgentError {
  return new AgentError('SNAPSHOT_HASH_MISMATCH', `${id} was changed or replaced during the restore`);
}

interface FoundFile {
  readonly path: string;
  readonly fingerprint: string;
}

async function fileAt(path: string): Promise<FoundFile> {
  return { path, fingerprint: fileFingerprint(await stat(path, { bigint: true })) };
}

function isSameFile(a: FoundFile, b: FoundFile | undefined): boolean {
  return a.path === b?.path && a.fingerprint === b.fingerprint;
}

async function verifyInCatalog(
  { plan, catalog }: SourceOptions,
  signal: AbortSignal,
  onBytes: OnBytes,
): Promise<void> {
  const { snapshot } = plan.decided;
  const manifest = await catalog.verify(snapshot.id, signal, onBytes);
  if (!isPlannedFile(manifest, snapshot))
    throw wrongHash(
      `${snapshot.id} on this host`,
      `${manifest.sha256} and grade ${manifest.grade}`,
      snapshot,
    );
}

/** Verifies a file that was received before the agent started again. Removes a damaged one, so that it is fetched again. */
async function verifyReceived(
  { plan, stagingPath }: SourceOptions,
  signal: AbortSignal,
  onBytes: OnBytes,
): Promise<void> {
  const { snapshot } = plan.decided;
  const path = protectedPath(stagingPath);
  const { sha256 } = await hashFile(path, signal, onBytes);
  if (sha256 === snapshot.sha256) return;
  await removeDurably(path);
  throw wrongHash(`the received copy of ${snapshot.id}`, sha256, snapshot);
}

function wrongHash(what: string, found: string, { sha256 }: { readonly sha256: string }): AgentError {
  return new AgentError(
    'SNAPSHOT_HASH_MISMATCH',
    `${what} has SHA-256 ${found}; the plan expects SHA-256 ${sha256}`,
  );
}

async function fetchFromHolders(
  options: SourceOptions,
  signal: AbortSignal,
  onBytes: OnBytes,
): Promise<void> {
  const { plan, catalog } = options;
  const { snapshot, holders } = plan.decided;
  const problem = await problemOf(catalog);
  const isStored = isTestedHere(options) && problem === undefined;
  // The download has its own name, because the agent can be fetching the same snapshot as a copy.
  const toPath = isStored
    ? `${catalog.incomingPath(snapshot.id)}.restore`
    : protectedPath(options.stagingPath);
  await requireFreeSpace(dirname(toPath), snapshot.sizeBytes);
  let left = holdersInTurn(options);
  let last: AgentError | undefined;
  // A failed download continues from the next holder. Only the second round waits for a holder.
  for (const endsAtFirstFailure of left.length > 1 ? [true, false] : [false]) {
    const retryable: string[] = [];
    for (const peer of left) {
      last = await fetchFrom(options, peer, { toPath, isStored, endsAtFirstFailure, signal, onBytes });
      if (last === undefined) return;
      if (last.retryable) retryable.push(peer);
    }
    left = retryable;
  }
  if (last !== undefined) throw last;
  const here = problem === undefined ? 'is missing here' : `cannot be read here (${problem})`;
  throw new AgentError(
    'SNAPSHOT_UNKNOWN',
    `${snapshot.id} ${here}, and the plan names no other host that has it (holders: ${holders.join(', ')})`,
  );
}

/** Returns the other hosts that have the snapshot. Each receiver begins with a different one. */
function holdersInTurn({ plan, self }: SourceOptions): string[] {
  const { holders, hosts } = plan.decided;
  const others = holders.filter((holder) => holder !== self);
  const receivers = hosts.map(({ agent }) => agent).filter((agent) => !holders.includes(agent));
  const first = Math.max(0, receivers.indexOf(self)) % Math.max(1, others.length);
  return [...others.slice(first), ...others.slice(0, first)];
}

interface Fetch {
  readonly toPath: string;
  /** Whether this host stores the snapshot in its catalog. */
  readonly isStored: boolean;
  readonly endsAtFirstFailure: boolean;
  readonly signal: AbortSignal;
  readonly onBytes: OnBytes;
}

/** @returns Why the holder did not provide the file, or `undefined` if it did. */
async function fetchFrom(
  options: SourceOptions,
  peer: string,
  { isStored, ...transfer }: Fetch,
): Promise<AgentError | undefined> {
  const { id, sizeBytes, sha256 } = options.plan.decided.snapshot;
  const { signal, toPath } = transfer;
  try {
    const manifest = await manifestAt(options, peer, signal);
    await options.download({
      ...transfer,
      syncStepBytes: LARGE_SYNC_STEP_BYTES,
      peer,
      fileId: id,
      expected: { sizeBytes, sha256 },
    });
    if (!isStored) return undefined;
    await options.catalog.adoptFile({ manifest, from: peer }, toPath, signal);
    // The restore does not need them. The next look for copies tries again, and logs a failure.
    await fetchIncludedFiles(options, { id, peer }, signal).catch(() => false);
    return undefined;
  } catch (error) {
    signal.throwIfAborted();
    const failure = asAgentError(error, 'TRANSFER_FAILED');
    if (!MAYBE_DAMAGED_AT_HOLDER.has(failure.code)) return failure;
    return await verifyAtHolder(options, peer, failure, signal);
  }
}

/** Whether this host runs the test restore, which reads the snapshot from the catalog. */
function isTestedHere({ plan, self }: SourceOptions): boolean {
  const { testRestore } = plan.decided;
  return testRestore?.action === 'run' && testRestore.agent === self;
}

/** Returns why the snapshot directory cannot be used. */
async function problemOf(catalog: Catalog): Promise<string | undefined> {
  try {
    await catalog.list();
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

/**
 * Asks a holder to verify its own file after it sent a damaged one. If the holder's file is
 * damaged, the holder stops offering it, even if this operation ends before the holder verifies its
 * snapshot.
 *
 * @returns The error that the holder found, or `failure` if its file is not damaged.
 */
async function verifyAtHolder(
  { plan, call }: SourceOptions,
  peer: string,
  failure: AgentError,
  signal: AbortSignal,
): Promise<AgentError> {
  try {
    const { id } = plan.decided.snapshot;
    await call(peer, 'snapshot.verify', { id }, { timeoutMs: VERIFY_TIMEOUT_MS, signal });
    return failure;
  } catch (error) {
    signal.throwIfAborted();
    const found = asAgentError(error);
    return DAMAGED_FILE.has(found.code) ? found : failure;
  }
}

async function manifestAt(
  { plan, call }: SourceOptions,
  peer: string,
  signal: AbortSignal,
): Promise<SnapshotManifest> {
  const { id, sha256 } = plan.decided.snapshot;
  const options = { timeoutMs: MANIFEST_TIMEOUT_MS, signal };
  const manifest = await call(peer, 'snapshot.manifest', { id }, options);
  if (manifest.sha256 === sha256) return manifest;
  throw new AgentError('SNAPSHOT_UNKNOWN', `${peer} has a different file named ${id}`);
}
