import { once } from 'node:events';
import type { Log } from '../base/log/log.ts';
import { runCheckedCommand } from '../base/processes/run-command.ts';
import { repeat } from '../base/tasks/repeat.ts';
import type { Clock } from '../base/time/clock.ts';

interface NotifierOptions {
  /** The notification socket of systemd. If unset, all calls do nothing. */
  readonly notifySocket?: string;
  /** The watchdog interval of systemd, in microseconds. If unset, the agent sends no pings. */
  readonly watchdogUsec?: number;
  /**
   * Called before each ping. If it does not return true, no ping is sent, and systemd restarts the
   * agent.
   */
  readonly isHealthy: () => Promise<boolean>;
  readonly clock: Clock;
  readonly log: Log;
  /** The systemd-notify program. */
  readonly program?: string;
}

/**
 * Sends notifications to systemd (sd_notify(3)) with the `systemd-notify` program, because Node.js
 * cannot send to Unix datagram sockets. The unit therefore needs `NotifyAccess=all`.
 */
export interface Notifier {
  /**
   * Reports that the agent is ready, and starts the watchdog pings.
   *
   * @throws {AgentError} `COMMAND_NOT_FOUND`, `COMMAND_FAILED` or `TIMED_OUT`. systemd would then
   *   stop the unit anyway.
   */
  ready(): Promise<void>;
  /** Sets the line in `systemctl status`. Failures are only logged. */
  status(text: string): Promise<void>;
  /** Sends a ping before a reload, which must then end within the watchdog interval. Failures are only logged. */
  reloading(): Promise<void>;
  /** Reports that the agent is stopping. Pings continue until `close`. */
  stopping(): Promise<void>;
  /** Stops the pings. */
  close(): Promise<void>;
}

const COMMAND_TIMEOUT_MS = 10_000;
const MAX_STATUS_CHARS = 200;
const UNHEALTHY_CHECKS_PER_INTERVAL = 6;

export function createNotifier(options: NotifierOptions): Notifier {
  const { log, notifySocket, watchdogUsec } = options;
  if (notifySocket === undefined) {
    const nothing = (): Promise<void> => Promise.resolve();
    return { ready: nothing, status: nothing, reloading: nothing, stopping: nothing, close: nothing };
  }
  const closing = new AbortController();
  let pinging: Promise<void> = Promise.resolve();
  const send = async (...assignments: string[]): Promise<void> => {
    await runCheckedCommand(options.program ?? 'systemd-notify', assignments, {
      signal: closing.signal,
      timeoutMs: COMMAND_TIMEOUT_MS,
      env: { NOTIFY_SOCKET: notifySocket },
    });
  };
  const sendOrLog = async (assignment: string): Promise<void> => {
    try {
      await send(assignment);
    } catch (error) {
      log.warn({ err: error }, 'cannot notify systemd');
    }
  };
  return {
    ready: async () => {
      await send('READY=1');
      if (watchdogUsec !== undefined) pinging = pingUntil(closing.signal, watchdogUsec / 2000, options, send);
    },
    status: (text) => sendOrLog(`STATUS=${oneLine(text)}`),
    reloading: () => sendOrLog('WATCHDOG=1'),
    stopping: () => sendOrLog('STOPPING=1'),
    close: async () => {
      closing.abort();
      await pinging;
    },
  };
}

/**
 * Sends a ping every `everyMs` (half the watchdog interval) while the agent is healthy. While it is
 * not, checks more often, so that a recovered agent sends its ping in time. Resolves when `signal`
 * aborts.
 */
async function pingUntil(
  signal: AbortSignal,
  everyMs: number,
  { clock, isHealthy, log }: NotifierOptions,
  send: (assignment: string) => Promise<void>,
): Promise<void> {
  // A health check that never ends must suppress the pings, but not block `close`.
  const closed = once(signal, 'abort').then(() => false);
  const step = async (): Promise<number> => {
    if (!(await Promise.race([isHealthy(), closed]))) throw new Error('the agent is unhealthy');
    await send('WATCHDOG=1');
    return everyMs;
  };
  const job = {
    what: 'ping the watchdog of systemd',
    everyMs: everyMs / UNHEALTHY_CHECKS_PER_INTERVAL,
    step,
  };
  await repeat(job, { clock, log }, signal).ended;
}

/** Replaces newlines, because each line is a separate assignment. */
function oneLine(text: string): string {
  return text.replace(/\s+/g, ' ').slice(0, MAX_STATUS_CHARS);
}
