import type { Config } from '../config/sections/config-schema.ts';
import type { EtcdLaunch } from '../discovery/launch/launch.ts';
import type { EtcdTarget } from '../discovery/member/find-etcd.ts';
import type { NextStart } from '../discovery/mismatches/check-next-start.ts';
import type { KeptProgram } from '../discovery/pods/kept-program.ts';
import type { OtherUser } from '../discovery/programs/other-user.ts';
import type { Fence } from '../supervisor/hold-file.ts';
import type { Supervisor, SupervisorContext } from '../supervisor/supervisor.ts';

/**
 * Everything that depends on how etcd is started on this host. Each `supervisor.kind` has a folder
 * that gives these answers. No member is optional, so the compiler names each answer that a new kind
 * lacks. Only `open` changes the host.
 */
export interface SupervisorKind {
  /** What messages call etcd, for example `etcd.service` or `etcd`. */
  readonly etcdName: string;
  /** How `lifeboat init` says what runs etcd. */
  readonly description: string;
  /** The command that the operator runs if etcd is stopped. */
  readonly startCommand: string;
  /** The command that shows why etcd failed. */
  readonly logCommand: string;

  /** Selects this etcd among those of the host. Empty if the host must have only one. */
  readonly etcdTarget: EtcdTarget;
  /** The program that tells which unit a process belongs to, by name or path. */
  readonly systemctl: string;
  /** False if the agent may neither stop nor start etcd, nor write to its directories. */
  readonly controlsEtcd: boolean;
  /** Whether etcd can start without its data before the agent is asked. The agent then stops it. */
  readonly startsUnasked: boolean;
  /** `undefined` unless etcd runs in Docker or Podman. */
  readonly container: ContainerAccess | undefined;
  /** Whether the agent is the parent of etcd. A reload then cannot change the kind or the data directory. */
  readonly isChildOfAgent: boolean;
  /** Whether a hold also stops the control plane of Kubernetes. The supervisor then has `controlPlane`. */
  readonly stopsControlPlane: boolean;
  /** Where the service manager looks for the permit to start without data. `undefined` if it does not. */
  readonly emptyStartPermitDir: string | undefined;
  /** `undefined` unless a kubelet starts etcd. */
  readonly kubelet: KubeletStarts | undefined;
  /** What `lifeboat init` must allow the unit of the agent. */
  readonly agentNeeds: AgentNeeds;

  /**
   * Opens the supervisor. An existing hold is in force again when this resolves. Import the
   * supervisor here with `import()`, because commands that only ask questions do not need its code.
   */
  open(context: OpenContext, signal: AbortSignal): Promise<Supervisor>;

  /** Returns why only the agent may call `open` now: it would change the host. `undefined` if it would not. */
  reasonNotToOpen(): Promise<string | undefined>;

  /**
   * Reads how the next start runs etcd. Returns `undefined` if the agent cannot know that.
   *
   * @throws {AgentError} `SUPERVISOR_FAILED`; `FILE_UNREADABLE` for the configuration file of etcd.
   */
  nextStart(signal: AbortSignal): Promise<NextStart | undefined>;

  /** Returns the program that the next start runs. It can be a wrapper. `undefined` if it is unknown. */
  startProgram(signal: AbortSignal): Promise<string | undefined>;

  /** See `keepEtcdProgram`. `undefined` if the agent keeps no copy of etcd's program. */
  readonly keepProgram: ((signal: AbortSignal) => Promise<KeptProgram>) | undefined;

  /**
   * Whether a service manager starts etcd on the configured data directory. False if that is unknown.
   * Only then does the agent tell that manager to refuse a start while the directory is empty.
   */
  usesConfiguredData(signal: AbortSignal): Promise<boolean>;

  /**
   * Reads how the agent can start etcd once by itself, to join a cluster.
   *
   * @throws {AgentError} `JOIN_UNSUPPORTED` if the agent cannot change the settings of that start.
   *   Also the errors of `nextEtcdOfUnit`.
   */
  launchForJoin(signal: AbortSignal): Promise<LaunchForJoin>;

  /**
   * Returns the systemd unit that must start at boot so that etcd runs. `undefined` if the agent
   * knows none.
   *
   * @throws {AgentError} `SUPERVISOR_FAILED`
   */
  bootUnit(signal: AbortSignal): Promise<BootUnit | undefined>;

  /**
   * Returns the user that etcd is started as. `undefined` if only the owner of the data tells that.
   *
   * @throws {AgentError} `ETCD_NOT_FOUND`, `SUPERVISOR_FAILED`.
   */
  etcdUser(signal: AbortSignal): Promise<string | undefined>;
}

/** The sections that a kind may read besides its own. */
export type HostSections = Pick<Config, 'agent' | 'etcd'>;

/** The section `supervisor` of one kind. */
export type SectionOf<Kind extends Config['supervisor']['kind']> = Extract<
  Config['supervisor'],
  { readonly kind: Kind }
>;

export interface OpenContext extends SupervisorContext {
  /** Returns why etcd must not start on the present data. For a supervisor that starts etcd unasked. */
  readonly refuseStart: () => Promise<string | undefined>;
  /** Whether only the answers of the peers were missing for a start, as on each new host. */
  readonly waitsForPeers?: () => Promise<boolean>;
  /** The caller only asks questions and does not close the supervisor, so nothing may run in the background. */
  readonly isReadOnly?: true;
}

/** A kubelet starts etcd from a manifest, and asks nobody. */
export interface KubeletStarts {
  readonly unit: string;
  /** Whether the manifest exists, in its place or parked. */
  hasManifest(): Promise<boolean>;
  isDown(signal: AbortSignal): Promise<boolean>;
  /** Whether the manifest names another data directory that has a log, as after a restore by hand. */
  usesOtherData(): Promise<boolean>;
  /**
   * Parks the manifests under a fence, unless etcd runs. For another process than the agent, while
   * the kubelet is stopped. Returns whether etcd stays stopped.
   */
  fenceBeforeStart(fence: Fence, context: SupervisorContext): Promise<boolean>;
}

export interface ContainerAccess {
  /** The systemd unit of the engine's API. */
  readonly socketUnit: string;
  /** @throws {AgentError} `ETCD_UNREACHABLE` while the container has no address. */
  readonly findAddress: (signal: AbortSignal) => Promise<string>;
  /** Whether the container has other directories than the configured ones. False if that is unknown. */
  readonly usesOtherData: (signal: AbortSignal) => Promise<boolean>;
  /** See `findStartObstacle`. */
  readonly findObstacle: (signal: AbortSignal) => Promise<string | undefined>;
}

export interface AgentNeeds {
  /** The systemd unit that the agent starts, stops and holds, if there is one. */
  readonly etcdUnit: string | undefined;
  /** Where the supervisor writes, apart from the directories of the agent and of etcd. */
  readonly directories: readonly string[];
}

export interface LaunchForJoin {
  readonly launch: EtcdLaunch;
  /** The command prefix that changes the user. Set if the agent runs as root and etcd does not. */
  readonly asUser: readonly string[];
  /** In place of `asUser`, for the user of a container. */
  readonly otherUser?: OtherUser;
}

export interface BootUnit {
  readonly unit: string;
  /** The command that makes systemd start the unit at boot. `undefined` if it does that already. */
  readonly enableCommand: string | undefined;
}
