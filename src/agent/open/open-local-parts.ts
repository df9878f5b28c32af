import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { Catalog } from '../../backup/catalog/catalog.ts';
import type { Alarms } from '../../backup/catalog/ranking/find-latest.ts';
import { readAlarms } from '../../backup/catalog/ranking/read-alarms.ts';
import { etcdReserveBytes, type EtcdOnDisk } from '../../backup/catalog/retention/etcd-reserve.ts';
import { SnapshotDirectory } from '../../backup/catalog/storage/snapshot-directory.ts';
import { VerificationQueue } from '../../backup/catalog/verify/verification-queue.ts';
import { openVerifier } from '../../backup/catalog/verify/verifier.ts';
import { latestOnHost } from '../../backup/histories/latest-on-host.ts';
import { copiedLogAdder } from '../../backup/take/add-log-entries.ts';
import { MemberAgreement } from '../../backup/take/member-agreement.ts';
import { createBackup, type Backup, type BackupOptions } from '../../backup/take/take-snapshot.ts';
import { readTextIfPresent, writeTextDurably } from '../../base/files/durable-file.ts';
import { startWithout, unusableState } from '../../base/files/state-file.ts';
import type { Log } from '../../base/log/log.ts';
import { readRelease } from '../../base/release.ts';
import { systemClock, type Clock } from '../../base/time/clock.ts';
import { connectEtcd, type EtcdClient } from '../../etcd/client/client.ts';
import { reportsDefragmentation } from '../../etcd/client/http-pages/defragmentation.ts';
import { directoriesOf } from '../../etcd/data-directory/paths.ts';
import { LineageStore } from '../../health/history/lineage-store.ts';
import { RevisionWatch } from '../../health/revisions/revision-watch.ts';
import { AuditLog } from '../../host/audit/audit-log.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { processesUsing } from '../../host/procfs/open-files.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { logApplier } from '../../host/temporary-etcd/apply-log.ts';
import { stopLeftoverEtcd } from '../../recovery/rejoin/join-etcd.ts';
import { JoinStore } from '../../recovery/rejoin/join-store.ts';
import { repeatWrite } from '../background/repeat-write.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { etcdOptions, hookCommand, replaySettings, retentionSettings } from '../parts/settings.ts';
import type { Ending, ShutdownStack } from '../parts/shutdown-stack.ts';
import { openArchive } from './open-archive.ts';
import { openStartGuard } from './open-start-guard.ts';

const QUOTA_TIMEOUT_MS = 3000;

const UNSYNCED_NAMES =
  'the file system of the snapshots cannot sync directories; a power failure of the file server can remove new snapshots';

/** More parallel verifications would take too much CPU from etcd on a small host. */
const MAX_PARALLEL_VERIFICATIONS = 2;

export type LocalParts = Awaited<ReturnType<typeof openLocalParts>>;

