import type { Log } from '../../base/log/log.ts';
import type { Clock } from '../../base/time/clock.ts';
import { LOST_DATA } from '../../formats/host/supervisor-records.ts';
import { STATUS_COMMAND } from '../../health/advice/commands/commands.ts';
import type { EmptyStart } from '../../health/assessment/members/assess-empty-start.ts';
import type { HostEvidence } from '../../health/assessment/members/evidence.ts';
import { mayFenceStray, strayText, witnessesAgainst } from '../../health/assessment/members/find-strays.ts';
import { mayFenceRefilled } from '../../health/assessment/members/member-logs.ts';
import type { AuditLog } from '../../host/audit/audit-log.ts';
import { isEtcdProcess, listEtcds } from '../../host/discovery/launch/etcd-processes.ts';
import { processesUsing } from '../../host/procfs/open-files.ts';
import type { KubeletStarts } from '../../host/supervisor-kinds/supervisor-kind.ts';
import type { Fence } from '../../host/supervisor/hold-file.ts';
import { hasProcess, type Supervisor } from '../../host/supervisor/supervisor.ts';
import type { EmptyStartGuard } from './empty-start-guard.ts';
import { REFILLED_TEXT, type OwnLog } from './own-log.ts';
import type { OwnStray } from './own-stray.ts';
import type { ReturnedData } from './returned-data.ts';

interface LostDataOptions {
  readonly agent: string;
  /** The number of configured hosts, this one included. */
  readonly hostCount: number;
  /** Those of etcd. */
  readonly directories: readonly string[];
  readonly supervisor: Pick<Supervisor, 'fence' | 'liftFence' | 'fencedBy' | 'state' | 'stop' | 'start'>;
  readonly stray: Pick<OwnStray, 'isFoundedAlone' | 'isStray' | 'confirm'>;
  readonly emptyStart: Pick<EmptyStartGuard, 'assess'>;
  /** Returns the facts of all hosts that answer. */
  readonly survey: (signal: AbortSignal) => Promise<readonly HostEvidence[]>;
  /** Finds a stray, but does not stop it. */
  readonly onlyWatches?: boolean;
  readonly kubelet?: Pick<KubeletStarts, 'hasManifest' | 'isDown'> | undefined;
  /** Whether the operator has moved etcd to another directory than the configured one. */
  readonly usesOtherData: ((signal: AbortSignal) => Promise<boolean>) | undefined;
  readonly returned: Pick<ReturnedData, 'isSettled'>;
  /** Only for a kubelet or a container engine, which start etcd without asking the start guard. */
  readonly ownLog?: Omit<OwnLog, 'removeIfBlank' | 'isOfNewMember'> | undefined;
  /** Whether a restore or a rejoin is running on this host. */
  readonly isBound: () => boolean;
  readonly audit: Pick<AuditLog, 'append'>;
  readonly clock: Clock;
  readonly log: Log;
}

/** A kubelet starts etcd again about a second after its exit. */
const RACE_MS = 200;
const KUBELET_MS = 1000;
const USUAL_MS = 5000;
const RESET_MS = 10_000;
/** For how long data that is back must be unchanged: if etcd then starts without the operator, and if not. */
const QUIET_MS = { beforeStart: 10_000, beforeLift: 1000 };

/** Keeps etcd stopped on a host that lost its data: before it founds a cluster if possible, or else afterwards. */
export class LostDataFence {
  readonly #options: LostDataOptions;
  /** The manifest was gone together with the data, as after `kubeadm reset`. The next one is from the operator. */
  #isSetUpAnew = false;
  #isStray = false;
  #hadDataAtMs = -Infinity;

  constructor(options: LostDataOptions) {
    this.#options = options;
  }

  /** Whether this host was a stray at the last check. */
  get isStray(): boolean {
    return this.#isStray;
  }

