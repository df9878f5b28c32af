import type { LogArchive } from '../../backup/archive/log-archive.ts';
import { requireSound } from '../../backup/catalog/verify/check-structure.ts';
import { findLoginProblem } from '../../backup/catalog/verify/find-login-problem.ts';
import { proveLog } from '../../backup/points/prove-log.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { WAL_BYTES } from '../../etcd/wal/records/segments.ts';
import { PASSED_GATE } from '../../formats/snapshot/gate-rehearsal.ts';
import type { LogProof } from '../../formats/snapshot/log-proof.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { isUntested } from '../../host/discovery/programs/etcd-release.ts';
import { type EtcdPrograms, findPrograms } from '../../host/temporary-etcd/find-programs.ts';
import { openScratch, scratchRoot } from '../../host/temporary-etcd/scratch.ts';
import { refuseNewerSnapshot } from '../restore/plan/plan-versions.ts';
import { bootSnapshot, type BootedSnapshot, type Conditions } from './boot-snapshot.ts';
import { compareServed, type Expected } from './compare-served.ts';
import type { TestRestoreContext, OnTestRestoreProgress } from './context.ts';

export interface TestRestoreRequest {
  /** An ID, or `latest` for the newest verified snapshot. */
  readonly id: string;
  /**
   * A restore waits for the test. It has verified the file and the login, and needs the disk more
   * than the member does.
   */
  readonly isForRestore?: boolean;
  readonly allowNewerSnapshot?: boolean;
  /** Default: the limits of the member on this host, and no alarms. */
  readonly conditions?: Conditions;
  /** With it, the test also proves the log that leads to the snapshot. */
  readonly archive?: Pick<LogArchive, 'doubt' | 'state' | 'source' | 'lookNow'> | undefined;
}

export interface TestRestoreReport {
  /** With the new grade. */
  readonly manifest: SnapshotManifest;
  readonly etcdVersion: string;
  readonly booted: BootedSnapshot;
  /** Why this agent could not log in to a cluster that is restored from the snapshot. */
  readonly loginProblem?: AgentError;
  readonly logProof?: LogProof;
  readonly durationMs: number;
}

/**
 * Tests that a stored snapshot can be restored. Verifies the file, restores it into a scratch
 * directory, starts a temporary etcd on the result, and compares revision, key count and HashKV. On
 * success, the snapshot gets the grade `booted`. A rejected login does not change the grade, because
 * the data is intact. Nor does a failed proof of the log. Removes all files of the test.
 *
 * @throws {AgentError} `SNAPSHOT_UNBOOTABLE`, `SNAPSHOT_DAMAGED` or the errors of `Catalog.verify`
 *   after giving the snapshot the grade `failed`. Other errors, such as `TEST_RESTORE_UNAVAILABLE`,
 *   do not change the grade.
 */
export async function runTestRestore(
  context: TestRestoreContext,
  request: TestRestoreRequest,
  signal: AbortSignal,
  onProgress: OnTestRestoreProgress,
): Promise<TestRestoreReport> {
  const { catalog, clock, log } = context;
  const startedMs = clock.now();
  const { id } = await catalog.get(request.id);
  using _lock = catalog.use(id);
  const manifest = await verifyFirst(context, { ...request, id }, signal, onProgress);
  const { allowNewerSnapshot = false, isForRestore = false } = request;
  const programs = await findProgramsFor(manifest, context, allowNewerSnapshot, signal);
  const expected = await expectedOf(context, manifest, signal);
  const conditions = request.conditions ?? {
    limits: await context.limits(signal),
    alarms: { carried: manifest.alarms, action: 'disarm' },
  };
  log.info({ id, etcd: programs.etcd, limits: conditions.limits }, 'test restore started');
  const booted = await bootAndCompare(
    context,
    { manifest, programs, expected, isForRestore, onProgress, ...conditions },
    signal,
  );
  const verified = await catalog.recordVerification(id, {
    grade: 'booted',
    by: `test restore on etcd ${programs.etcd.version}: ${COMPARED[booted.readFrom]}`,
  });
  log.info({ id, durationMs: Math.max(0, clock.now() - startedMs) }, 'test restore passed');
  const loginProblem = isForRestore ? {} : await checkLogin(context, id, signal);
  const logProof = await checkLog(context, { ...request, tested: verified, onProgress }, signal);
  return {
    manifest: verified,
    etcdVersion: programs.etcd.version,
    booted,
    durationMs: Math.max(0, clock.now() - startedMs),
    ...loginProblem,
    ...logProof,
  };
}

const COMPARED = {
  etcd: `revision, key count and HashKV match${PASSED_GATE}`,
  file: 'revision, key count and HashKV match in the database file',
} as const;

