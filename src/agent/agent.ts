import { mkdir } from 'node:fs/promises';
import type { PointContext } from '../backup/points/point-context.ts';
import { AgentError, ignoreFullDisk } from '../base/errors/agent-error.ts';
import { lockDirectory } from '../base/files/directory-lock.ts';
import { requireDirectorySync } from '../base/files/durable-file.ts';
import { systemClock } from '../base/time/clock.ts';
import { BackupCheck } from '../health/backups/check-backups.ts';
import { leaseMethods } from '../recovery/restore/planner/ended-leases.ts';
import { RestoreProofs } from '../recovery/sources/restore-proofs.ts';
import { withoutStraySnapshots } from '../recovery/start-guard/own-stray.ts';
import { followLog } from './background/follow-log.ts';
import { proveRestores } from './background/prove-restores.ts';
import { watchCluster } from './background/record-members.ts';
import { repeatWrite } from './background/repeat-write.ts';
import { scheduleSnapshots } from './background/scheduled-snapshots.ts';
import { scheduleTestRestores, stopForRestores } from './background/scheduled-test-restores.ts';
import { watchHistories } from './background/watch-histories.ts';
import { auditHandlers } from './control/audit-handlers.ts';
import { BackgroundSaves } from './control/background-saves.ts';
import { changesHandler } from './control/changes-handler.ts';
import { statusHandlers, summaryMethods } from './control/cluster-handlers.ts';
import { distrustHandler } from './control/distrust-handler.ts';
import { doctorHandlers, doctorMethods } from './control/doctor-handlers.ts';
import { historyHandlers, historyMethods } from './control/history-handlers.ts';
import { idHandlers } from './control/id-handlers.ts';
import { inviteHandler } from './control/invite-handler.ts';
import { memberHandlers } from './control/member-handlers.ts';
import { offsiteHandlers, offsiteMethods } from './control/offsite-handlers.ts';
import { openPlanStore } from './control/plan-store.ts';
import { removePlannedFiles } from './control/planned-files.ts';
import { pointHandlers, pointMethods } from './control/point-handlers.ts';
import { restoreHandlers } from './control/restore-handlers.ts';
import { retentionHandlers } from './control/retention-handlers.ts';
import { snapshotHandlers, testRestoreHandlers } from './control/snapshot-handlers.ts';
import { openControlServer, type ControlServer } from './http/control-server.ts';
import { openMonitor } from './monitoring/monitor.ts';
import { listenerState, openMonitoring } from './monitoring/open-monitoring.ts';
import { openStateProbe } from './monitoring/state-probe.ts';
import { createNotifier } from './notify.ts';
import { openAgentList } from './open/open-agent-list.ts';
import { openAgreement } from './open/open-agreement.ts';
import { openCopies } from './open/open-copies.ts';
import { openLocalParts, type LocalParts } from './open/open-local-parts.ts';
import { logUploadMethods, openLogUploads } from './open/open-log-uploads.ts';
import { openMembership } from './open/open-membership.ts';
import { openOffsite } from './open/open-offsite.ts';
import { openRestores } from './open/open-restores.ts';
import { openSignerList } from './open/open-signers.ts';
import { openTestRestores, pointContextOf } from './open/open-test-restores.ts';
import { ActivityLog } from './parts/activity-log.ts';
import type { AgentOptions } from './parts/agent-options.ts';
import type { AgentParts } from './parts/agent-parts.ts';
import { ShutdownStack } from './parts/shutdown-stack.ts';
import { saveBase } from './parts/track-snapshot.ts';

/** Time limit for closing each part. The sum must stay below `TimeoutStopSec` of the unit. */
const CLOSE_GRACE_MS = 20_000;

export interface Agent {
  /** Names the work that `closeForReload` would interrupt, if there is any. */
  runningWork(): string | undefined;
  /**
   * Closes all parts, so that the same process can open them again. etcd keeps running. Returns false, and closes
   * nothing, if work has begun.
   */
  closeForReload(): Promise<boolean>;
  /** Closes all parts. Stops etcd if `onAgentStop` is `stop`. */
  stop(): Promise<void>;
}

/**
 * Starts the agent. If a part fails to start, closes all parts that are already open. Reads interrupted operations from
 * disk before it opens any listener or schedule.
 */