  /**
   * Places or lifts the fence.
   *
   * @returns The time until the next check, in milliseconds.
   * @throws {AgentError} The errors of the supervisor. The next call continues the work.
   */
  async reconcile(signal: AbortSignal): Promise<number> {
    const { emptyStart, stray, ownLog } = this.#options;
    const isAlone = await stray.isFoundedAlone(signal);
    this.#isStray = isAlone && (await stray.isStray(signal));
    const start = await emptyStart.assess();
    if (start !== undefined) return await this.#guardEmptyStart(start, signal);
    this.#isSetUpAnew = false;
    this.#hadDataAtMs = this.#options.clock.now();
    const waitMs = ownLog === undefined ? USUAL_MS : KUBELET_MS;
    if (await this.#stopFoundedAgain(isAlone, signal)) return waitMs;
    if (await (isAlone ? this.#askAboutStray(signal) : this.#stopRefilled(signal))) return USUAL_MS;
    if (await this.#liftIfComplete(signal)) await ownLog?.record(signal);
    return waitMs;
  }

  /** Returns false while the operator may still be copying the data. */
  async #liftIfComplete(signal: AbortSignal): Promise<boolean> {
    const { supervisor, kubelet, returned, isBound } = this.#options;
    const fence = await supervisor.fencedBy();
    if (fence?.by !== LOST_DATA) return true;
    const isInUse = isBound() || hasProcess(await supervisor.state(signal));
    // A kubelet starts etcd as soon as its manifest is back.
    const starts = fence.stopped === true || kubelet !== undefined;
    const quietMs = starts ? QUIET_MS.beforeStart : QUIET_MS.beforeLift;
    if (!isInUse && !(await returned.isSettled(quietMs, signal))) return false;
    await this.#lift({ mayStart: true }, signal);
    return true;
  }

  async #guardEmptyStart(start: EmptyStart, signal: AbortSignal): Promise<number> {
    const { ownLog, isBound } = this.#options;
    if (isBound()) return KUBELET_MS;
    if ((await this.#noteReset()) || start.may === 'yes') {
      await this.#lift({ mayStart: false }, signal);
      return KUBELET_MS;
    }
    if (ownLog === undefined || start.may === 'unknown') return KUBELET_MS;
    if ((await this.#mustKeepRunning(start, signal)) || (await this.#mayBeReset(signal))) return RACE_MS;
    await this.#keepStopped('this host has lost the data of etcd', signal);
    // The stop takes so long that `kubeadm reset` can end meanwhile, and `kubeadm init` can begin.
    return (await this.#noteReset()) ? 0 : KUBELET_MS;
  }

  /**
   * An etcd whose files were removed can still serve the last copy of the data. One with a blank
   * log has none.
   */
  async #mustKeepRunning({ peer }: { readonly peer?: string }, signal: AbortSignal): Promise<boolean> {
    const { supervisor, ownLog } = this.#options;
    if ((await supervisor.fencedBy()) !== undefined) return false;
    // On a new host, the member that a peer knows can be this blank one, which waits for its first
    // leader.
    if (peer === undefined && (await ownLog?.isBlank()) === true) return false;
    const state = await supervisor.state(signal);
    return hasProcess(state) && (await this.#mayBeEtcd(state.pid));
  }

  /** The start script of a container can wait for minutes after its etcd has failed. */
  async #mayBeEtcd(pid: number | undefined): Promise<boolean> {
    if (pid === undefined || (await isEtcdProcess(pid)) || (await listEtcds()).length > 0) return true;
    return (await processesUsing(this.#options.directories)).length > 0;
  }

  /** `kubeadm reset` removes the data, stops the kubelet, and only then removes the manifests. */
  async #mayBeReset(signal: AbortSignal): Promise<boolean> {
    const { kubelet, clock } = this.#options;
    return Math.abs(clock.now() - this.#hadDataAtMs) < RESET_MS && (await kubelet?.isDown(signal)) === true;
  }

  /** Without the record of a log, the check before the kubelet lets `kubeadm init` pass, too. */
  async #noteReset(): Promise<boolean> {
    const { kubelet, ownLog } = this.#options;
    this.#isSetUpAnew ||= (await kubelet?.hasManifest()) === false;
    if (this.#isSetUpAnew) await ownLog?.forget();
    return this.#isSetUpAnew;
  }

  /** The host's own record proves this stray, so no silent peer delays the stop. */
  async #stopFoundedAgain(isAlone: boolean, signal: AbortSignal): Promise<boolean> {
    const { ownLog, supervisor } = this.#options;
    // An etcd that was stopped at once may not have stored its member yet.
    const isSuspect = isAlone || (await supervisor.fencedBy())?.by === LOST_DATA;
    if (!isSuspect || (await ownLog?.isFoundedAgain(signal)) !== true) return false;
    await this.#keepStopped(strayText('this host'), signal);
    return true;
  }

  /** Returns whether the log is refilled. */
  async #stopRefilled(signal: AbortSignal): Promise<boolean> {
    const { agent, supervisor, ownLog, survey, isBound } = this.#options;
    if ((await ownLog?.isRefilled(signal)) !== true) return false;
    if (isBound()) return true;
    const isFenced = (await supervisor.fencedBy()) !== undefined;
    if (isFenced || mayFenceRefilled(agent, await survey(signal)))
      await this.#keepStopped(REFILLED_TEXT, signal);
    return true;
  }

  /** Stops a cluster of one member if the peers prove it a stray. Returns whether it can be one. */
  async #askAboutStray(signal: AbortSignal): Promise<boolean> {
    const { agent, hostCount, supervisor, stray, survey, isBound } = this.#options;
    if (hostCount === 1) return this.#isStray;
    if (isBound()) return true;
    if ((await supervisor.fencedBy()) === undefined || !this.#isStray) {
      const hosts = await survey(signal);
      const own = hosts.find((host) => host.agent === agent);
      const witnesses = own === undefined ? [] : witnessesAgainst(own, hosts);
      if (witnesses.length > 0) stray.confirm();
      this.#isStray = await stray.isStray(signal);
      if (!this.#isStray || !mayFenceStray(witnesses, hostCount)) return true;
    }
    await this.#keepStopped(strayText('this host'), signal);
    return true;
  }

  async #keepStopped(reason: string, signal: AbortSignal): Promise<void> {
    if (this.#options.onlyWatches === true) return;
    if ((await this.#options.usesOtherData?.(signal)) === true) await this.#lift({ mayStart: true }, signal);
    else await this.#fence(reason, signal);
  }

  async #fence(reason: string, signal: AbortSignal): Promise<void> {
    const { supervisor, isBound, clock, log } = this.#options;
    const before = await supervisor.fencedBy();
    if (isBound() || (before !== undefined && before.by !== LOST_DATA)) return;
    const { state } = await supervisor.state(signal);
    if (isBound()) return;
    if (before !== undefined) {
      if (state !== 'stopped') await supervisor.stop(signal);
      return;
    }
    const stopped = ['running', 'starting'].includes(state);
    const fence = { by: LOST_DATA, since: new Date(clock.now()).toISOString(), stopped };
    log.warn({ next: STATUS_COMMAND }, `${reason}; etcd stays stopped`);
    await supervisor.fence(fence, signal);
    await supervisor.stop(signal);
    await this.#audit('fence', fence, reason);
  }

  /** Also during a restore, because the control plane must come back when the restore releases its hold. */
  async #lift({ mayStart }: { readonly mayStart: boolean }, signal: AbortSignal): Promise<void> {
    const { supervisor, isBound, log } = this.#options;
    const fence = await supervisor.fencedBy();
    if (fence?.by !== LOST_DATA) return;
    log.info({}, 'lifting the fence against a start without data');
    await supervisor.liftFence(signal);
    await this.#audit('unfence', fence);
    if (mayStart && fence.stopped === true && !isBound()) await supervisor.start(signal);
  }

  async #audit(action: 'fence' | 'unfence', { by, since }: Fence, reason?: string): Promise<void> {
    const event = { event: 'member', action, stage: 'done', operation: by, since } as const;
    await this.#options.audit.append(reason === undefined ? event : { ...event, reason });
  }
}
