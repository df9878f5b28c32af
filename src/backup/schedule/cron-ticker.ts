import { createTask, schedule, setLogger } from 'node-cron';
import { messageOf } from '../../base/agent-error.ts';
import type { Log } from '../../base/log/log.ts';

interface TickerOptions {
  readonly cron: string;
  readonly timeZone: string;
  readonly log: Log;
  /** Called at each due time. */
  readonly onDue: (due: Date) => void;
  /** Called for each due time that was missed because the event loop was blocked. */
  readonly onMissed: (due: Date) => void;
}

/**
 * Covers the night for a schedule with a run every 15 minutes, and the weekend for a daily
 * schedule.
 */
const LOOK_AHEAD_RUNS = 128;

/**
 * Calls back at the due times of a cron expression. Only the files of this folder import node-cron.
 */
export interface CronTicker {
  /** Returns the next due time. */
  next(): Date;
  /** Returns the longest interval between the next due times. */
  longestWaitMs(): number;
  /** Recalculates the next due time. node-cron keeps the old one after the clock is set back. */
  restart(): Promise<void>;
  stop(): Promise<void>;
}

/**
 * Starts the ticker. Does not use the options of node-cron for jitter, overlap and run counts: they
 * cannot be awaited, and they ignore runs that node-cron did not start.
 */
export function startTicker(options: TickerOptions): CronTicker {
  // By default, node-cron prints to the console. The module and each task have separate loggers.
  const logger = loggerInto(options.log);
  setLogger(logger);
  const task = schedule(
    options.cron,
    ({ date }) => {
      options.onDue(date);
    },
    { timezone: options.timeZone, logger },
  );
  task.on('execution:missed', ({ date }) => {
    options.onMissed(date);
  });
  return {
    next: () => task.getNextRuns(1)[0] ?? new Date(NaN),
    longestWaitMs: () => longestWaitMs(task.getNextRuns(LOOK_AHEAD_RUNS)),
    restart: async () => {
      await task.stop();
      await task.start();
    },
    stop: async () => {
      await task.destroy();
    },
  };
}

/** Returns the longest interval between the next due times of a valid cron expression. */
export function longestWaitOf(cron: string, timeZone: string): number {
  const task = createTask(cron, () => undefined, { timezone: timeZone });
  return longestWaitMs(task.getNextRuns(LOOK_AHEAD_RUNS));
}

function longestWaitMs(due: readonly Date[]): number {
  const waits = due.slice(1).map((date, index) => date.getTime() - (due[index]?.getTime() ?? 0));
  return Math.max(0, ...waits);
}

function loggerInto(log: Log): NonNullable<Parameters<typeof setLogger>[0]> {
  const fields = (message: string | Error): { detail: string } => ({ detail: messageOf(message) });
  return {
    debug: (message) => {
      log.debug(fields(message), 'node-cron');
    },
    info: (message) => {
      log.debug(fields(message), 'node-cron');
    },
    warn: (message) => {
      log.warn(fields(message), 'node-cron warning');
    },
    error: (message) => {
      log.error(fields(message), 'node-cron error');
    },
  };
}
