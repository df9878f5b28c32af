import type { Log } from '../../base/log/log.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { Fence } from './hold-file.ts';

/** The state of the local etcd as its supervisor reports it. */
export interface EtcdState {
  /**
   * `starting` includes the wait between two restarts. `failed` means that etcd exited by itself
   * and is not restarted.
   */
  readonly state: 'running' | 'starting' | 'stopped' | 'failed';
  readonly pid?: number;
  /** The last log lines of etcd, or the state that the service manager reports. */
  readonly detail?: string;
  /** ISO 8601, UTC. */
  readonly startedAt?: string;
  /**
   * How many times in a row etcd exited soon after its start. Absent if the supervisor does not
   * count exits. 0 once etcd has run for a while.
   */
  readonly quickExits?: number;
  /** The last start was refused, for example because the data of etcd is missing. */
  readonly isStartRefused?: boolean;
  /** Why nothing blocks a start, although a hold or a fence exists. */
  readonly whyNotHeld?: string;
}

/**
 * Reports whether an etcd process exists. Between two restarts the state is `starting` without a
 * process.
 */
export function hasProcess({ state, pid }: EtcdState): boolean {
  return state === 'running' || (state === 'starting' && pid !== undefined);
}

/**
 * The API server, controller manager and scheduler of Kubernetes on this host. They are stopped while a
 * hold or a fence exists, and come back when the last of both goes.
 */
export interface ControlPlane {
  /**
   * Whether their manifests are parked, and none of their processes is left on this host. Under a hold, it
   * first ends a process that the kubelet had begun to start.
   */
  isStopped(signal: AbortSignal): Promise<boolean>;

  /**
   * Looks once, and returns why the API server of this host is not ready. `undefined` if it is ready,
   * or if the host has no manifest of an API server.
   */
  findNotReady(signal: AbortSignal): Promise<string | undefined>;

  /** Looks once, and returns why no ready API server answers at `controlPlaneEndpoint`. */
  findDeadEndpoint(signal: AbortSignal): Promise<string | undefined>;
}

/**
 * Starts, stops and watches the etcd of this host. Every implementation passes
 * test/contract/supervisor-contract.ts. Calls on one object run one after the other.
 *
 * The kubelet knows no hold: it runs each manifest that is in its place. So with static pods:
 * - A hold or a fence blocks the starts of a stopped etcd only. The kubelet can restart an etcd that ran,
 *   after a crash or a reboot. That ends with `stop`, or when `state` has reported that no process exists.
 * - When the last of hold and fence goes, every manifest returns, and the kubelet starts etcd.
 * - Without a hold, `stop` lasts until `start`, or until the supervisor is opened again.
 * - etcd gets `--initial-cluster-state=existing` each time its manifest returns.
 */
export interface Supervisor {
  /** The value of `supervisor.kind`, for display. Ask `SupervisorKind` for what depends on it. */
  readonly kind: string;

  /** Present if the hold also stops the control plane of Kubernetes. */
  readonly controlPlane?: ControlPlane;

  /**
   * Returns the state of etcd. Changes nothing, except that it completes a hold on an etcd that has exited.
   *
   * @throws {AgentError} `SUPERVISOR_FAILED`
   */
  state(signal: AbortSignal): Promise<EtcdState>;

  /**
   * Stops etcd. Resolves when no process has a file in the data or WAL directory open, also when
   * etcd was stopped before. A supervisor that restarts etcd by itself does not restart it after
   * this call.
   *
   * @throws {AgentError} `ETCD_STILL_RUNNING` with the IDs of the remaining processes;
   *   `SUPERVISOR_FAILED`.
   */
  stop(signal: AbortSignal): Promise<void>;

  /**
   * Starts etcd. Resolves when its process exists and did not exit at once. Does not wait for
   * quorum. Does nothing when etcd is running.
   *
   * This call starts etcd also under a hold or a fence. Both stay in force, and the exception for
   * this start ends with the call or with a reboot.
   *
   * @param options - `mayFoundCluster`: the operator asked for a new cluster.
   * @throws {AgentError} `ETCD_START_FAILED` with the last log lines of etcd. Without a hold, the
   *   restart policy of the supervisor still applies. `details.isKubeletDown` tells that etcd was not
   *   tried. `ETCD_STILL_RUNNING`, `SUPERVISOR_FAILED`.
   */
  start(signal: AbortSignal, options?: { readonly mayFoundCluster: boolean }): Promise<void>;

  /** Present if a hold also blocks an etcd that the agent runs itself. `work` may start such an etcd. */
  whileUnblocked?(work: () => Promise<void>): Promise<void>;

  /**
   * Blocks every start of etcd except `start`, until `release`. The hold survives crashes and
   * reboots. A running etcd continues. Replaces the hold of an older operation. Resolves when
   * the control plane has stopped, if there is one.
   *
   * @throws {AgentError} `HOLD_UNSUPPORTED` when etcd could start despite the hold. No new hold
   *   remains then, unless an older hold or a fence existed.
   */
  hold(operation: string, signal: AbortSignal): Promise<void>;

  /** Removes the hold, if there is one. Does not start etcd. A fence remains. */
  release(signal: AbortSignal): Promise<void>;

  /**
   * Returns the operation that holds etcd, or `unknown` for a hold file that the agent did not
   * write.
   */
  heldBy(): Promise<string | undefined>;

  /**
   * Blocks every start of etcd except `start`, until `liftFence`. A fence keeps a member stopped
   * outside of operations. Hold and fence are independent of each other. A running etcd continues.
   *
   * @throws {AgentError} `HOLD_UNSUPPORTED` when etcd could start despite the fence. No new fence
   *   remains then.
   */
  fence(fence: Fence, signal: AbortSignal): Promise<void>;

  /** Removes the fence, if there is one. Does not start etcd. A hold remains. */
  liftFence(signal: AbortSignal): Promise<void>;

  fencedBy(): Promise<Fence | undefined>;

  /**
   * Verifies that the agent can start, stop and hold etcd. Read-only.
   *
   * @throws {AgentError} `HOLD_UNSUPPORTED`, `SUPERVISOR_FAILED`, `SUPERVISOR_FORBIDDEN`,
   *   `PROCESSES_HIDDEN`.
   */
  check(signal: AbortSignal): Promise<void>;

  /**
   * Waits for the current call. The hold remains. etcd continues, unless `onAgentStop` is `stop`.
   *
   * @param options - `leaveEtcd`: etcd continues in any case.
   */
  close(options?: { readonly leaveEtcd: boolean }): Promise<void>;
}

/** The services that every implementation needs. */
export interface SupervisorContext {
  readonly clock: Clock;
  readonly log: Log;
}

/** The options that all implementations share. Paths are absolute. */
export interface CommonSupervisorOptions {
  /** While this file exists, only the agent can start etcd. */
  readonly holdFile: string;
  readonly dataDir: string;
  readonly walDir?: string;
  /** `start` fails when etcd exits within this time. */
  readonly settleMs?: number;
}

export const DEFAULT_SETTLE_MS = 1000;
