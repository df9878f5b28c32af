import { join } from 'node:path';
import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import {
  lastLines,
  runCheckedCommand,
  runCommand,
  type CommandOptions,
} from '../../../base/processes/run-command.ts';
import { directoriesOf } from '../../../etcd/data-directory/paths.ts';
import { waitUntilUnused } from '../../supervisor/directory-use.ts';
import { HoldFile } from '../../supervisor/hold-file.ts';
import { lastLogLines, logSizeBytes, rotateLog } from '../../supervisor/log-file.ts';
import { requireProgram } from '../../supervisor/require-program.ts';
import { SupervisorWithHold } from '../../supervisor/supervisor-with-hold.ts';
import {
  DEFAULT_SETTLE_MS,
  type CommonSupervisorOptions,
  type EtcdState,
  type Supervisor,
  type SupervisorContext,
} from '../../supervisor/supervisor.ts';

export interface CommandSupervisorOptions extends CommonSupervisorOptions {
  /**
   * Programs with their arguments, run without a shell. Each gets the variable LIFEBOAT_HOLD_FILE
   * and, under a hold, LIFEBOAT_OPERATION. Only `start` gets LIFEBOAT_MAY_START: it distinguishes a
   * start by the agent from all others.
   */
  readonly start: readonly string[];
  readonly stop: readonly string[];
  /** Exit status 0: running. 3: stopped, as in the LSB. Any other: failed. */
  readonly status: readonly string[];
  /** Runs after the hold file was written, and again after a crash. Must be idempotent. */
  readonly hold?: readonly string[];
  /** Runs before the hold file is removed, and before the agent starts etcd under a hold. */
  readonly release?: readonly string[];
  /** The limit for each command, and for its effect to be visible. */
  readonly timeoutMs: number;
  /** An existing directory. The output of the start command goes to `start-command.log` in it. */
  readonly stateDir: string;
}

const STATUS_STOPPED = 3;
const POLL_MS = 100;

/**
 * Opens the supervisor for an etcd that runs behind commands of the operator. These commands
 * enforce the hold: the start command checks for the hold file, or `hold` and `release` configure
 * the service manager.
 *
 * @throws {AgentError} `HOLD_UNSUPPORTED` when a hold is in place and the hold command fails.
 */
export async function openCommandSupervisor(
  options: CommandSupervisorOptions,
  context: SupervisorContext,
  signal: AbortSignal,
): Promise<Supervisor> {
  const supervisor = new CommandSupervisor(options, context);
  await supervisor.open(signal);
  return supervisor;
}

class CommandSupervisor extends SupervisorWithHold implements Supervisor {
  readonly kind = 'command';
  readonly #options: CommandSupervisorOptions;

  constructor(options: CommandSupervisorOptions, context: SupervisorContext) {
    super(context, new HoldFile(options.holdFile));
    this.#options = options;
  }

  async open(signal: AbortSignal): Promise<void> {
    await this.holdFile.sync();
    const owner = await this.holdFile.owner();
    if (owner !== undefined) await this.blockStarts(owner, signal);
  }

  async state(signal: AbortSignal): Promise<EtcdState> {
    const result = await this.#call(this.#options.status, await this.#commandOptions(signal));
    if (result.exitStatus === 0) return { state: 'running', detail: lastLines(result) };
    const detail = `the status command exited with status ${result.exitStatus}: ${lastLines(result)}`;
    return { state: result.exitStatus === STATUS_STOPPED ? 'stopped' : 'failed', detail };
  }

  async stop(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      const result = await this.#call(this.#options.stop, await this.#commandOptions(signal));
      // Many stop commands fail when etcd is stopped already.
      if (result.exitStatus !== 0 && (await this.state(signal)).state !== 'stopped') {
        throw new AgentError(
          'SUPERVISOR_FAILED',
          `the stop command exited with status ${result.exitStatus}: ${lastLines(result)}`,
        );
      }
      // Some stop commands return before etcd has stopped.
      const { timeoutMs } = this.#options;
      await waitUntilUnused(directoriesOf(this.#options), this.context.clock, signal, timeoutMs);
    });
  }