async function checkLogin(
  { catalog, verifier, login, log }: TestRestoreContext,
  id: string,
  signal: AbortSignal,
): Promise<Pick<TestRestoreReport, 'loginProblem'>> {
  const data = { verifier, path: catalog.pathOf(id), name: `snapshot ${id}`, log };
  const loginProblem = await findLoginProblem(data, login, signal);
  if (loginProblem === undefined) return {};
  log.warn({ id, err: loginProblem }, 'a restore from this snapshot would fail: the agent cannot log in');
  return { loginProblem };
}

interface LogToCheck extends Pick<TestRestoreRequest, 'archive'> {
  readonly tested: SnapshotManifest;
  readonly onProgress: OnTestRestoreProgress;
}

async function checkLog(
  { points }: TestRestoreContext,
  { archive, tested, onProgress }: LogToCheck,
  signal: AbortSignal,
): Promise<Pick<TestRestoreReport, 'logProof'>> {
  if (archive === undefined) return {};
  // The snapshot can be newer than the last look.
  await archive.lookNow(signal);
  const logProof = await proveLog(points, { tested, source: archive.source, onProgress }, signal);
  if (logProof.outcome === 'failed') archive.doubt(archive.state.lastIndex ?? 0);
  return { logProof };
}

/** Finds a damaged file before the restore, because etcd reports it less clearly. */
async function verifyFirst(
  { catalog }: TestRestoreContext,
  { id, isForRestore = false }: TestRestoreRequest,
  signal: AbortSignal,
  onProgress: OnTestRestoreProgress,
): Promise<SnapshotManifest> {
  const manifest = await catalog.get(id);
  if (isForRestore) return manifest;
  return await catalog.verify(id, signal, (bytes) => {
    onProgress({ phase: `verifying ${id}`, bytes, totalBytes: manifest.sizeBytes });
  });
}

/** Returns the facts from the manifest. Reads the file if the manifest does not have them all. */
async function expectedOf(
  { verifier, catalog }: TestRestoreContext,
  manifest: SnapshotManifest,
  signal: AbortSignal,
): Promise<Expected> {
  const { id, revision, leaseCount, keyCount, hashKv } = manifest;
  const leases = leaseCount === undefined ? {} : { leaseCount };
  if (keyCount !== undefined && hashKv !== undefined) return { revision, keyCount, hashKv, ...leases };
  const verification = requireSound(id, await verifier.verifyKeyspace(catalog.pathOf(id), { signal }));
  return { revision, keyCount: verification.keyCount, hashKv: verification.hashKv, ...leases };
}

interface Trial extends Conditions {
  readonly manifest: SnapshotManifest;
  readonly programs: EtcdPrograms;
  readonly expected: Expected;
  readonly isForRestore: boolean;
  readonly onProgress: OnTestRestoreProgress;
}

async function bootAndCompare(
  context: TestRestoreContext,
  { expected, ...boot }: Trial,
  signal: AbortSignal,
): Promise<BootedSnapshot> {
  const { id, sizeBytes } = boot.manifest;
  await using scratch = await openScratch(scratchRoot(context.catalog.directory), sizeBytes + WAL_BYTES);
  let outcome = await bootSnapshot({ context, scratch: scratch.path, ...boot }, signal);
  if (!('refusal' in outcome)) {
    const refusal = compareServed(expected, outcome.served);
    if (refusal === undefined) return outcome;
    outcome = { refusal };
  }
  // The verification can be an hour old. If only this file is damaged, the copies on other hosts
  // must stay usable.
  if (boot.isForRestore) await context.catalog.readFile(id, signal, () => Promise.resolve());
  const { version } = boot.programs.etcd;
  if (isUntested(version)) {
    const cause = outcome.refusal;
    throw new AgentError(
      'TEST_RESTORE_UNAVAILABLE',
      `etcd ${version} is newer than the releases tested with this agent, and may need another data format. A restore with it would fail in the same way: ${cause.message}`,
      { cause },
    );
  }
  throw await context.catalog.markFailed(id, outcome.refusal, { ofContent: true });
}

/**
 * Finds the etcd that a restore of this snapshot would start on this host.
 *
 * @throws {AgentError} `TEST_RESTORE_UNAVAILABLE` if it is missing, or if the snapshot is from a
 *   newer etcd; `CANCELLED`.
 */
async function findProgramsFor(
  manifest: SnapshotManifest,
  { launch, agent, runningVersion }: TestRestoreContext,
  allowNewerSnapshot: boolean,
  signal: AbortSignal,
): Promise<EtcdPrograms> {
  const programs = await findPrograms(launch, await runningVersion(signal), signal);
  try {
    refuseNewerSnapshot({ allowNewerSnapshot }, manifest, [{ agent, etcdVersion: programs.etcd.version }]);
    return programs;
  } catch (cause) {
    throw new AgentError('TEST_RESTORE_UNAVAILABLE', asAgentError(cause).message, { cause });
  }
}