export async function startAgent(options: AgentOptions): Promise<Agent> {
  const opened = new ShutdownStack(CLOSE_GRACE_MS, { clock: systemClock, log: options.log });
  try {
    const { parts, control } = await open(options, opened);
    const work = (): string | undefined => runningWork(parts, control);
    return {
      runningWork: work,
      closeForReload: async () => {
        parts.operations.guards.add(refuseOperation);
        await parts.operations.opened();
        if (work() === undefined) await opened.closeAll('reload');
        else parts.operations.guards.delete(refuseOperation);
        return opened.isEmpty;
      },
      stop: () => opened.closeAll('stop'),
    };
  } catch (error) {
    await opened.closeAll(options.isReload ? 'reload' : 'stop');
    throw error;
  }
}

/** Other hosts try again, because the error is retryable. */
function refuseOperation(): never {
  throw new AgentError('CANCELLED', 'the agent is applying a new configuration');
}

async function open(
  options: AgentOptions,
  opened: ShutdownStack,
): Promise<{ readonly parts: AgentParts; readonly control: ControlServer }> {
  const { config, log, signal } = options;
  const { stateDir } = config.agent;
  await mkdir(stateDir, { recursive: true, mode: 0o700 });
  await requireDirectorySync(stateDir);
  const lock = await lockDirectory(stateDir);
  opened.onClose('lock', () => lock.close());
  const local = await openLocalParts(options, opened);
  const testRestores = await openTestRestores(options, local, opened);
  const signerList = await openSignerList(options, local, opened);
  const agentList = await openAgentList(options, { ...local, signerList }, opened);
  const backup = withoutStraySnapshots(local.backup, local.stray);
  const base = { ...local, backup, testRestores, signerList, agentList };
  const { operations, methods, mesh } = await openRestores(options, base, opened);
  signal.throwIfAborted();
  openCopies(options, { ...base, operations, methods, mesh }, opened);
  openAgreement(options, { ...base, operations, methods }, opened);
  const verifyStateWritable = openStateProbe(stateDir, base.clock);
  const membership = openMembership(options, base, { operations, methods, mesh }, opened);
  const running = { ...base, operations, mesh, ...membership, call: methods.call, verifyStateWritable };
  const parts = await openServices(options, running, opened);
  const points = pointContextOf(options, local);
  methods.serve({
    ...pointMethods(parts, points),
    ...leaseMethods(points, options.config.etcd.dataDir),
    ...historyMethods(parts),
    ...doctorMethods(parts, options.environment),
    ...summaryMethods(parts),
    ...offsiteMethods(parts),
    ...logUploadMethods(parts),
  });
  opened.repeat(proveRestores(parts, points));
  const control = await openControl(options, { parts, points }, opened);
  const monitoring = await openMonitoring(parts, verifyStateWritable);
  opened.onClose('monitoring', () => monitoring.close());
  await notifyReady(options, verifyStateWritable, opened);
  log.info({ release: base.release, configFile: options.configFile }, 'agent is ready');
  return { parts, control };
}

async function openControl(
  options: AgentOptions,
  { parts, points }: { readonly parts: AgentParts; readonly points: PointContext },
  opened: ShutdownStack,
): Promise<ControlServer> {
  const { config, log } = options;
  const plans = await openPlanStore(config.agent.stateDir, parts.clock, log);
  opened.repeat(removePlannedFiles(parts, plans));
  const backgroundSaves = new BackgroundSaves(parts);
  opened.onClose('background saves', () => backgroundSaves.close());
  backgroundSaves.resume();
  const control = await openControlServer({
    socketPath: config.agent.controlSocket,
    ...(config.agent.controlSocketGroup === undefined ? {} : { group: config.agent.controlSocketGroup }),
    handlers: {
      'agent.last-reload': () => Promise.resolve(options.lastReload()),
      ...snapshotHandlers(parts, (skipUnchanged, client) => backgroundSaves.start(skipUnchanged, client)),
      ...offsiteHandlers(parts),
      ...retentionHandlers(parts),
      ...statusHandlers(parts),
      ...restoreHandlers(parts, plans, points),
      ...pointHandlers(parts, points),
      ...testRestoreHandlers(parts),
      ...doctorHandlers(parts, options.environment),
      ...historyHandlers(parts),
      ...memberHandlers(parts),
      ...idHandlers(parts),
      ...changesHandler(parts, points),
      ...auditHandlers(parts),
      ...inviteHandler(parts),
      ...distrustHandler(parts),
    },
    log,
  });
  opened.onClose('control socket', () => control.close());
  return control;
}

