import { AgentError } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import { writeTextDurably } from '../../base/files/durable-file.ts';
import { examineStateFile, readOrSetAside } from '../../base/files/state-file.ts';
import { FailureLog } from '../../base/log/failure-log.ts';
import type { Log } from '../../base/log/log.ts';
import type { Clock } from '../../base/time/clock.ts';
import {
  formatScheduleRecord,
  scheduleRecord,
  type ScheduledRun,
  type ScheduleRecord,
} from '../../formats/snapshot/schedule-record.ts';
import { longestWaitOf, startTicker, type CronTicker } from './cron-ticker.ts';
import * as tally from './run-tally.ts';
import { validateCron } from './validate-cron.ts';

type RunOutcome = 'done' | 'skipped';

export interface ScheduleOptions {
  /** See `parseCron`. */
  readonly cron: string;
  readonly timeZone: string;
  /** Maximum random delay before each run. */
  readonly jitterMs: number;
  /** Run once at the start if a run was missed or interrupted while the agent was stopped. */
  readonly catchUp: boolean;
  /** The path of the schedule record. Its directory must exist. */
  readonly recordPath: string;
  /** Where an earlier release kept the record. Read while `recordPath` is missing, and never changed. */
  readonly formerRecordPath?: string;
  readonly clock: Clock;
  /** Returns a number from 0 to 1. */
  readonly random: () => number;
  readonly log: Log;
  /**
   * Executes one run. Must end soon after `signal` aborts. If it throws, the run counts as failed.
   */
  readonly run: (signal: AbortSignal, due: Date) => Promise<RunOutcome>;
}

/** The state of a schedule. Times are ISO 8601 in UTC. */
interface ScheduleStatus {
  readonly next: string;
  /** True during a run and its random delay. */
  readonly running: boolean;
  readonly last?: ScheduledRun;
  /** The last run that has ended. Missing if no run has ended since the agent started. */
  readonly lastEnded?: ScheduledRun;
  readonly dropped: number;
  readonly missed: number;
  readonly counts: ScheduleRecord['counts'];
  /** The error from the last write of the record. Runs continue without the record. */
  readonly recordError?: string;
}

/** Interval of the check for clock changes. */
const CLOCK_CHECK_MS = 5000;
/** Smaller differences do not count as a clock change. */
const MIN_JUMP_MS = 2000;

/**
 * Runs a job at cron times until `close`, one run at a time. Runs that are due during another run
 * are dropped and counted. If runs were missed (agent stopped, event loop blocked, clock changed),
 * one late run replaces them.
 *
 * @throws {AgentError} `CONFIG_INVALID` if the expression or the time zone is invalid.
 */
export async function startSchedule(options: ScheduleOptions): Promise<Schedule> {
  const { cron, timeZone, log } = options;
  const problem = validateCron(cron, timeZone);
  if (problem !== undefined) throw new AgentError('CONFIG_INVALID', `invalid schedule: ${problem}`);
  const found = await readRecord(options);
  if (found.problem !== undefined) {
    log.warn(
      { path: options.recordPath, problem: found.problem },
      'schedule record cannot be used and was renamed, one extra run is possible',
    );
  }
  return new Schedule(options, found);
}

async function readRecord({ recordPath, formerRecordPath }: ScheduleOptions): Promise<FoundRecord> {
  if (formerRecordPath === undefined || (await pathExists(recordPath)))
    return await readOrSetAside(recordPath, scheduleRecord);
  const former = await examineStateFile(formerRecordPath, scheduleRecord);
  return former.state === 'read' ? { value: former.value } : {};
}

export class Schedule {
  readonly #options: ScheduleOptions;
  readonly #closing = new AbortController();
  readonly #ticker: CronTicker;
  readonly #longestWaitMs: number;
  readonly #watching: Promise<void>;
  readonly #writes: FailureLog;
  #record: ScheduleRecord;
  #lastEnded: ScheduledRun | undefined;
  #saving: Promise<void> = Promise.resolve();
  #run: Promise<void> | undefined;
  #handledMs = 0;
  #expectedMs: number;

