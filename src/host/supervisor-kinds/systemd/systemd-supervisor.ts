import { readFile } from 'node:fs/promises';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { directoriesOf } from '../../../etcd/data-directory/paths.ts';
import { requireVisibleProcesses } from '../../procfs/open-files.ts';
import { waitUntilUnused } from '../../supervisor/directory-use.ts';
import { HoldFile } from '../../supervisor/hold-file.ts';
import { StartPermit } from '../../supervisor/start-permit.ts';
import { SupervisorWithHold } from '../../supervisor/supervisor-with-hold.ts';
import {
  DEFAULT_SETTLE_MS,
  type CommonSupervisorOptions,
  type EtcdState,
  type Supervisor,
  type SupervisorContext,
} from '../../supervisor/supervisor.ts';
import { Systemctl } from './systemctl.ts';
import { findHoldProblem } from './unit-conditions.ts';
import { etcdStateOf, type UnitFacts } from './unit-facts.ts';

export interface SystemdOptions extends CommonSupervisorOptions {
  /** For example `etcd.service`. */
  readonly unit: string;
  /**
   * The agent's own directory in memory. The drop-in of the unit looks for the start permit there.
   */
  readonly runtimeDir: string;
  readonly systemctl?: string;
  readonly journalctl?: string;
  /** The agent kills the unit's processes when they do not stop within this time. */
  readonly stopTimeoutMs: number;
  /** The limit for the process to appear, including the start of the unit's dependencies. */
  readonly startTimeoutMs: number;
}

const POLL_MS = 100;
const KILL_TIMEOUT_MS = 10_000;

/**
 * Opens the supervisor for an etcd that runs as a systemd unit. The drop-in systemd/etcd-hold.conf
 * enforces the hold.
 */
export async function openSystemdSupervisor(
  options: SystemdOptions,
  context: SupervisorContext,
): Promise<Supervisor> {
  const holdFile = new HoldFile(options.holdFile);
  const permit = new StartPermit(options.runtimeDir);
  await permit.remove();
  await holdFile.sync();
  return new SystemdSupervisor(options, context, { holdFile, permit });
}

class SystemdSupervisor extends SupervisorWithHold implements Supervisor {
  readonly kind = 'systemd';
  readonly #options: SystemdOptions;
  readonly #permit: StartPermit;
  readonly #systemctl: Systemctl;

  constructor(
    options: SystemdOptions,
    context: SupervisorContext,
    { holdFile, permit }: { readonly holdFile: HoldFile; readonly permit: StartPermit },
  ) {
    super(context, holdFile);
    this.#options = options;
    this.#permit = permit;
    const { unit, systemctl = 'systemctl', journalctl = 'journalctl' } = options;
    this.#systemctl = new Systemctl({ unit, systemctl, journalctl });
  }

  async state(signal: AbortSignal): Promise<EtcdState> {
    return etcdStateOf(await this.#loadedFacts(signal));
  }

  async stop(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      await this.#systemctl.queueStop(signal);
      if (!(await this.#isDownWithin(this.#options.stopTimeoutMs, signal))) {
        await this.#systemctl.kill(signal);
        await this.#isDownWithin(KILL_TIMEOUT_MS, signal);
      }
      await waitUntilUnused(directoriesOf(this.#options), this.context.clock, signal);
      // A unit that is still starting, for example in ExecStartPre, has no file open yet.
      const facts = await this.#systemctl.facts(signal);
      if (isDown(facts)) return;
      throw new AgentError(
        'SUPERVISOR_FAILED',
        `${this.#options.unit} did not stop; its state is ${describe(facts)}`,
      );
    });
  }

  async start(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      if (isUp(await this.#loadedFacts(signal))) return;
      await this.#systemctl.resetFailed(signal);
      const pid = await this.#permit.during(async () => {
        await this.#systemctl.queueStart(signal);
        return await this.#waitForProcess(signal);
      });
      await this.#settle(pid, signal);
    });
  }

