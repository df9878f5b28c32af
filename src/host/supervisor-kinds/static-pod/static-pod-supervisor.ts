import { chown, lstat, realpath } from 'node:fs/promises';
import { dirname } from 'node:path';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { whileLocked } from '../../../base/files/directory-lock.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import { adoptTree } from '../../../etcd/data-directory/ownership.ts';
import {
  directoriesOf,
  memberDirOf,
  walDirOf,
  type DataDirectories,
} from '../../../etcd/data-directory/paths.ts';
import { hasLog } from '../../../etcd/wal/records/wal-entries.ts';
import { LOST_DATA } from '../../../formats/host/supervisor-records.ts';
import { etcdOfManifest } from '../../discovery/pods/pod-etcd.ts';
import { etcdContainerOf } from '../../discovery/pods/pod-manifest.ts';
import { readStaticPod } from '../../discovery/pods/static-pods.ts';
import { describeUsers, processesUsing, requireVisibleProcesses } from '../../procfs/open-files.ts';
import { requireNoWriters, waitUntilUnused } from '../../supervisor/directory-use.ts';
import { HoldFile, type Fence } from '../../supervisor/hold-file.ts';
import { SupervisorWithHold } from '../../supervisor/supervisor-with-hold.ts';
import {
  DEFAULT_SETTLE_MS,
  hasProcess,
  type CommonSupervisorOptions,
  type ControlPlane,
  type EtcdState,
  type Supervisor,
  type SupervisorContext,
} from '../../supervisor/supervisor.ts';
import { findDeadEndpoint, findNotReady } from './api-readiness.ts';
import { Kubelet, type KubeletOptions } from './kubelet.ts';
import { logsOfPod } from './pod-log.ts';
import { stateOfPod } from './pod-state.ts';
import { requireNoSecondManifest } from './second-manifests.ts';
import { SupervisedPod, type ClusterState } from './supervised-pod.ts';
import { watchStart } from './watch-start.ts';

export interface StaticPodOptions extends CommonSupervisorOptions, KubeletOptions {
  readonly manifest: string;
  /** The manifests that are parked while the hold file exists. They need not exist. */
  readonly controlPlane: readonly string[];
  /** The agent kills etcd when it does not stop within this time. */
  readonly stopTimeoutMs: number;
  readonly startTimeoutMs: number;
  /** Runs until its signal aborts, at `close`. It must not reject. */
  readonly whileOpen?: (closing: AbortSignal) => Promise<void>;
}

/** These programs have no state, and an API server would need 30 s. */
const CONTROL_PLANE_GRACE_MS = 300;
/** For this time, `start` waits for a manifest that a release has put back. */
const JUST_RETURNED_MS = 5000;

/** Opens the supervisor for an etcd that the kubelet runs. Completes a move of the manifests that a crash interrupted. */
export async function openStaticPodSupervisor(
  options: StaticPodOptions,
  context: SupervisorContext,
  signal: AbortSignal,
): Promise<Supervisor> {
  const supervisor = new StaticPodSupervisor(options, context);
  await supervisor.open(signal);
  return supervisor;
}