  async start(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      if ((await this.state(signal)).state === 'running') return;
      await this.#withStartsUnblocked(signal, () => this.#launch(signal));
      await this.#settle(signal);
    });
  }

  async check(signal: AbortSignal): Promise<void> {
    const { start, stop, status, hold, release } = this.#options;
    for (const command of [start, stop, status, hold, release]) {
      if (command !== undefined) await requireProgram(command, signal);
    }
    await this.state(signal);
  }

  protected override async blockStarts(owner: string, signal: AbortSignal): Promise<void> {
    const { hold } = this.#options;
    if (hold === undefined) return;
    try {
      await this.#callChecked(hold, await this.#commandOptions(signal));
    } catch (cause) {
      const { message } = asAgentError(cause);
      throw new AgentError('HOLD_UNSUPPORTED', `the hold command for ${owner} failed: ${message}`, { cause });
    }
  }

  protected override async unblockStarts(signal: AbortSignal): Promise<void> {
    const { release } = this.#options;
    if (release !== undefined) await this.#callChecked(release, await this.#commandOptions(signal));
  }

  async #withStartsUnblocked(signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    const owner = await this.holdFile.owner();
    if (owner === undefined) {
      await work();
      return;
    }
    try {
      await this.unblockStarts(signal);
      await work();
    } finally {
      // Without the caller's signal: the hold must be restored also after an abort.
      await this.blockStarts(owner, new AbortController().signal);
    }
  }

  /** Resolves when the status command reports a running etcd. */
  async #launch(signal: AbortSignal): Promise<void> {
    const { clock } = this.context;
    const { start, stateDir, timeoutMs } = this.#options;
    const log = join(stateDir, 'start-command.log');
    await rotateLog(log);
    const fromByte = await logSizeBytes(log);
    // The output goes to a file. With a pipe, a daemon that keeps it open would block the agent.
    const toLog = ['sh', '-c', 'log=$1; shift; exec "$@" >>"$log" 2>&1', 'sh', log, ...start];
    const { env, ...options } = await this.#commandOptions(signal);
    const result = await this.#call(toLog, { ...options, env: { ...env, LIFEBOAT_MAY_START: 'yes' } });
    if (result.exitStatus !== 0) {
      const lines = await lastLogLines(log, fromByte);
      throw startFailed(`the start command exited with status ${result.exitStatus}\n${lines}`);
    }
    const deadline = clock.now() + timeoutMs;
    for (;;) {
      const { state, detail = '' } = await this.state(signal);
      if (state === 'running') return;
      if (state === 'failed' || clock.now() >= deadline) {
        const lines = await lastLogLines(log, fromByte);
        throw startFailed(`etcd is ${state} after the start command: ${detail}\n${lines}`);
      }
      await clock.sleep(POLL_MS, signal);
    }
  }

  async #settle(signal: AbortSignal): Promise<void> {
    const { clock } = this.context;
    const { settleMs = DEFAULT_SETTLE_MS, stateDir } = this.#options;
    const deadline = clock.now() + settleMs;
    for (;;) {
      const { state, detail = '' } = await this.state(signal);
      if (state !== 'running') {
        const lines = await lastLogLines(join(stateDir, 'start-command.log'));
        throw startFailed(`etcd exited right after its start and is ${state}: ${detail}\n${lines}`);
      }
      if (clock.now() >= deadline) return;
      await clock.sleep(POLL_MS, signal);
    }
  }

  async #commandOptions(signal: AbortSignal): Promise<CommandOptions> {
    const { holdFile, timeoutMs } = this.#options;
    const env = { LIFEBOAT_HOLD_FILE: holdFile, LIFEBOAT_OPERATION: await this.holdFile.owner() };
    return { signal, timeoutMs, env };
  }

  async #call([file = '', ...args]: readonly string[], options: CommandOptions) {
    return await asSupervisorFailure(() => runCommand(file, args, options));
  }

  async #callChecked([file = '', ...args]: readonly string[], options: CommandOptions): Promise<void> {
    await asSupervisorFailure(() => runCheckedCommand(file, args, options));
  }
}

async function asSupervisorFailure<T>(run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (cause) {
    const error = asAgentError(cause);
    if (error.code === 'CANCELLED') throw error;
    throw new AgentError('SUPERVISOR_FAILED', error.message, { cause });
  }
}

function startFailed(message: string): AgentError {
  return new AgentError('ETCD_START_FAILED', message);
}
