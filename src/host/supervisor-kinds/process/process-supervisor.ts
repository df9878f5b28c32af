import { AgentError, asAgentError, ignoreFullDisk, messageOf } from '../../../base/errors/agent-error.ts';
import { spawnDetached } from '../../../base/processes/spawn-detached.ts';
import { backoffMs } from '../../../base/time/backoff.ts';
import { directoriesOf } from '../../../etcd/data-directory/paths.ts';
import { isAlive, startTimeOf } from '../../procfs/process-identity.ts';
import {
  endsWithin,
  identifyOrGone,
  signalEtcd,
  waitForExit,
  waitUntilGone,
  type DetachedEtcd,
} from '../../supervisor/detached-etcd.ts';
import { requireNoWriters, waitUntilUnused } from '../../supervisor/directory-use.ts';
import { HoldFile } from '../../supervisor/hold-file.ts';
import { lastLogLines, logSizeBytes, rotateLog } from '../../supervisor/log-file.ts';
import { requireProgram, requireTriedCommand } from '../../supervisor/require-program.ts';
import { SupervisorWithHold } from '../../supervisor/supervisor-with-hold.ts';
import {
  DEFAULT_SETTLE_MS,
  type CommonSupervisorOptions,
  type EtcdState,
  type Supervisor,
  type SupervisorContext,
} from '../../supervisor/supervisor.ts';
import { findEarlierEtcd } from './find-earlier-etcd.ts';
import { ProcessRecord, type RecordedProcess } from './process-record.ts';

export interface ProcessOptions extends CommonSupervisorOptions {
  /** etcd and its flags. */
  readonly command: readonly string[];
  /** Added to the agent's environment for etcd. */
  readonly env?: Readonly<Record<string, string>>;
  /**
   * An existing directory. It is the working directory of etcd, and the agent records there which
   * process it started.
   */
  readonly stateDir: string;
  readonly logFile: string;
  /** The agent kills etcd when it does not exit within this time. */
  readonly stopTimeoutMs: number;
  readonly restartBackoff: { readonly firstMs: number; readonly longestMs: number };
  /**
   * Whether a regular stop of the agent stops etcd too. After a crash of the agent, etcd always
   * continues.
   */
  readonly onAgentStop: 'stop' | 'leave';
  /**
   * Whether opening the supervisor starts etcd. Default: true. A hold, a fence or an earlier `stop`
   * prevents it.
   */
  readonly autostart?: boolean;
  /**
   * Returns the reason why etcd must not start on the current data directory, if there is one. An
   * etcd that lost its data would create a new cluster, which has the old cluster ID when the flags
   * are the same.
   */
  readonly refuseStart?: () => Promise<string | undefined>;
  /** See `OpenContext`. */
  readonly waitsForPeers?: (() => Promise<boolean>) | undefined;
}

const KILL_TIMEOUT_MS = 10_000;

/**
 * Variables that the service manager sets for the agent. etcd does not get them, because it would
 * report to the service manager in place of the agent.
 */
const AGENT_ONLY_ENV = {
  NOTIFY_SOCKET: undefined,
  WATCHDOG_PID: undefined,
  WATCHDOG_USEC: undefined,
  LISTEN_FDS: undefined,
  LISTEN_PID: undefined,
  LISTEN_FDNAMES: undefined,
  INVOCATION_ID: undefined,
  JOURNAL_STREAM: undefined,
};

/**
 * Opens the supervisor for an etcd that is a process of the agent. The agent restarts etcd with a
 * growing delay. etcd runs in its own session and survives a crash of the agent. The next agent
 * adopts it here.
 *
 * @throws {AgentError} `ETCD_STILL_RUNNING` when a process that no agent started writes to the data
 *   directory. A failed start is not thrown: the agent logs it, `state` reports it, and the agent
 *   retries.
 */
export async function openProcessSupervisor(
  options: ProcessOptions,
  context: SupervisorContext,
): Promise<Supervisor> {
  const supervisor = new ProcessSupervisor(options, context);
  await supervisor.open();
  return supervisor;
}

class ProcessSupervisor extends SupervisorWithHold implements Supervisor {
  readonly kind = 'process';
  readonly #options: ProcessOptions;
  readonly #record: ProcessRecord;
  /** Aborted first: the agent no longer starts etcd. */
  readonly #closing = new AbortController();
  /** Aborted last, when etcd was stopped or left running: the agent no longer watches etcd. */
  readonly #closed = new AbortController();
  #current: DetachedEtcd | undefined;
  #lastExit: string | undefined;
  /** Identifies the current restart loop. Only the newest loop continues. */
  #restarting: symbol | undefined;
  #quickExits = 0;
  #isStartRefused = false;
  #watching: Promise<void> = Promise.resolve();

