import { schedule, setLogger } from 'node-cron';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import { systemClock } from '../../base/time/clock.ts';
import { parseCron, type CronTimes } from '../../base/time/cron-expression.ts';
import { nextDueMs, zoneOffsetOf } from './due-times.ts';
import { longestPauseMs } from './longest-pause.ts';
import { patternsOf } from './validate-cron.ts';

interface TickerOptions {
  readonly cron: string;
  readonly timeZone: string;
  readonly log: Log;
  /** Called at each due time. Called twice if two patterns for node-cron have it. */
  readonly onDue: (due: Date) => void;
  /** Called for each due time that was missed because the event loop was blocked. */
  readonly onMissed: (due: Date) => void;
}

/**
 * Calls back at the due times of a cron expression. Only the files of this folder import node-cron.
 */
export interface CronTicker {
  /** Returns the next due time. */
  next(): Date;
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
  const times = timesOf(options.cron);
  const offsetAt = zoneOffsetOf(options.timeZone);
  const isDue = (date: Date): boolean => nextDueMs(times, offsetAt, Number(date) - 1) === Number(date);
  const tasks = utcPatternsOf(times, options.timeZone).map((pattern) => {
    const task = schedule(
      pattern,
      ({ date }) => {
        if (isDue(date)) options.onDue(date);
      },
      { timezone: 'UTC', logger },
    );
    task.on('execution:missed', ({ date }) => {
      if (isDue(date)) options.onMissed(date);
    });
    return task;
  });
  return {
    next: () => new Date(nextDueMs(times, offsetAt, systemClock.now())),
    restart: async () => {
      for (const task of tasks) {
        await task.stop();
        await task.start();
      }
    },
    stop: async () => {
      for (const task of tasks) await task.destroy();
    },
  };
}

/** Returns the longest interval between two due times of a valid cron expression, in milliseconds. */
export function longestWaitOf(cron: string, timeZone: string): number {
  return longestPauseMs(timesOf(cron), zoneOffsetOf(timeZone), systemClock.now());
}

/** Each time zone differs from UTC by quarters of an hour, and changes its clocks at such a quarter. */
const QUARTERS = [0, 15, 30, 45];

/**
 * Returns patterns that have at least the due times. node-cron runs in UTC, because in another time
 * zone it leaves out the hours that a change of the clocks skips or repeats.
 */
function utcPatternsOf(times: CronTimes, timeZone: string): string[] {
  if (timeZone === 'UTC') return patternsOf(times);
  const minutes = new Set(times.minutes.flatMap((minute) => QUARTERS.map((shift) => (minute + shift) % 60)));
  return [`${times.seconds.join()} ${[...minutes].join()} * * * *`, `0 ${QUARTERS.join()} * * * *`];
}

function timesOf(cron: string): CronTimes {
  const times = parseCron(cron);
  if ('problem' in times) throw new AgentError('CONFIG_INVALID', `invalid schedule: ${times.problem}`);
  return times;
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