/** Opens everything that works without other hosts: snapshots, etcd and its supervisor. */
// eslint-disable-next-line @typescript-eslint/explicit-module-boundary-types -- named by LocalParts
export async function openLocalParts(options: AgentOptions, opened: ShutdownStack) {
  const { config, environment, threadProgram, log, signal } = options;
  const clock = systemClock;
  const { stateDir } = config.agent;
  const audit = await AuditLog.open({ stateDir, clock, log });
  opened.onClose('audit log', () => audit.close());
  opened.repeat(repeatWrite('the audit log', audit));
  const snapshots = await openSnapshots(config, { clock, log }, opened);
  const limit = { maxRunning: MAX_PARALLEL_VERIFICATIONS };
  const verifications = new VerificationQueue(openVerifier(threadProgram), limit);
  const verifier = verifications.routine;
  const history = await LineageStore.open(stateDir);
  const etcd = connectEtcd(etcdOptions(config));
  opened.onClose('etcd connection', () => {
    etcd.close();
  });
  const reservedBytes = (): Promise<number> => etcdReserveBytes(etcdOnDisk(config, etcd), snapshots.path);
  const alarmsOfMember = (): Promise<Alarms | undefined> => readAlarms(verifier, config.etcd.dataDir);
  const catalog = new Catalog(snapshots, {
    retention: retentionSettings(config),
    reservedBytes,
    lineage: (manifest) => history.relationOf(manifest),
    latestOf: async (manifests, place) =>
      latestOnHost(manifests, { record: history.record, alarms: await alarmsOfMember(), place }),
    agent: config.agent.name,
    clock,
    verifier,
    addLog: (copy, importing) =>
      copiedLogAdder({ verifier, applyLog, log, catalog: { directory: snapshots.path } })(copy, importing),
    onFailedVerification: (id, problem) => {
      log.error({ id, problem }, 'a stored snapshot failed its verification and can no longer be restored');
    },
  });
  const joinStore = await openJoinStore(config, clock, signal);
  const { startChecks, ...start } = await openStartGuard({ config, environment }, history, catalog);
  const supervisor = await configuredKind(config).open({ clock, log, ...startChecks }, signal);
  // An agent that must stop during a reload does not open the supervisor again.
  const mayLeaveEtcd = (ending: Ending): boolean => ending === 'reload' && !signal.aborted;
  opened.onClose('supervisor', (ending) => supervisor.close({ leaveEtcd: mayLeaveEtcd(ending) }));
  const replay = replaySettings(config, supervisor, environment.path);
  const applyLog = logApplier({ ...replay, threadProgram, clock });
  const ofLog = openArchive(options, { stray: start.stray, catalog, history, etcd, clock, reservedBytes });
  const taking = backupOf(options, { ...ofLog, catalog, history, etcd, verifier, applyLog, clock });
  const verifying = { verifier, verifications, applyLog };
  return {
    ...start,
    audit,
    clock,
    joinStore,
    ...verifying,
    alarmsOfMember,
    catalog,
    history,
    supervisor,
    etcd,
    ...taking,
    ...ofLog,
    journalId: await readJournalId(stateDir),
    release: readRelease(),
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
    await stopLeftoverEtcd(unfinished.plan.id, directoriesOf(config.etcd), clock, signal);
  return store;
}

function backupOf(
  { config, threadProgram, log }: AgentOptions,
  parts: Omit<
    BackupOptions,
    | 'settings'
    | 'reportsDefragmentation'
    | 'isMemberRunning'
    | 'postSnapshot'
    | 'judge'
    | 'threadProgram'
    | 'log'
  > &
    Pick<AgentParts, 'archive' | 'history'>,
): { readonly backup: Backup; readonly agreement: MemberAgreement; readonly revisions: RevisionWatch } {
  const { agent, etcd, snapshots } = config;
  const options: BackupOptions = {
    ...parts,
    threadProgram,
    log,
    settings: {
      agent: agent.name,
      memberName: etcd.memberName,
      dataDir: etcd.dataDir,
      ...(etcd.walDir === undefined ? {} : { walDir: etcd.walDir }),
      include: snapshots.include,
      stallMs: snapshots.stallSeconds * 1000,
      compareHashUpToBytes: snapshots.compareHashUpToMiB * 1024 * 1024,
    },
    isMemberRunning: async () => (await processesUsing([etcd.dataDir])).some(({ writing }) => writing),
    reportsDefragmentation: (signal) => reportsDefragmentation(etcdOptions(config), signal),
    ...(snapshots.postSnapshot === undefined
      ? {}
      : { postSnapshot: { ...hookCommand(snapshots.postSnapshot), outputExtendsTimeout: true } }),
  };
  const revisions = new RevisionWatch({ ...parts, log, agent: agent.name });
  const agreement = new MemberAgreement({ ...options, revisions });
  return { backup: createBackup({ ...options, judge: agreement }), agreement, revisions };
}

function etcdOnDisk({ etcd: { dataDir, walDir } }: Config, etcd: Pick<EtcdClient, 'quotaBytes'>): EtcdOnDisk {
  return {
    dataDir,
    ...(walDir === undefined ? {} : { walDir }),
    quotaBytes: () => etcd.quotaBytes(AbortSignal.timeout(QUOTA_TIMEOUT_MS)),
  };
}

const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/**
 * Returns the id of this state directory. Creates the id at the first start. A reimaged host gets a new id, so peers do
 * not mistake its empty journal for the journal of the old host.
 *
 * @throws {AgentError} `STATE_DAMAGED` if the file contains no valid id.
 */
async function readJournalId(stateDir: string): Promise<string> {
  const path = join(stateDir, 'journal-id');
  const text = await readTextIfPresent(path);
  if (text === undefined) {
    const newId = randomUUID();
    await writeTextDurably(path, `${newId}\n`);
    return newId;
  }
  const id = text.trim();
  if (UUID.test(id)) return id;
  const wayOut = `${startWithout(path)}. The host gets a new id, so it cannot continue an unfinished restore`;
  throw unusableState(path, { state: 'damaged', problem: 'the file does not contain a valid id' }, wayOut);
}
