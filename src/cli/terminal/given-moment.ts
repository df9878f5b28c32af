import { AgentError } from '../../base/agent-error.ts';
import { momentText } from '../../base/moment-text.ts';
import { givenTimeMs } from './option-values.ts';

const DAY_MS = 86_400_000;
const MOMENT =
  /^(?:(\d{4}-\d\d-\d\d)[Tt ])?(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)? ?(Z|z|UTC|[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?)?$/;
const FORMS = 'must be a time like 2026-12-26T16:59:57Z, 16:59:57 (local time) or "10m ago", or now';

/** How far the clocks of a time zone are ahead of UTC at a time, in milliseconds. */
export type ZoneOffset = (timeMs: number) => number;

function localOffsetMs(timeMs: number): number {
  return -new Date(timeMs).getTimezoneOffset() * 60_000;
}

/**
 * Parses a time in the past. A time without a zone is local. A time without a date is the last such time.
 *
 * @returns Milliseconds since the epoch. `nowMs` for `now`.
 * @throws {AgentError} `USAGE`, also for a time in the future, and for one that summer time skips or repeats.
 */
export function givenMomentMs(
  option: string,
  text: string,
  nowMs: number,
  localOffset: ZoneOffset = localOffsetMs,
): number {
  const refuse = (why: string): AgentError => new AgentError('USAGE', `${option} ${text}: ${why}`);
  const times = readingsOf(text.trim(), nowMs, localOffset);
  if (times === undefined) throw refuse(FORMS);
  const [timeMs, otherMs] = times.filter((each) => each <= nowMs);
  if (times.length === 0)
    throw refuse('this local time does not exist, because summer time began. Give the time in UTC, with Z');
  if (timeMs === undefined) throw refuse(`this is in the future. It is now ${momentText(nowMs)}`);
  if (timeMs < 0) throw refuse(FORMS);
  if (otherMs === undefined) return timeMs;
  throw refuse(
    `this local time occurred twice, because summer time ended. Write ${momentText(timeMs)} or ${momentText(otherMs)}`,
  );
}

/** `2026-12-26 17:59:57 +01:00`. */
export function formatLocalTime(timeMs: number, localOffset: ZoneOffset = localOffsetMs): string {
  const offsetMs = localOffset(timeMs);
  const zone = `${offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`;
  return `${momentText(timeMs + offsetMs)
    .replace('T', ' ')
    .slice(0, -1)} ${zone}`;
}

/** Returns the times that a text can mean, the earliest first. `undefined` if it is no time. */
function readingsOf(text: string, nowMs: number, localOffset: ZoneOffset): number[] | undefined {
  const match = MOMENT.exec(text);
  if (match === null) return ageOf(text, nowMs);
  const [, date, hour, minute, second = '00', fraction = '', zone] = match;
  const offset = zone === undefined ? localOffset : (): number => offsetOfZone(zone);
  const time = `${String(hour).padStart(2, '0')}:${minute}:${second}.${fraction.padEnd(3, '0').slice(0, 3)}Z`;
  const written = `${date ?? new Date(nowMs + offset(nowMs)).toISOString().slice(0, 10)}T${time}`;
  const wallMs = Date.parse(written);
  // `Date.parse` takes February 30 for a day in March.
  if (new Date(wallMs).toJSON() !== written) return undefined;
  const times = timesOnWall(wallMs, offset);
  const isPast = (times[0] ?? wallMs - offset(nowMs)) <= nowMs;
  return date !== undefined || isPast ? times : timesOnWall(wallMs - DAY_MS, offset);
}

function ageOf(text: string, nowMs: number): number[] | undefined {
  // A date alone is not precise enough.
  if (/^\d{4}-/.test(text)) return undefined;
  try {
    return [givenTimeMs('', text, nowMs)];
  } catch {
    return undefined;
  }
}

/** Returns the times at which the clocks of a zone show `wallMs`. */
function timesOnWall(wallMs: number, offset: ZoneOffset): number[] {
  const offsets = new Set([offset(wallMs - DAY_MS), offset(wallMs + DAY_MS)]);
  return [...offsets].map((each) => wallMs - each).filter((timeMs) => timeMs + offset(timeMs) === wallMs);
}

function offsetOfZone(zone: string): number {
  const [, sign, hours = '0', minutes = '0'] = /^([+-])(\d\d):?(\d\d)?$/.exec(zone) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}