/** Opens the background services: the schedules, the cluster watch and the monitor. */
async function openServices(
  options: AgentOptions,
  base: LocalParts &
    Pick<
      AgentParts,
      'testRestores' | 'agentList' | 'signerList' | 'operations' | 'mesh' | 'fence' | 'joins' | 'call'
    > & {
      readonly verifyStateWritable: () => Promise<void>;
    },
  opened: ShutdownStack,
): Promise<AgentParts> {
  const { config, configFile, configInForce, log } = options;
  const opening = {
    config,
    configFile,
    configInForce,
    offsite: await openOffsite({ ...base, config, log }, options, opened),
    startedAt: new Date(base.clock.now()).toISOString(),
    underWay: {},
    activity: await ActivityLog.open({ stateDir: config.agent.stateDir, clock: base.clock, log }),
    tally: { failedVerifications: 0 },
    log,
  };
  opened.repeat(repeatWrite('the record of snapshots', opening.activity));
  const started = { ...opening, logUploads: openLogUploads({ ...base, ...opening }, options, opened) };
  opened.repeat(watchCluster({ ...base, config }));
  // Retention must not remove the files of a proof that a restart has interrupted.
  const proofs = new RestoreProofs({ ...base, log });
  await proofs.read();
  const following = { ...base, ...started, points: pointContextOf(options, base) };
  const backupCheck = new BackupCheck({
    ...following,
    saveBase: (signal) => saveBase(following, false, signal),
  });
  const ofLog = { ...followLog(following, opened), backupCheck };
  opened.repeat(backupCheck.job);
  opened.repeat(watchHistories({ ...base, config }));
  const schedule = await scheduleSnapshots({ ...base, ...started });
  opened.onClose('schedule', async () => {
    await schedule?.close();
  });
  const testRestoreSchedule = await scheduleTestRestores({ ...base, ...started });
  opened.onClose('schedule of test restores', async () => {
    await testRestoreSchedule?.close();
  });
  opened.onClose('test restore listener', stopForRestores({ ...base, log }));
  const monitor = openMonitor({ ...base, ...started, ...ofLog, schedule, testRestoreSchedule });
  opened.onClose('monitor', () => {
    monitor.close();
  });
  return {
    ...base,
    ...started,
    ...ofLog,
    proofs,
    schedule,
    testRestoreSchedule,
    monitor,
    listener: listenerState(config),
  };
}

async function notifyReady(
  { environment, log }: AgentOptions,
  verifyStateWritable: () => Promise<void>,
  opened: ShutdownStack,
): Promise<void> {
  const { notifySocket, watchdogUsec } = environment;
  const notifier = createNotifier({
    ...(notifySocket === undefined ? {} : { notifySocket }),
    ...(watchdogUsec === undefined ? {} : { watchdogUsec }),
    // The same check as /healthz. The event loop is running, or this function would not be called.
    isHealthy: async () => {
      // /healthz reports a full disk, and a restart of the agent would not free any space.
      await verifyStateWritable().catch(ignoreFullDisk);
      return true;
    },
    clock: systemClock,
    log,
  });
  opened.onClose('notifier', async (ending) => {
    await (ending === 'reload' ? notifier.reloading() : notifier.stopping());
    await notifier.close();
  });
  await notifier.ready();
}

type Parts = Pick<AgentParts, 'operations' | 'joins' | 'backup' | 'testRestores' | 'offsite'>;

/** Names the work that a reload would interrupt. Returns `undefined` if there is none. */
function runningWork(
  { operations, joins, backup, testRestores, offsite }: Parts,
  control: Pick<ControlServer, 'runningMethods'>,
): string | undefined {
  if (operations.active !== undefined) return `restore ${operations.active.id}`;
  if (joins.isRunning) return 'a rejoin';
  if (backup.isRunning) return 'a snapshot';
  if (testRestores.isRunning) return 'a test restore';
  if (offsite?.state.running !== undefined) return 'an off-site copy';
  // Who follows an operation that has stopped can wait for ever. Who waits for the reload asks again.
  const method = control.runningMethods.find(
    (name) => !['restore.watch', 'agent.last-reload'].includes(name),
  );
  return method === undefined ? undefined : `the request ${method}`;
}
