import { AuditLog } from '../audit/audit-log.ts';
import { createBackup, type Backup, type BackupOptions } from '../backup/take-snapshot.ts';
import { systemClock, type Clock } from '../base/clock.ts';
import { readRelease } from '../base/release.ts';
import type { Ending, ShutdownStack } from './shutdown-stack.ts';
import type { Config } from '../config/config-schema.ts';
import { connectEtcd, type EtcdClient } from '../etcd/client.ts';
import { HistoryStore } from '../history/history-store.ts';
import { stopLeftoverEtcd } from '../membership/join-etcd.ts';
import { JoinStore } from '../membership/join-store.ts';
import type { Log } from '../observe/log.ts';
import { processesUsing } from '../procfs/open-files.ts';
import { memberBuilder, membershipKeeper } from '../restored-member/member-builder.ts';
import { Catalog } from '../snapshot/catalog.ts';
import { etcdReserveBytes, type EtcdOnDisk } from '../snapshot/etcd-reserve.ts';
import { SnapshotDirectory } from '../snapshot/snapshot-directory.ts';
import { VerificationQueue } from '../snapshot/verification-queue.ts';
import { openVerifier } from '../snapshot/verifier.ts';
import { logApplier } from '../temporary-etcd/apply-log.ts';
import { openSupervisor } from '../supervisor/open-supervisor.ts';
import { readJournalId } from './agent-identity.ts';
import type { AgentOptions } from './agent-options.ts';
import { openStartGuard } from './open-start-guard.ts';
import { etcdLaunch, etcdOptions, hookCommand, retentionSettings, supervisorOptions } from './settings.ts';

const QUOTA_TIMEOUT_MS = 3000;

const UNSYNCED_NAMES =
  'the file system of the snapshots cannot sync directories; a power failure of the file server can remove new snapshots';

/** More parallel verifications would take too much CPU from etcd on a small host. */
const MAX_PARALLEL_VERIFICATIONS = 2;

export type LocalParts = Awaited<ReturnType<typeof openLocalParts>>;

/** Opens everything that works without other hosts: snapshots, etcd and its supervisor. */
// eslint-disable-next-line @typescript-eslint/explicit-module-boundary-types -- named by LocalParts
export async function openLocalParts(
  { config, environment, threadProgram, log, signal }: AgentOptions,
  opened: ShutdownStack,
) {
  const clock = systemClock;
  const { stateDir } = config.agent;
  const audit = await AuditLog.open({ stateDir, clock, log });
  opened.onClose('audit log', () => audit.close());
  const snapshots = await openSnapshots(config, { clock, log }, opened);
  const verifications = new VerificationQueue(openVerifier(threadProgram), {
    maxRunning: MAX_PARALLEL_VERIFICATIONS,
  });
  const verifier = verifications.routine;
  const history = await HistoryStore.open(stateDir);
  const etcd = connectEtcd(etcdOptions(config));
  opened.onClose('etcd connection', () => {
    etcd.close();
  });
  const catalog = new Catalog(snapshots, {
    retention: retentionSettings(config),
    reservedBytes: () => etcdReserveBytes(etcdOnDisk(config, etcd), snapshots.path),
    lineage: (manifest) => history.relationOf(manifest),
    agent: config.agent.name,
    clock,
    verifier,
    onFailedVerification: (id, problem) => {
      log.error({ id, problem }, 'a stored snapshot failed its verification and can no longer be restored');
    },
  });
  const joinStore = await openJoinStore(config, clock, signal);
  const { refuseStart, ...start } = openStartGuard({ config, environment }, history, catalog);
  const supervisor = await openSupervisor(supervisorOptions(config, refuseStart), { clock, log }, signal);
  // An agent that must stop during a reload does not open the supervisor again.
  const mayLeaveEtcd = (ending: Ending): boolean => ending === 'reload' && !signal.aborted;
  opened.onClose('supervisor', (ending) => supervisor.close({ leaveEtcd: mayLeaveEtcd(ending) }));
  const applyLog = logApplier({
    launch: etcdLaunch(config, environment.path),
    buildMember: memberBuilder(threadProgram),
    keepMembership: membershipKeeper(threadProgram),
    stallMs: config.snapshots.stallSeconds * 1000,
    clock,
  });
  const backup = backupOf(config, { catalog, etcd, verifier, applyLog, threadProgram, clock, log });
  const journalId = await readJournalId(stateDir);
  const release = readRelease();
  return {
    ...start,
    audit,
    clock,
    joinStore,
    verifier,
    verifications,
    catalog,
    history,
    supervisor,
    etcd,
    backup,
    journalId,
    release,
  };
}

/**
 * Opens the snapshot directory. If it cannot be used, the agent starts anyway: a restore can use the
 * snapshots of other hosts.
 */
async function openSnapshots(
  { snapshots: { directory } }: Config,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
  opened: ShutdownStack,
): Promise<SnapshotDirectory> {
  const snapshots = new SnapshotDirectory(directory, { clock });
  opened.onClose('snapshot directory', () => snapshots.close());
  try {
    await snapshots.requireOpen();
    const { removedLeftovers, syncsNames } = snapshots;
    if (removedLeftovers.length > 0) log.warn({ removedLeftovers }, 'removed leftovers of a crash');
    if (!syncsNames) log.warn({ directory }, UNSYNCED_NAMES);
  } catch (error) {
    log.error({ err: error, directory }, 'cannot use the snapshot directory; retrying at each use');
  }
  return snapshots;
}

/**
 * Opens the record of joins. A crash during `member rejoin` can leave a temporary etcd. Stops it first, because the
 * supervisor would not recognize it.
 */
async function openJoinStore(config: Config, clock: Clock, signal: AbortSignal): Promise<JoinStore> {
  const store = await JoinStore.open(config.agent.stateDir);
  const { unfinished } = store;
  if (unfinished !== undefined)
    await stopLeftoverEtcd(unfinished.plan.id, directoriesOf(config), clock, signal);
  return store;
}

function backupOf(
  { agent, etcd, snapshots }: Config,
  parts: Omit<BackupOptions, 'settings' | 'isMemberRunning' | 'postSnapshot'>,
): Backup {
  return createBackup({
    ...parts,
    settings: {
      agent: agent.name,
      memberName: etcd.memberName,
      dataDir: etcd.dataDir,
      ...(etcd.walDir === undefined ? {} : { walDir: etcd.walDir }),
      stallMs: snapshots.stallSeconds * 1000,
      compareHashUpToBytes: snapshots.compareHashUpToMiB * 1024 * 1024,
    },
    isMemberRunning: async () => (await processesUsing([etcd.dataDir])).some(({ writing }) => writing),
    ...(snapshots.postSnapshot === undefined
      ? {}
      : { postSnapshot: { ...hookCommand(snapshots.postSnapshot), outputExtendsTimeout: true } }),
  });
}

function etcdOnDisk({ etcd: { dataDir, walDir } }: Config, etcd: Pick<EtcdClient, 'quotaBytes'>): EtcdOnDisk {
  return {
    dataDir,
    ...(walDir === undefined ? {} : { walDir }),
    quotaBytes: () => etcd.quotaBytes(AbortSignal.timeout(QUOTA_TIMEOUT_MS)),
  };
}

function directoriesOf({ etcd: { dataDir, walDir } }: Config): string[] {
  return walDir === undefined ? [dataDir] : [dataDir, walDir];
}