  constructor(options: ProcessOptions, context: SupervisorContext) {
    super(context, new HoldFile(options.holdFile));
    this.#options = options;
    this.#record = new ProcessRecord(options.stateDir);
  }

  async open(): Promise<void> {
    await this.holdFile.sync();
    const { command, logFile } = this.#options;
    const recorded = await this.#record.process();
    const directories = directoriesOf(this.#options);
    const found = await findEarlierEtcd({ recorded, command, directories, logFile });
    if (found !== undefined) await this.#adopt(found);
    else if (this.#options.autostart !== false) this.#watching = this.#restart(0);
  }

  async state(): Promise<EtcdState> {
    const current = this.#current;
    const quickExits = this.#quickExits;
    if (current !== undefined && (await isAlive(current.identity))) {
      return {
        state: 'running',
        pid: current.identity.pid,
        startedAt: new Date(current.startedAtMs).toISOString(),
        quickExits: this.#hasRunLong(current) ? 0 : quickExits,
      };
    }
    if (await this.#record.isStoppedOnPurpose()) return { state: 'stopped' };
    // After an exit, `#current` remains for a moment before the restart begins.
    if (this.#restarting !== undefined || current !== undefined)
      return { state: 'starting', detail: await this.#describeExit(), quickExits };
    if (this.#lastExit === undefined) return { state: 'stopped' };
    const detail = await this.#describeExit();
    return { state: 'failed', detail, ...(this.#isStartRefused ? { isStartRefused: true } : {}) };
  }

  async stop(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      // Recorded first. Otherwise the agent would start etcd again after a crash at this point.
      await this.#record.markStopped(new Date(this.context.clock.now()).toISOString());
      await this.#stopCurrent(signal);
      await waitUntilUnused(directoriesOf(this.#options), this.context.clock, signal);
    });
  }

  async start(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      await this.#record.unmarkStopped();
      if (await this.#isRunning()) return;
      const etcd = await this.#launch();
      const settleMs = this.#options.settleMs ?? DEFAULT_SETTLE_MS;
      if (!(await endsWithin(etcd, settleMs, this.context.clock, signal))) return;
      this.#lastExit = await etcd.ended;
      const exit = await this.#describeExit(etcd.logFromByte);
      throw new AgentError('ETCD_START_FAILED', `etcd exited right after its start: ${exit}`);
    });
  }

  async check(signal: AbortSignal): Promise<void> {
    const { command } = this.#options;
    await requireProgram(command, signal);
    if (await this.#isRunning()) requireTriedCommand((await this.#record.process())?.command, command);
  }

  override async close({ leaveEtcd } = { leaveEtcd: false }): Promise<void> {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort();
    await this.queue.run(async () => {
      if (this.#options.onAgentStop === 'stop' && !leaveEtcd)
        await this.#stopCurrent(new AbortController().signal);
    });
    this.#closed.abort();
    await this.#watching;
  }

  async #isRunning(): Promise<boolean> {
    return this.#current !== undefined && (await isAlive(this.#current.identity));
  }

  async #adopt(identity: RecordedProcess): Promise<void> {
    const { clock, log } = this.context;
    // The agent must start on a full disk. Without the record, it finds etcd by its open files.
    await this.#record.keepProcess(identity).catch(ignoreFullDisk);
    this.#watch({
      identity,
      startedAtMs: Date.parse(await startTimeOf(identity)),
      logFromByte: 0,
      ended: waitUntilGone(identity, clock, this.#closed.signal),
    });
    log.info({ pid: identity.pid }, 'adopted the etcd that an earlier agent started');
  }

  async #launch(): Promise<DetachedEtcd> {
    const { command, env, stateDir, logFile, refuseStart } = this.#options;
    const refusal = await refuseStart?.();
    this.#isStartRefused = refusal !== undefined;
    if (refusal !== undefined) throw new AgentError('DATA_DIR_MISSING', refusal);
    await requireNoWriters(directoriesOf(this.#options));
    await rotateLog(logFile);
    const logFromByte = await logSizeBytes(logFile);
    const child = await spawnDetached({
      command,
      cwd: stateDir,
      logFile,
      env: { ...AGENT_ONLY_ENV, ...env },
    });
    const etcd: DetachedEtcd = {
      identity: await identifyOrGone(child.pid),
      startedAtMs: this.context.clock.now(),
      logFromByte,
      ended: child.ended,
    };
    // Before the record is written: the agent must know this process also when the record cannot be
    // written.
    this.#watch(etcd);
    await this.#record.keepProcess({ ...etcd.identity, command });
    this.context.log.info({ pid: child.pid }, 'etcd started');
    return etcd;
  }

  #watch(etcd: DetachedEtcd): void {
    this.#current = etcd;
    this.#watching = this.#restartAfterExit(etcd);
  }

  async #restartAfterExit(etcd: DetachedEtcd): Promise<void> {
    const exit = await waitForExit(etcd, this.#closed.signal);
    if (exit === undefined) return;
    this.#lastExit = exit;
    if (this.#current === etcd) this.#current = undefined;
    this.context.log.warn({ pid: etcd.identity.pid, exit }, 'etcd exited');
    if (this.#hasRunLong(etcd)) this.#quickExits = 0;
    await this.#restart(this.#nextDelayMs());
  }

  /**
   * Retries until etcd runs, or until it must not run: under a hold, after `stop`, or when the
   * agent closes.
   */
  async #restart(firstDelayMs: number): Promise<void> {
    const { clock, log } = this.context;
    const self = Symbol('restart');
    this.#restarting = self;
    // An etcd that this loop started may exit before `#launch` returns. Its exit has then begun a
    // newer loop.
    for (let delayMs = firstDelayMs; this.#restarting === self; delayMs = this.#nextDelayMs()) {
      try {
        if (!(await this.#mayRestart())) break;
        await clock.sleep(delayMs, this.#closing.signal);
        await this.queue.run(async () => {
          if (!(await this.#isRunning()) && (await this.#mayRestart())) await this.#launch();
        });
        break;
      } catch (error) {
        if (this.#closing.signal.aborted) break;
        log.error({ error: asAgentError(error, 'SUPERVISOR_FAILED') }, 'etcd cannot be started; retrying');
        // etcd runs, but the agent could not record it. The exit of etcd begins the next restart.
        if (this.#current !== undefined) break;
        this.#lastExit = messageOf(error);
      }
    }
    if (this.#restarting === self) this.#restarting = undefined;
  }

  #hasRunLong({ startedAtMs }: DetachedEtcd): boolean {
    return this.context.clock.now() - startedAtMs > this.#options.restartBackoff.longestMs;
  }

  #nextDelayMs(): number {
    this.#quickExits += 1;
    return backoffMs(this.#quickExits - 1, this.#options.restartBackoff);
  }

  async #mayRestart(): Promise<boolean> {
    if (this.#closing.signal.aborted || (await this.#record.isStoppedOnPurpose())) return false;
    if ((await this.holdFile.owner()) !== undefined) return false;
    const refusal = await this.#options.refuseStart?.();
    this.#isStartRefused = refusal !== undefined;
    if (refusal === undefined) return true;
    this.#lastExit = refusal;
    const { log } = this.context;
    if (await this.#options.waitsForPeers?.())
      log.info({}, 'etcd has no data; asking the other agents whether this host is new');
    else log.error({ reason: refusal }, 'etcd is not started');
    return false;
  }

  async #stopCurrent(signal: AbortSignal): Promise<void> {
    const etcd = this.#current;
    if (etcd === undefined) return;
    const { clock, log } = this.context;
    const { stopTimeoutMs } = this.#options;
    const { pid } = etcd.identity;
    await signalEtcd(etcd, 'SIGTERM');
    if (!(await endsWithin(etcd, stopTimeoutMs, clock, signal))) {
      log.warn({ pid, stopTimeoutMs }, 'etcd did not exit after SIGTERM; killing it');
      await signalEtcd(etcd, 'SIGKILL');
      if (!(await endsWithin(etcd, KILL_TIMEOUT_MS, clock, signal))) {
        throw new AgentError('ETCD_STILL_RUNNING', `process ${pid} did not exit after SIGKILL`, {
          details: { pids: [String(pid)] },
        });
      }
    }
    await this.#record.forgetProcess();
  }

  /** Returns how etcd exited, and its last log lines. */
  async #describeExit(fromByte = 0): Promise<string> {
    const exit = this.#lastExit ?? 'not started yet';
    return `${exit}\n${await lastLogLines(this.#options.logFile, fromByte)}`.trim();
  }
}
