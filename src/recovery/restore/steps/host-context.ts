import type { Verifier } from '../../../backup/catalog/verify/verifier.ts';
import type { Log } from '../../../base/log/log.ts';
import type { HookCommand } from '../../../base/processes/run-hook.ts';
import type { OnStepBytes } from '../../../base/tasks/repeatable-step.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { LoginSettings } from '../../../etcd/client/connection/read-login.ts';
import type { BuildMember } from '../../../etcd/data-directory/member-builder.ts';
import type { HookName } from '../../../formats/recovery/journal.ts';
import {
  isUndo,
  type PlanHost,
  type RestorePlan,
  type UndoHost,
  type UndoPlan,
} from '../../../formats/recovery/plan.ts';
import type { Supervisor } from '../../../host/supervisor/supervisor.ts';
import type { HostLayout } from '../operation/layout.ts';

/** The plan's snapshot on this host. */
export interface SnapshotSource {
  /**
   * Returns the path of the snapshot if this host has it. Checks only the size and the manifest.
   */
  locate(): Promise<string | undefined>;
  /**
   * Downloads the snapshot from one of `holders` and compares its SHA-256. Resumes an earlier
   * download. Only a host that runs the test restore stores it as a snapshot of its own.
   */
  fetch(signal: AbortSignal, onBytes: OnStepBytes): Promise<void>;
  /** Prevents the deletion of the snapshot until the result is disposed. */
  use(): Disposable;
  /**
   * Verifies a received file, and a stored one before the test restore, unless the agent has just
   * done it.
   */
  verify(signal: AbortSignal, onBytes: OnStepBytes): Promise<void>;
  /**
   * Creates the file `path` from the snapshot. Moves a received file, which `verify` accepted. Copies a snapshot that this
   * host keeps, and compares the SHA-256 of the copy.
   *
   * @throws {AgentError} `SNAPSHOT_HASH_MISMATCH` if the bytes are not those of the plan; `NO_SPACE`.
   */
  place(path: string, signal: AbortSignal, onBytes: OnStepBytes): Promise<void>;
  /**
   * Verifies the whole file, because a step could not read a part of it.
   *
   * @throws {AgentError} `SNAPSHOT_HASH_MISMATCH` if the file is damaged. No plan chooses it again.
   */
  findDamage(signal: AbortSignal): Promise<void>;
}

/**
 * A temporary etcd on this host that is restored from the plan's snapshot, checked and removed
 * again.
 */
export interface TestRestore {
  /** Whether a temporary etcd already started from the snapshot on this host. */
  isDone(): Promise<boolean>;
  /** @throws {AgentError} If etcd does not serve the snapshot's data, or if the test cannot run. */
  run(signal: AbortSignal, onBytes: OnStepBytes): Promise<void>;
}

/** Everything that the steps of one operation use on one host. */
export type HostContext = RestoringHost | UndoingHost;

/** The part that restores and undos have in common. */
interface OperatedHost {
  readonly layout: HostLayout;
  readonly supervisor: Supervisor;
  /** Resolves when this host may stop its etcd. The leader stops last. */
  readonly waitForPeersToStop?: (signal: AbortSignal) => Promise<void>;
  /** Asks a participant whether this operation has stopped its Kubernetes control plane. No answer is `false`. */
  readonly isControlPlaneStopped: (agent: string, signal: AbortSignal) => Promise<boolean>;
  readonly verifier: Pick<Verifier, 'readFacts' | 'verifyKeyspace' | 'checkLogin'>;
  readonly settings: HostSettings;
  readonly clock: Clock;
  readonly log: Log;
  /** Adds the finished operation to the restore history of this host. */
  recordGeneration(): Promise<void>;
}

export interface RestoringHost extends OperatedHost {
  readonly plan: RestorePlan;
  readonly host: PlanHost;
  readonly snapshot: SnapshotSource;
  readonly buildMember: BuildMember;
  readonly testRestore?: TestRestore;
}

export interface UndoingHost extends OperatedHost {
  readonly plan: UndoPlan;
  readonly host: UndoHost;
}

export function isUndoing(context: HostContext): context is UndoingHost {
  return isUndo(context.plan);
}

export interface HostSettings {
  /** How the agent logs in to etcd. */
  readonly login: LoginSettings;
  /** Also the time that a Kubernetes API server gets to become ready. */
  readonly gateTimeoutMs: number;
  /** The hooks from the configuration. */
  readonly hooks?: Readonly<Partial<Record<HookName, HookCommand>>>;
  /** `user:group` for a new data directory. */
  readonly newDataDirOwner?: string;
}