  /** Use `startSchedule`. */
  constructor(options: ScheduleOptions, found: FoundRecord) {
    this.#options = options;
    this.#writes = new FailureLog(options.log, 'write the schedule record');
    this.#ticker = startTicker({
      ...options,
      onDue: (due) => {
        this.#onDue(due.getTime(), false);
      },
      onMissed: (due) => {
        this.#onDue(due.getTime(), true);
      },
    });
    this.#longestWaitMs = longestWaitOf(options.cron, options.timeZone);
    this.#expectedMs = this.#ticker.next().getTime();
    this.#record = found.value ?? tally.firstRecord(this.#expectedMs);
    this.#catchUp(found);
    this.#watching = this.#watchClock();
  }

  /** The longest interval between two runs, including jitter. */
  get longestWaitMs(): number {
    return this.#longestWaitMs + this.#options.jitterMs;
  }

  status(): ScheduleStatus {
    const { counts, last } = this.#record;
    return {
      next: this.#ticker.next().toISOString(),
      running: this.#run !== undefined,
      ...(last === undefined ? {} : { last }),
      ...(this.#lastEnded === undefined ? {} : { lastEnded: this.#lastEnded }),
      dropped: counts.dropped,
      missed: counts.missed,
      counts,
      ...(this.#writes.problem === undefined ? {} : { recordError: this.#writes.problem }),
    };
  }

  /**
   * Stops the schedule and aborts a running job. Resolves when the job has ended and the record is
   * written.
   */
  async close(): Promise<void> {
    this.#closing.abort(new AgentError('CANCELLED', 'the schedule is closing'));
    await this.#ticker.stop();
    await this.#watching;
    await this.#run;
    await this.#saving;
  }

  #catchUp(found: FoundRecord): void {
    const { catchUp, clock, log } = this.#options;
    const nowMs = clock.now();
    const isFromFuture = tally.isFromFuture(this.#record, { nowMs, longestWaitMs: this.#longestWaitMs });
    if (isFromFuture)
      log.info(
        { nextDueAt: this.#record.nextDueAt },
        'the schedule or the clock has changed; one extra run is possible',
      );
    const pending = tally.runsToCatchUp(this.#record, nowMs);
    this.#record = tally.withInterruptedRun(this.#record, nowMs);
    this.#noteEnd(this.#record);
    if (pending.missedMs !== undefined) this.#record = tally.withCount(this.#record, 'missed');
    const isUnknown = found.problem !== undefined || isFromFuture;
    const dueMs = pending.missedMs ?? (isUnknown ? nowMs : pending.interruptedMs);
    if (catchUp && dueMs !== undefined) this.#begin(dueMs, true);
    // Do not update the record before the late run starts. Otherwise, a crash now would lose that
    // run.
    else this.#save(tally.withNextDue(this.#record, this.#expectedMs));
  }

  #onDue(dueMs: number, late: boolean): void {
    // Both node-cron and the clock check can report the same due time.
    if (this.#closing.signal.aborted || dueMs <= this.#handledMs) return;
    this.#handledMs = dueMs;
    this.#expectedMs = this.#ticker.next().getTime();
    if (late) this.#record = tally.withCount(this.#record, 'missed');
    if (this.#run === undefined) {
      this.#begin(dueMs, late);
      return;
    }
    if (late) return;
    this.#options.log.warn(
      { dueAt: new Date(dueMs).toISOString() },
      'scheduled run dropped, the previous run is still running',
    );
    this.#save(tally.withCount(this.#record, 'dropped'));
  }

  #begin(dueMs: number, late: boolean): void {
    this.#run = this.#runOnce(dueMs, late).finally(() => {
      this.#run = undefined;
    });
  }

  async #runOnce(dueMs: number, late: boolean): Promise<void> {
    const { clock, jitterMs, log, random, run } = this.#options;
    const { signal } = this.#closing;
    if (!(await this.#sleep(Math.round(random() * jitterMs)))) return;
    const started = tally.withStart(this.#record, { dueMs, startedMs: clock.now(), late });
    this.#save(tally.withNextDue(started, this.#expectedMs));
    await this.#saving;
    let ended: tally.EndedRun;
    try {
      signal.throwIfAborted();
      ended = { outcome: await run(signal, new Date(dueMs)) };
    } catch (error) {
      ended = signal.aborted ? { outcome: 'interrupted' } : { outcome: 'failed', error };
      if (ended.outcome === 'failed') log.error({ err: error }, 'scheduled run failed');
    }
    this.#save(tally.withNextDue(tally.withEnd(this.#record, clock.now(), ended), this.#expectedMs));
    await this.#saving;
  }

  /** Detects clock changes, because node-cron keeps waiting for the old due time. */
  async #watchClock(): Promise<void> {
    const { clock, log } = this.#options;
    let seenMs = clock.now();
    while (await this.#sleep(CLOCK_CHECK_MS)) {
      const nowMs = clock.now();
      const overdueMs = nowMs - this.#expectedMs;
      if (nowMs < seenMs - MIN_JUMP_MS) {
        log.warn({ backMs: seenMs - nowMs }, 'clock was set back, schedule recalculated');
        this.#handledMs = 0;
        await this.#restart();
      } else if (overdueMs > MIN_JUMP_MS) {
        log.warn({ overdueMs }, 'clock jumped past a due time, starting the run now');
        this.#onDue(this.#expectedMs, true);
        await this.#restart();
      }
      seenMs = nowMs;
      // The next run can be a day away. A restart with the old record would repeat the last one.
      if (this.#writes.problem !== undefined) this.#save(this.#record);
    }
  }

  async #restart(): Promise<void> {
    await this.#ticker.restart();
    this.#expectedMs = this.#ticker.next().getTime();
    // Before a late run starts, the record must keep its due time.
    if (this.#run === undefined) this.#save(tally.withNextDue(this.#record, this.#expectedMs));
  }

  /** Returns false if the schedule was closed during the sleep. */
  async #sleep(ms: number): Promise<boolean> {
    const { signal } = this.#closing;
    try {
      if (ms > 0) await this.#options.clock.sleep(ms, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    return !signal.aborted;
  }

  #noteEnd({ last }: ScheduleRecord): void {
    if (last?.endedAt !== undefined) this.#lastEnded = last;
  }

  /** Writes the record after all earlier writes. Errors are logged, and the schedule continues. */
  #save(record: ScheduleRecord): void {
    this.#record = record;
    this.#noteEnd(record);
    this.#saving = this.#saving.then(async () => {
      try {
        await writeRecord(this.#options.recordPath, record);
        this.#writes.succeeded();
      } catch (error) {
        this.#writes.failed(error);
      }
    });
  }
}

interface FoundRecord {
  readonly value?: ScheduleRecord;
  /** The problem in a damaged file. The file was set aside, so that it does not prevent snapshots. */
  readonly problem?: string;
}

async function writeRecord(path: string, record: ScheduleRecord): Promise<void> {
  await writeTextDurably(path, formatScheduleRecord(record));
}