  async check(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      await requireVisibleProcesses();
      await this.requireHoldRespected(signal);
      if (process.getuid?.() !== 0) await this.#requireRights(signal);
    });
  }

  protected override async requireHoldRespected(signal: AbortSignal): Promise<void> {
    const { unit, holdFile } = this.#options;
    const { files, needsReload } = await this.#loadedFacts(signal);
    if (needsReload) {
      throw new AgentError(
        'HOLD_UNSUPPORTED',
        `the files of ${unit} changed since systemd read them; run systemctl daemon-reload`,
      );
    }
    const texts = await Promise.all(files.map((file) => readFile(file, 'utf8')));
    await this.#permit.requireInMemory();
    const problem = findHoldProblem(texts, { unit, holdFile, permitFile: this.#permit.path });
    if (problem !== undefined) throw new AgentError('HOLD_UNSUPPORTED', `${problem} (${files.join(', ')})`);
  }

  async #loadedFacts(signal: AbortSignal): Promise<UnitFacts> {
    const facts = await this.#systemctl.facts(signal);
    if (facts.loadState === 'loaded') return facts;
    throw new AgentError(
      'SUPERVISOR_FAILED',
      `systemd reports the load state ${facts.loadState} for ${this.#options.unit}`,
    );
  }

  async #requireRights(signal: AbortSignal): Promise<void> {
    const facts = await this.#systemctl.facts(signal);
    await this.#systemctl.requireRights(isDown(facts), signal);
  }

  /**
   * Resolves with the process ID of etcd. The exit status of `systemctl start` is not enough: it is
   * 0 also when a condition of the unit prevented the start.
   */
  async #waitForProcess(signal: AbortSignal): Promise<number> {
    const { clock } = this.context;
    const deadline = clock.now() + this.#options.startTimeoutMs;
    for (;;) {
      const facts = await this.#systemctl.facts(signal);
      if (isUp(facts)) return facts.mainPid;
      const isPending = facts.jobPending || (facts.activeState === 'activating' && !isBetweenRestarts(facts));
      if (!isPending || clock.now() >= deadline) throw await this.#startFailed(facts, signal);
      await clock.sleep(POLL_MS, signal);
    }
  }

  async #settle(pid: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.context;
    const deadline = clock.now() + (this.#options.settleMs ?? DEFAULT_SETTLE_MS);
    for (;;) {
      const facts = await this.#systemctl.facts(signal);
      if (!isUp(facts) || facts.mainPid !== pid) throw await this.#startFailed(facts, signal);
      if (clock.now() >= deadline) return;
      await clock.sleep(POLL_MS, signal);
    }
  }

  async #startFailed(facts: UnitFacts, signal: AbortSignal): Promise<AgentError> {
    const reason = facts.conditionsMet
      ? `its state is ${describe(facts)}`
      : 'a condition or an assertion of the unit is not met';
    const lines = await this.#systemctl.lastLines(signal);
    return new AgentError('ETCD_START_FAILED', `${this.#options.unit} did not start: ${reason}\n${lines}`);
  }

  async #isDownWithin(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.context;
    const deadline = clock.now() + timeoutMs;
    for (;;) {
      if (isDown(await this.#systemctl.facts(signal))) return true;
      if (clock.now() >= deadline) return false;
      await clock.sleep(POLL_MS, signal);
    }
  }
}

function isUp({ activeState, mainPid }: UnitFacts): boolean {
  return (
    mainPid > 0 && (activeState === 'active' || activeState === 'activating' || activeState === 'reloading')
  );
}

function isDown({ activeState, jobPending }: UnitFacts): boolean {
  return !jobPending && (activeState === 'inactive' || activeState === 'failed');
}

function isBetweenRestarts({ subState }: UnitFacts): boolean {
  return subState.startsWith('auto-restart');
}

function describe(facts: UnitFacts): string {
  return etcdStateOf(facts).detail ?? facts.activeState;
}