class StaticPodSupervisor extends SupervisorWithHold implements Supervisor {
  readonly kind = 'static-pod';
  readonly controlPlane: ControlPlane = {
    isStopped: (signal) => this.#isControlPlaneStopped(signal),
    findNotReady: (signal) =>
      findNotReady(this.#others, { ...this.#options, kubelet: this.#kubelet }, signal),
    findDeadEndpoint: (signal) => findDeadEndpoint(this.#others, signal),
  };
  readonly #calls = new OneAtATime();
  /** The check before the kubelet changes the same files from another process. */
  protected override readonly queue: Pick<OneAtATime, 'run' | 'idle'> = {
    run: (work) => this.#calls.run(() => whileLocked(dirname(this.holdFile.path), work)),
    idle: () => this.#calls.idle(),
  };
  readonly #options: StaticPodOptions;
  readonly #kubelet: Kubelet;
  readonly #etcd: SupervisedPod;
  readonly #others: readonly SupervisedPod[];
  readonly #closing = new AbortController();
  #background: Promise<void> | undefined;
  /** etcd's manifest is parked, and the kubelet has finished with it. */
  #isDropped = false;
  #isStarting = false;
  /** When etcd's manifest came back, and the logs that existed before. */
  #returned: { readonly atMs: number; readonly oldLogs: readonly string[] } | undefined;

  constructor(options: StaticPodOptions, context: SupervisorContext) {
    super(context, new HoldFile(options.holdFile));
    this.#options = options;
    this.#kubelet = new Kubelet(options);
    const podOf = (manifest: string, graceMs: number): SupervisedPod =>
      new SupervisedPod({ manifest, graceMs }, this.#kubelet, context);
    this.#etcd = podOf(options.manifest, options.stopTimeoutMs);
    this.#others = options.controlPlane.map((manifest) => podOf(manifest, CONTROL_PLANE_GRACE_MS));
  }

  async open(signal: AbortSignal): Promise<void> {
    await this.holdFile.sync();
    await this.queue.run(() => this.#followHoldFile(signal));
    this.#background = this.#options.whileOpen?.(this.#closing.signal);
  }

  override async close(): Promise<void> {
    this.#closing.abort();
    await this.#background;
    await super.close();
  }

  async state(signal: AbortSignal): Promise<EtcdState> {
    const look = (): Promise<EtcdState> =>
      stateOfPod(this.#etcd, { kubelet: this.#kubelet, podLogDir: this.#options.podLogDir }, signal);
    const state = await look();
    if (hasProcess(state) || this.#isStarting || !(await this.#isHeld())) return state;
    if (this.#isDropped && !(await this.#etcd.file.isInPlace())) return state;
    // The caller may now move the data, so the kubelet must not restart etcd.
    await this.queue.run(async () => {
      if (await this.#isHeld()) await this.#holdEtcdUnlessRunning(signal);
    });
    return await look();
  }

  async stop(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      await this.#stopEtcd(signal);
      await waitUntilUnused(directoriesOf(this.#options), this.context.clock, signal);
    });
  }

  async start(signal: AbortSignal, options?: { readonly mayFoundCluster: boolean }): Promise<void> {
    const state = options?.mayFoundCluster === true ? 'new' : 'existing';
    await this.queue.run(async () => {
      const isRunning = (await this.#etcd.file.isInPlace()) && (await this.#etcd.processes()).length > 0;
      // The kubelet restarts an etcd without data again and again. Its process founds no cluster.
      if (isRunning && (state === 'existing' || (await hasLog(walDirOf(this.#options))))) return;
      if ((await this.#etcd.file.read()) === undefined)
        throw new AgentError(
          'ETCD_START_FAILED',
          `${this.#options.manifest} does not exist. Put the manifest of etcd there`,
        );
      this.#isStarting = true;
      try {
        await this.#launch(state, signal);
      } catch (error) {
        // After a cancellation, etcd may run. The next call completes the hold.
        if (!signal.aborted && (await this.#isHeld())) await this.#stopEtcd(signal);
        throw error;
      } finally {
        this.#isStarting = false;
      }
    });
  }

  override async hold(operation: string, signal: AbortSignal): Promise<void> {
    await this.#thenFollowHoldFile(super.hold(operation, signal), signal);
  }

  override async fence(fence: Fence, signal: AbortSignal): Promise<void> {
    await this.#thenFollowHoldFile(super.fence(fence, signal), signal);
  }

  async check(signal: AbortSignal): Promise<void> {
    await requireVisibleProcesses();
    await this.#etcd.requireChangeable('existing');
    for (const pod of this.#others) await pod.requireChangeable();
    await etcdOfManifest(this.#options.manifest).catch((cause: unknown) => {
      throw new AgentError('SUPERVISOR_FAILED', `${messageOf(cause)}. Correct it, or supervisor.manifest`, {
        cause,
      });
    });
    await this.requireHoldRespected();
    const problem = await this.#kubelet.findProblem(signal);
    if (problem !== undefined) throw new AgentError('SUPERVISOR_FAILED', problem);
    await this.#kubelet.requireDirectory();
    // Under a fence, the agent runs etcd itself to join a cluster.
    if (!(await this.#isHeld())) await this.#requireEtcdInPod();
  }

  protected override async requireHoldRespected(): Promise<void> {
    const { manifest, controlPlane, dataDir } = this.#options;
    await requireNoSecondManifest([manifest, ...controlPlane], dataDir);
  }

  protected override async blockStarts(_owner: string, signal: AbortSignal): Promise<void> {
    await this.#stopControlPlane(signal);
    await this.#holdEtcdUnlessRunning(signal);
  }

  /** Puts every manifest back. */
  protected override async unblockStarts(signal: AbortSignal): Promise<void> {
    const parked: SupervisedPod[] = [];
    for (const pod of [this.#etcd, ...this.#others]) {
      if ((await pod.file.parkedAtMs()) === undefined) continue;
      // A manifest that was written meanwhile needs the changes, too.
      await pod.file.park();
      parked.push(pod);
    }
    await this.#waitUntilDropped(parked, signal);
    if (await this.#etcd.file.isMoved()) await this.#returnEtcd('existing');
    for (const pod of this.#others) if (await pod.file.isMoved()) await pod.putBack();
  }

  async #isHeld(): Promise<boolean> {
    return (await this.holdFile.owner()) !== undefined;
  }

  async #followHoldFile(signal: AbortSignal): Promise<void> {
    const owner = await this.holdFile.owner();
    await (owner === undefined ? this.unblockStarts(signal) : this.blockStarts(owner, signal));
  }

  /** A repeated hold moves what has come back. A failed one puts back what it has moved, also after a cancellation. */
  async #thenFollowHoldFile(placing: Promise<void>, signal: AbortSignal): Promise<void> {
    try {
      await placing;
    } catch (error) {
      await this.queue.run(async () => {
        if (!(await this.#isHeld())) await this.unblockStarts(new AbortController().signal);
      });
      throw error;
    }
    await this.queue.run(() => this.#followHoldFile(signal));
  }

  /** `kubeadm reset` removes the data first, and then the manifests. Their places must stay free. */
  async #block({ file }: SupervisedPod): Promise<void> {
    if ((await this.holdFile.owner()) !== LOST_DATA || (await file.read()) !== undefined) await file.block();
  }

  async #stopControlPlane(signal: AbortSignal): Promise<void> {
    for (const pod of this.#others) await this.#block(pod);
    await Promise.all(this.#others.map((pod) => pod.endProcesses(signal)));
  }

  async #holdEtcdUnlessRunning(signal: AbortSignal): Promise<void> {
    const isInPlace = await this.#etcd.file.isInPlace();
    if (isInPlace && (await this.#etcd.processes()).length > 0) return;
    await this.#stopEtcd(signal);
  }

  async #stopEtcd(signal: AbortSignal): Promise<void> {
    this.#isDropped = false;
    this.#returned = undefined;
    await ((await this.#isHeld()) ? this.#block(this.#etcd) : this.#etcd.file.park());
    await this.#waitUntilDropped([this.#etcd], signal);
    this.#isDropped = true;
  }

  /** A kubelet that keeps an old pod never starts the new one. It forgets the old one only when it restarts. */
  async #waitUntilDropped(pods: readonly SupervisedPod[], signal: AbortSignal): Promise<void> {
    const dropped = await Promise.all(pods.map((pod) => pod.waitUntilDropped(signal)));
    if (dropped.every(Boolean)) return;
    const { log } = this.context;
    log.warn(
      { unit: this.#options.kubeletUnit },
      'restarting the kubelet, because it ignores that a manifest was removed',
    );
    await this.#kubelet.restart(signal).catch((error: unknown) => {
      signal.throwIfAborted();
      // The kubelet may only be slow. If it is not, the next start fails with its own error.
      log.warn({ reason: messageOf(error) }, 'cannot restart the kubelet');
    });
    await Promise.all(pods.map((pod) => pod.endProcesses(signal)));
  }

  async #returnEtcd(state: ClusterState): Promise<readonly string[]> {
    const logs = await logsOfPod(this.#options.podLogDir, await this.#etcd.name());
    const oldLogs = logs.map(({ path }) => path);
    this.#isDropped = false;
    await giveDataToPod(this.#options).catch((error: unknown) => {
      this.context.log.warn({ reason: messageOf(error) }, 'cannot give the data to the user of the pod');
    });
    await this.#etcd.putBack(state);
    this.#returned = { atMs: this.context.clock.now(), oldLogs };
    return oldLogs;
  }

  async #launch(state: ClusterState, signal: AbortSignal): Promise<void> {
    const { clock } = this.context;
    const { podLogDir, startTimeoutMs, settleMs = DEFAULT_SETTLE_MS } = this.#options;
    const isOnItsWay = state === 'existing' && clock.now() < (this.#returned?.atMs ?? 0) + JUST_RETURNED_MS;
    let oldLogs = isOnItsWay ? this.#returned?.oldLogs : undefined;
    if (oldLogs === undefined) {
      // Only a new pod starts without the kubelet's delay after crashes.
      await this.#stopEtcd(signal);
      await requireNoWriters(directoriesOf(this.#options));
      oldLogs = await this.#returnEtcd(state);
    }
    this.#returned = undefined;
    const pod = this.#etcd;
    await watchStart(
      { pod, kubelet: this.#kubelet, clock, podLogDir, startTimeoutMs, settleMs, oldLogs },
      signal,
    );
  }

  /** Otherwise the agent would take a running etcd for a stopped one. */
  async #requireEtcdInPod(): Promise<void> {
    if ((await this.#etcd.processes()).length > 0) return;
    const { dataDir, manifest } = this.#options;
    const writers = async () =>
      (await processesUsing([memberDirOf(dataDir)])).filter(({ writing }) => writing);
    const before = await writers();
    if (before.length === 0 || (await this.#etcd.processes()).length > 0) return;
    const staying = (await writers()).filter(({ pid }) => before.some((one) => one.pid === pid));
    if (staying.length === 0) return;
    throw new AgentError(
      'SUPERVISOR_FAILED',
      `${describeUsers(staying)}, but the agent does not find it in the pod of ${manifest}. Check supervisor.manifest and supervisor.kubeletDir, and that the manifest has no metadata.uid`,
    );
  }

  async #isControlPlaneStopped(signal: AbortSignal): Promise<boolean> {
    const look = async (): Promise<boolean> => {
      for (const pod of this.#others) {
        if ((await pod.file.isInPlace()) || (await pod.processes()).length > 0) return false;
      }
      return true;
    };
    if (await look()) return true;
    await this.queue.run(async () => {
      if (await this.#isHeld()) await this.#stopControlPlane(signal);
    });
    return await look();
  }
}

/**
 * Gives the data to the user of etcd's pod, if that is not root. The agent joins a cluster as root,
 * and the kubelet makes a missing directory as root. etcd must be stopped.
 */
export async function giveDataToPod(options: DataDirectories & { readonly manifest: string }): Promise<void> {
  const pod = await readStaticPod(options.manifest);
  const user = pod && etcdContainerOf(pod)?.user;
  if (user === undefined) return;
  await ifPresent(chown(options.dataDir, user.uid, user.gid));
  // That user can replace `member` with a link, but not the configured directories.
  const wal = options.walDir === undefined ? [] : [await realpath(options.walDir)];
  for (const path of [memberDirOf(options.dataDir), ...wal])
    if ((await ifPresent(lstat(path)))?.isDirectory() === true) await adoptTree(path, user, 0o700);
}
