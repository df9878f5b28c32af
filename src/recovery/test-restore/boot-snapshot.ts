import { randomBytes } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { checkStructure } from '../../backup/catalog/verify/check-structure.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import { copyFileDurably } from '../../base/files/copy-file.ts';
import { databaseOf, snapDirOf } from '../../etcd/data-directory/paths.ts';
import type { EtcdLimits } from '../../formats/recovery/messages.ts';
import type { PlanDecision } from '../../formats/recovery/plan.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import {
  ACCESS_DENIED,
  connected,
  readServed,
  untilServing,
  type Served,
} from '../../host/temporary-etcd/ask-etcd.ts';
import { bootEtcd, type TemporaryEtcd } from '../../host/temporary-etcd/boot-etcd.ts';
import { EtcdEnded } from '../../host/temporary-etcd/etcd-ended.ts';
import { TEMPORARY_MEMBER } from '../../host/temporary-etcd/etcd-flags.ts';
import type { EtcdPrograms } from '../../host/temporary-etcd/find-programs.ts';
import { whileEtcdWorks } from '../../host/temporary-etcd/while-etcd-works.ts';
import { rehearseGate } from '../restore/gate/rehearse-gate.ts';
import type { TestRestoreContext, OnTestRestoreProgress } from './context.ts';

const STALL_KEY = 'restore.prepareStallSeconds';

export interface BootedSnapshot {
  readonly served: Served;
  /** `file` if etcd denied access. Then the database file was read after stopping etcd. */
  readonly readFrom: 'etcd' | 'file';
}

/** `SNAPSHOT_DAMAGED`, or `SNAPSHOT_UNBOOTABLE` if etcd starts only without the snapshot. */
interface RefusedSnapshot {
  readonly refusal: AgentError;
}

/** How the restored cluster will run. */
export interface Conditions {
  readonly limits: EtcdLimits;
  readonly alarms: PlanDecision['alarms'];
}

interface Boot extends Conditions {
  readonly context: TestRestoreContext;
  readonly programs: EtcdPrograms;
  readonly manifest: SnapshotManifest;
  readonly scratch: string;
  readonly isForRestore: boolean;
  readonly onProgress: OnTestRestoreProgress;
}

/**
 * Restores the snapshot into the scratch directory, starts a temporary etcd on the result, and
 * reads its data. Then runs the checks of the acceptance gate, if etcd accepts the login.
 *
 * @throws {AgentError} Errors that do not concern the snapshot: `TEST_RESTORE_UNAVAILABLE` if etcd
 *   cannot run or does not respond, and the errors of `copyFileDurably`, `buildMember` and
 *   `rehearseGate`.
 */
export async function bootSnapshot(
  boot: Boot,
  signal: AbortSignal,
): Promise<BootedSnapshot | RefusedSnapshot> {
  const { onProgress, programs } = boot;
  const dataDir = join(boot.scratch, 'data');
  await restore(boot, dataDir, signal);
  onProgress({ phase: `starting a temporary etcd ${programs.etcd.version}` });
  try {
    return await serve(boot, dataDir, signal);
  } catch (error) {
    if (!(error instanceof EtcdEnded)) throw error;
    return { refusal: await explainEnd(boot, error, signal) };
  }
}

async function restore(
  { context, manifest, isForRestore, onProgress }: Boot,
  dataDir: string,
  signal: AbortSignal,
): Promise<void> {
  const snapDir = snapDirOf(dataDir);
  await mkdir(snapDir, { recursive: true, mode: 0o700 });
  await copyFileDurably(context.catalog.pathOf(manifest.id), databaseOf(dataDir), {
    signal,
    fullSpeedIn: isForRestore ? context.points.threadProgram : undefined,
    onBytes: (bytes) => {
      onProgress({ phase: 'restoring into a scratch directory', bytes, totalBytes: manifest.sizeBytes });
    },
  });
  const { name, peerUrl } = TEMPORARY_MEMBER;
  const token = `lifeboat-test-restore-${randomBytes(12).toString('hex')}`;
  const cluster = { token, members: [{ name, peerUrls: [peerUrl] }] };
  await context.buildMember({ dataDir, name, cluster }, signal);
}

