import { asAgentError } from '../../base/errors/agent-error.ts';
import { MAX_CLOCK_DIFFERENCE_MS } from '../../base/text/age.ts';
import type { ScheduleRecord } from '../../formats/snapshot/schedule-record.ts';

// Pure functions that update a schedule record. Times are in milliseconds since the epoch.

export type EndedRun =
  | { readonly outcome: 'done' | 'skipped' | 'interrupted' }
  | { readonly outcome: 'failed'; readonly error: unknown };

export type Tallied = keyof ScheduleRecord['counts'];

const NO_RUNS = { done: 0, skipped: 0, failed: 0, interrupted: 0, dropped: 0, missed: 0 };

/** Returns the record of a new schedule. */
export function firstRecord(nextDueMs: number): ScheduleRecord {
  return { version: 1, nextDueAt: iso(nextDueMs), counts: NO_RUNS };
}

export function withNextDue(record: ScheduleRecord, nextDueMs: number): ScheduleRecord {
  return { ...record, nextDueAt: iso(nextDueMs) };
}

export function withCount(record: ScheduleRecord, tallied: Tallied): ScheduleRecord {
  return { ...record, counts: { ...record.counts, [tallied]: record.counts[tallied] + 1 } };
}

export function withStart(
  record: ScheduleRecord,
  run: { readonly dueMs: number; readonly startedMs: number; readonly late: boolean },
): ScheduleRecord {
  return { ...record, last: { dueAt: iso(run.dueMs), startedAt: iso(run.startedMs), late: run.late } };
}

/** Records the end of the last run. */
export function withEnd(record: ScheduleRecord, endedMs: number, ended: EndedRun): ScheduleRecord {
  if (record.last === undefined) return record;
  const last = { ...record.last, endedAt: iso(endedMs), outcome: ended.outcome };
  const counted = withCount(record, ended.outcome);
  if (ended.outcome !== 'failed') return { ...counted, last };
  const { code, message } = asAgentError(ended.error);
  return { ...counted, last: { ...last, error: { code, message } } };
}

/** Marks a run without an end as interrupted, because the agent stopped during the run. */
export function withInterruptedRun(record: ScheduleRecord, nowMs: number): ScheduleRecord {
  const isInterrupted = record.last !== undefined && record.last.outcome === undefined;
  return isInterrupted ? withEnd(record, nowMs, { outcome: 'interrupted' }) : record;
}

/**
 * Returns true if the record cannot come from this clock and this schedule, because the clock was
 * ahead. The record then does not show whether a run was missed.
 */
export function isFromFuture(
  { last, nextDueAt }: ScheduleRecord,
  { nowMs, longestWaitMs }: { readonly nowMs: number; readonly longestWaitMs: number },
): boolean {
  const limitMs = nowMs + MAX_CLOCK_DIFFERENCE_MS;
  const lastMs = last === undefined ? 0 : Date.parse(last.endedAt ?? last.startedAt);
  return lastMs > limitMs || Date.parse(nextDueAt) > limitMs + longestWaitMs;
}

/** Returns the due times of runs that were missed or interrupted while the agent was stopped. */
export function runsToCatchUp(
  record: ScheduleRecord,
  nowMs: number,
): { missedMs?: number; interruptedMs?: number } {
  const { last } = record;
  const nextDueMs = Date.parse(record.nextDueAt);
  const missed = nextDueMs <= nowMs ? { missedMs: nextDueMs } : {};
  // Repeat an interrupted run only once. A run that crashes the agent would otherwise crash it at
  // every start.
  if (last === undefined || last.late || (last.outcome ?? 'interrupted') !== 'interrupted') return missed;
  return { ...missed, interruptedMs: Date.parse(last.dueAt) };
}

function iso(ms: number): string {
  return new Date(ms).toISOString();
}
