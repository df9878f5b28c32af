import { AgentError } from '../../base/errors/agent-error.ts';
import { momentText } from '../../base/text/moment-text.ts';
import { localZoneAt } from '../../base/time/local-zone.ts';
import { countedTimeMsOf, DAY_MS, timePartsOf, wallMsOf, type TimeParts } from './time-forms.ts';

const FORMS = 'must be a time like 2026-12-26T16:59:57Z, 16:59:57 (local time) or "10m ago", or now';
const USE_UTC = 'Give the time in UTC, with Z';

/** How far a time zone is ahead of UTC at a time, in milliseconds. NaN if unknown. */
type ZoneOffset = (timeMs: number) => number;

function localOffsetMs(timeMs: number): number {
  const zone = localZoneAt(timeMs);
  return zone === undefined ? NaN : offsetOfZone(zone.offset);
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
  const timeMs = anyMomentMs(option, text, nowMs, localOffset);
  if (timeMs >= 0 && timeMs <= nowMs) return timeMs;
  const why = timeMs < 0 ? FORMS : `this is in the future. It is now ${momentText(nowMs)}`;
  throw new AgentError('USAGE', `${option} ${text}: ${why}`);
}

/** Like `givenMomentMs`, but also takes a time in the future or before 1970. */
export function anyMomentMs(
  option: string,
  text: string,
  nowMs: number,
  localOffset: ZoneOffset = localOffsetMs,
): number {
  const refuse = (why: string): AgentError => new AgentError('USAGE', `${option} ${text}: ${why}`);
  const words = text.trim().replace(/\s+/g, ' ');
  const countedMs = countedTimeMsOf(words, nowMs);
  if (countedMs !== undefined) return countedMs;
  const parts = timePartsOf(words);
  if (parts === undefined) throw refuse(FORMS);
  const { offset: given, name } = parts;
  const offset = (atMs: number): number => {
    const offsetMs = given === undefined ? localOffset(atMs) : offsetOfZone(given);
    if (!Number.isNaN(offsetMs)) return offsetMs;
    throw refuse(`\`date\` cannot tell the local time zone from TZ. ${USE_UTC}`);
  };
  const times = readingsOf(parts, nowMs, offset);
  if (times === undefined) throw refuse(FORMS);
  // Only local names count, because several zones share a name such as CST or IST.
  const [timeMs, otherMs = Infinity] = times.filter(
    (each) => name === undefined || localZoneAt(each)?.name.toUpperCase() === name,
  );
  if (timeMs === undefined)
    throw refuse(
      name === undefined
        ? `this local time does not exist, because summer time began. ${USE_UTC}`
        : `the local time zone (TZ) is not ${name} at this time. Replace ${name} with its offset, as +HH:MM or -HH:MM`,
    );
  if (otherMs > nowMs) return timeMs;
  throw refuse(
    `this local time occurred twice, because summer time ended. Write ${momentText(timeMs)} or ${momentText(otherMs)}`,
  );
}

/** `2026-12-26 17:59:57 +01:00`. In UTC if the local time zone is unknown. */
export function formatLocalTime(timeMs: number, localOffset: ZoneOffset = localOffsetMs): string {
  const offsetMs = localOffset(timeMs) || 0;
  const zone = `${offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`;
  return `${momentText(timeMs + offsetMs)
    .replace('T', ' ')
    .slice(0, -1)} ${zone}`;
}

/** Returns the times that a text can mean, the earliest first. `undefined` if it is no time. */
function readingsOf(parts: TimeParts, nowMs: number, offset: ZoneOffset): number[] | undefined {
  const wallMs = wallMsOf(parts, nowMs + offset(nowMs));
  if (wallMs === undefined) return undefined;
  const times = timesOnWall(wallMs, offset);
  const isPast = (times[0] ?? wallMs - offset(nowMs)) <= nowMs;
  return parts.day !== undefined || isPast ? times : timesOnWall(wallMs - DAY_MS, offset);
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
