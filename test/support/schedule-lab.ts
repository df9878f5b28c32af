import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { vi } from 'vitest';
import {
  startSchedule,
  type Schedule,
  type ScheduleOptions,
} from '../../src/backup/schedule/start-schedule.ts';
import type { Log } from '../../src/base/log/log.ts';
import type { Clock } from '../../src/base/time/clock.ts';
import { scheduleRecord, type ScheduleRecord } from '../../src/formats/snapshot/schedule-record.ts';
import { temporaryDirectory } from './temporary-directory.ts';

const TIMEOUT_MS = 10_000;

/** A schedule with a job that records its calls. */
interface ScheduledJob {
  readonly schedule: Schedule;
  /** The due times that the runs received. */
  readonly dues: readonly string[];
  /** The logged messages, as `level message`. */
  readonly said: readonly string[];
  readonly aborted: () => boolean;
  /** Waits until no run is active and the last run is recorded on disk. */
  readonly idle: () => Promise<void>;
  /** Ends the active `endless` run. */
  readonly finish: () => void;
}

type Asked = Partial<Omit<ScheduleOptions, 'run'>> & {
  readonly cron: string;
  /** What each run does. Default: ends immediately. */
  readonly run?: 'endless' | Error;
};

/** Schedules with fake time and a shared record file. Disposing closes all of them. */
export interface ScheduleLab extends AsyncDisposable {
  readonly directory: string;
  readonly recordPath: string;
  scheduled(asked: Asked): Promise<ScheduledJob>;
  /** Waits for the record file and returns its content. */
  recordOnDisk(): Promise<ScheduleRecord>;
}

export async function openScheduleLab(now: Date): Promise<ScheduleLab> {
  const directory = await temporaryDirectory();
  const recordPath = join(directory.path, 'schedule.json');
  const schedules: Schedule[] = [];
  // Fake only the time. File operations stay real.
  vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'], now });
  return {
    directory: directory.path,
    recordPath,
    scheduled: async (asked) => {
      const job = await startJob(asked, recordPath);
      schedules.push(job.schedule);
      return job;
    },
    recordOnDisk: async () => {
      await until(async () => (await readFile(recordPath, 'utf8').catch(() => '')) !== '');
      return scheduleRecord.parse(JSON.parse(await readFile(recordPath, 'utf8')));
    },
    [Symbol.asyncDispose]: async () => {
      for (const schedule of schedules) await schedule.close();
      vi.useRealTimers();
      await directory[Symbol.asyncDispose]();
    },
  };
}

export async function advance(ms: number): Promise<void> {
  await vi.advanceTimersByTimeAsync(ms);
}

/** Waits in real time, so that file operations can finish while the fake time does not advance. */
export async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  const begun = performance.now();
  while (!(await holds())) {
    if (performance.now() - begun > TIMEOUT_MS) throw new Error(`timed out, expected: ${holds.toString()}`);
    await new Promise<void>((resolve) => {
      setImmediate(resolve);
    });
  }
}

async function startJob({ run, ...asked }: Asked, recordPath: string): Promise<ScheduledJob> {
  const dues: string[] = [];
  const said: string[] = [];
  let aborted = false;
  let finish = (): void => undefined;
  const schedule = await startSchedule({
    timeZone: 'UTC',
    jitterMs: 0,
    catchUp: true,
    recordPath,
    clock: fakedClock,
    random: () => 0,
    log: listening(said),
    ...asked,
    run: async (signal, due) => {
      dues.push(due.toISOString());
      if (run instanceof Error) throw run;
      if (run === undefined) return 'done';
      await new Promise<void>((resolve, reject) => {
        finish = resolve;
        signal.addEventListener('abort', () => {
          aborted = true;
          reject(signal.reason as Error);
        });
      });
      return 'done';
    },
  });
  return {
    schedule,
    dues,
    said,
    aborted: () => aborted,
    idle: () => until(() => !schedule.status().running),
    finish: () => {
      finish();
    },
  };
}

/** A clock with the fake time of Vitest. */
const fakedClock: Clock = {
  now: () => Date.now(),
  sleep: (ms, signal) =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = (): void => {
        clearTimeout(timer);
        reject(signal?.reason as Error);
      };
      const timer = setTimeout(() => {
        signal?.removeEventListener('abort', abort);
        resolve();
      }, ms);
      signal?.addEventListener('abort', abort, { once: true });
    }),
};

function listening(said: string[]): Log {
  const hear =
    (level: string) =>
    (_: object, message: string): void => {
      said.push(`${level} ${message}`);
    };
  const log: Log = {
    debug: hear('debug'),
    info: hear('info'),
    warn: hear('warn'),
    error: hear('error'),
    with: () => log,
  };
  return log;
}