async function serve(
  boot: Boot,
  dataDir: string,
  signal: AbortSignal,
): Promise<BootedSnapshot | RefusedSnapshot> {
  const { context, programs, scratch, manifest, limits, alarms } = boot;
  const { clock, stallMs } = context;
  const { launcher, etcd: program } = programs;
  const directory = join(scratch, 'run');
  await using etcd = await bootEtcd({ program: program.path, launcher, directory, dataDir, limits, clock });
  const access = { endpoint: etcd.endpoint, auth: context.login.auth, clock };
  const served = await whileEtcdWorks(
    { etcd, stallMs, stallKey: STALL_KEY, clock },
    signal,
    async (watched) => {
      const read = await readServed(access, manifest.revision, watched);
      if (read !== ACCESS_DENIED)
        await connected(access, (client) => rehearseGate({ etcd: client, alarms, clock }, watched));
      return read;
    },
  );
  if (served !== ACCESS_DENIED) return { served, readFrom: 'etcd' };
  return await readDatabaseFile(boot, { etcd, dataDir }, signal);
}

interface RunningEtcd {
  readonly etcd: TemporaryEtcd;
  readonly dataDir: string;
}

/** Stops etcd and reads the data from its database file. */
async function readDatabaseFile(
  { context, onProgress, manifest }: Boot,
  { etcd, dataDir }: RunningEtcd,
  signal: AbortSignal,
): Promise<BootedSnapshot | RefusedSnapshot> {
  if (!(await etcd.stop(signal))) {
    throw new AgentError(
      'TEST_RESTORE_UNAVAILABLE',
      `the temporary etcd did not stop: ${await etcd.errorLines()}`,
    );
  }
  const totalBytes = manifest.sizeBytes;
  const path = databaseOf(dataDir);
  const verification = await context.verifier.verifyKeyspace(path, {
    signal,
    onBytes: (bytes) => {
      onProgress({ phase: 'reading the database of the temporary etcd', bytes, totalBytes });
    },
  });
  const sound = checkStructure(verification);
  if (sound instanceof AgentError) {
    return {
      refusal: new AgentError(sound.code, `the database after etcd ran on it: ${sound.message}`, {
        cause: sound,
      }),
    };
  }
  const { facts, keyCount, hashKv } = sound;
  if (facts.revision > manifest.revision) {
    throw new AgentError(
      'TEST_RESTORE_UNAVAILABLE',
      `leases expired during the test, and authentication prevents reading revision ${manifest.revision}`,
    );
  }
  const { hash, compactRevision } = hashKv;
  return { served: { revision: facts.revision, keyCount, hash, compactRevision }, readFrom: 'file' };
}

/**
 * Finds out whether the snapshot made etcd end, by starting the same etcd with an empty data
 * directory.
 *
 * @returns `SNAPSHOT_UNBOOTABLE` if etcd starts without the snapshot.
 * @throws {AgentError} `TEST_RESTORE_UNAVAILABLE` if it does not start either, or if it was killed.
 */
async function explainEnd(boot: Boot, ended: EtcdEnded, signal: AbortSignal): Promise<AgentError> {
  const { how, message } = ended;
  const version = boot.programs.etcd.version;
  const problem = `etcd ${version} does not run on the restored data. ${message}`;
  if (how.startsWith('signal ')) throw new AgentError('TEST_RESTORE_UNAVAILABLE', problem, { cause: ended });
  const problemWithout = await testEmptyStart(boot, signal);
  if (problemWithout === undefined) return new AgentError('SNAPSHOT_UNBOOTABLE', problem, { cause: ended });
  throw new AgentError(
    'TEST_RESTORE_UNAVAILABLE',
    `${problem}\nIt does not start with an empty data directory either: ${problemWithout}`,
    {
      cause: ended,
    },
  );
}

/**
 * Starts the same etcd with an empty data directory. Returns the problem, or `undefined` if etcd
 * works.
 */
async function testEmptyStart(
  { context, programs, scratch, limits }: Boot,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { clock, stallMs } = context;
  const directory = join(scratch, 'control');
  await using etcd = await bootEtcd({
    program: programs.etcd.path,
    launcher: programs.launcher,
    directory,
    dataDir: join(directory, 'data'),
    limits,
    clock,
  });
  try {
    await whileEtcdWorks({ etcd, stallMs, stallKey: STALL_KEY, clock }, signal, (watched) =>
      untilServing({ endpoint: etcd.endpoint, clock }, watched),
    );
    return undefined;
  } catch (error) {
    if (error instanceof EtcdEnded) return error.errorLines;
    if (error instanceof AgentError && error.code === 'TEST_RESTORE_UNAVAILABLE') return error.message;
    throw error;
  }
}
