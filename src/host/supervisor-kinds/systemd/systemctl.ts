import { setTimeout as sleep } from 'node:timers/promises';
import { asAgentError, AgentError } from '../../../base/errors/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import { runCheckedCommand, runCommand } from '../../../base/processes/run-command.ts';
import {
  askHelper,
  helperSocketOf,
  UNIT_REQUESTS,
  type UnitRequest,
} from '../../supervisor/control-helper.ts';
import { parseUnitFacts, UNIT_PROPERTIES, type UnitFacts } from './unit-facts.ts';

interface SystemctlOptions {
  readonly unit: string;
  /** The programs, by name or path. */
  readonly systemctl: string;
  readonly journalctl: string;
}

/** Short, because no call waits for a job of systemd. The agent polls the unit instead. */
const CALL_TIMEOUT_MS = 20_000;
/** For an invalid flag, etcd prints the reason first, and then about 24 lines of usage. */
const JOURNAL_LINES = 40;
const JOURNAL_READS = 15;
const JOURNAL_WAIT_MS = 200;
/**
 * The journal counts as complete after this many equal reads. The lines of systemd may arrive
 * before those of etcd.
 */
const EQUAL_READS = 4;
const ENV = { TZ: 'UTC', LC_ALL: 'C', SYSTEMD_COLORS: '0', SYSTEMD_PAGER: '' };

/** The messages of systemd when polkit denies a call, or is not installed. */
const FORBIDDEN = /Interactive authentication required|Access denied/;
/**
 * Another job is queued for the unit, or systemd has unloaded the stopped unit. Neither is a
 * failure.
 */
const NOTHING_TO_DO = /is destructive|not loaded/;

/**
 * Controls one unit through systemctl(1). Every call throws `SUPERVISOR_FAILED` when systemd
 * refuses or does not respond, and `SUPERVISOR_FORBIDDEN` when this user has no permission.
 */
export class Systemctl {
  readonly #options: SystemctlOptions;

  constructor(options: SystemctlOptions) {
    this.#options = options;
  }

  async facts(signal: AbortSignal): Promise<UnitFacts> {
    return parseUnitFacts(await this.#call(['show', `--property=${UNIT_PROPERTIES.join(',')}`], signal));
  }

  /**
   * Queues the job and does not wait for it. With Type=notify, the job ends only when etcd has
   * quorum.
   */
  async queueStart(signal: AbortSignal): Promise<void> {
    await this.#change('start', signal);
  }

  async queueStop(signal: AbortSignal): Promise<void> {
    await this.#change('stop', signal);
  }

  async kill(signal: AbortSignal): Promise<void> {
    await this.#change('kill', signal);
  }

  /**
   * Resets the failed state and the start counter. systemd refuses a start after too many recent
   * ones.
   */
  async resetFailed(signal: AbortSignal): Promise<void> {
    await this.#changeIfNeeded('reset-failed', signal);
  }

  /**
   * Verifies that this user may start and stop the unit, by a call that changes nothing. For a
   * stopped unit that is `stop`, which also does not cancel a queued start. For a running unit it
   * is `reset-failed`, which resets only counters.
   */
  async requireRights(isDown: boolean, signal: AbortSignal): Promise<void> {
    await this.#changeIfNeeded(isDown ? 'stop-if-idle' : 'reset-failed', signal);
  }

  /** Returns the last journal lines of the unit, or the reason why they cannot be read. */
  async lastLines(signal: AbortSignal): Promise<string> {
    const { journalctl } = this.#options;
    try {
      // Writes pending lines to the journal. Only root may do this. Other users read until no new
      // lines arrive.
      await runCommand(journalctl, ['--sync'], { signal, timeoutMs: CALL_TIMEOUT_MS, env: ENV });
      let lines = await this.#readJournal(signal);
      let equalReads = 1;
      for (let read = 1; read < JOURNAL_READS && equalReads < EQUAL_READS; read += 1) {
        await sleep(JOURNAL_WAIT_MS, undefined, { signal });
        const before = lines;
        lines = await this.#readJournal(signal);
        equalReads = lines !== '' && lines === before ? equalReads + 1 : 1;
      }
      return lines === '' ? '(no lines in the journal)' : lines;
    } catch (error) {
      signal.throwIfAborted();
      return `(the journal cannot be read: ${asAgentError(error).message})`;
    }
  }

  async #readJournal(signal: AbortSignal): Promise<string> {
    const { journalctl, unit } = this.#options;
    const args = [`--unit=${unit}`, `--lines=${JOURNAL_LINES}`, '--output=cat', '--no-pager', '--quiet'];
    const options = { signal, timeoutMs: CALL_TIMEOUT_MS, env: ENV };
    const { stdout, stderr } = await runCommand(journalctl, args, options);
    return stdout.trim() === '' && stderr.trim() !== ''
      ? `(no lines in the journal) ${stderr.trim()}`
      : stdout.trim();
  }

  async #changeIfNeeded(request: UnitRequest, signal: AbortSignal): Promise<void> {
    try {
      await this.#change(request, signal);
    } catch (error) {
      if (!(error instanceof AgentError) || !NOTHING_TO_DO.test(error.message)) throw error;
    }
  }

  /** `lifeboat init` sets up the helper only where polkit cannot give the right. */
  async #change(request: UnitRequest, signal: AbortSignal): Promise<void> {
    const socket = helperSocketOf(this.#options.unit);
    if (process.getuid?.() !== 0 && (await pathExists(socket)))
      await askHelper(socket, request, { signal, timeoutMs: CALL_TIMEOUT_MS });
    else await this.#call(UNIT_REQUESTS[request], signal);
  }

  async #call(verb: readonly string[], signal: AbortSignal): Promise<string> {
    const { systemctl, unit } = this.#options;
    const args = ['--no-ask-password', '--no-pager', ...verb, unit];
    try {
      const result = await runCheckedCommand(systemctl, args, {
        signal,
        timeoutMs: CALL_TIMEOUT_MS,
        env: ENV,
      });
      return result.stdout;
    } catch (cause) {
      const error = asAgentError(cause);
      if (error.code === 'CANCELLED') throw error;
      const code = FORBIDDEN.test(error.message) ? 'SUPERVISOR_FORBIDDEN' : 'SUPERVISOR_FAILED';
      throw new AgentError(code, error.message, { cause });
    }
  }
}
