import * as z from 'zod';

const count = z.int().nonnegative();
const instant = z.iso.datetime();

const run = z.object({
  /** The scheduled time. `startedAt` includes jitter and delays. */
  dueAt: instant,
  startedAt: instant,
  /** Missing during the run. If it is missing when the agent starts, the run was interrupted. */
  endedAt: instant.exactOptional(),
  /** True if this run replaced a missed or interrupted run. */
  late: z.boolean(),
  outcome: z.enum(['done', 'skipped', 'failed', 'interrupted']).exactOptional(),
  error: z.object({ code: z.string(), message: z.string() }).exactOptional(),
});

export const scheduleRecord = z.object({
  version: z.literal(1),
  /**
   * The next due time when the record was written. If it has passed when the agent starts, a run
   * was missed.
   */
  nextDueAt: instant,
  last: run.exactOptional(),
  counts: z.object({
    done: count,
    skipped: count,
    failed: count,
    interrupted: count,
    /** Due while the previous run was still running. */
    dropped: count,
    /** Missed because the agent was stopped or busy, or because the clock jumped. */
    missed: count,
  }),
});

/** The state of a schedule across restarts, for example `schedule.json` in the state directory. */
export type ScheduleRecord = z.output<typeof scheduleRecord>;

export type ScheduledRun = z.output<typeof run>;

export function formatScheduleRecord(record: ScheduleRecord): string {
  return `${JSON.stringify(scheduleRecord.parse(record), undefined, 2)}\n`;
}
