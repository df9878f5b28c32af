import { AgentError } from '../../base/agent-error.ts';
import { withoutFinalSlashes } from '../../base/final-slashes.ts';

const UNIT_MS = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;
const AGE = /^(\d{1,6}) ?([smhd]|min|(?:second|minute|hour|day)s?)(?: ago)?$/;
const TIME = /^(\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01]))(?:$|[Tt ]\d)/;

/**
 * Parses a duration: `90s`, `30m`, `12h` or `14d`.
 *
 * @returns Milliseconds.
 * @throws {AgentError} `USAGE` for anything else.
 */
export function givenDurationMs(option: string, text: string): number {
  const [, count = '', unit = ''] = /^(\d{1,6})([smhd])$/.exec(text) ?? [];
  if (count !== '' && (unit === 's' || unit === 'm' || unit === 'h' || unit === 'd')) {
    return Number(count) * UNIT_MS[unit];
  }
  throw new AgentError('USAGE', `${option} ${text}: must be a duration like 90s, 30m, 12h or 14d`);
}

/**
 * Parses an ISO 8601 time, `now`, or an age such as `12h` or `3 days ago`. A time without a zone is local, and a date
 * alone is midnight in UTC.
 *
 * @returns Milliseconds since the epoch.
 * @throws {AgentError} `USAGE` for anything else.
 */
export function givenTimeMs(option: string, text: string, nowMs: number): number {
  if (text === 'now') return nowMs;
  const [, count, unit] = AGE.exec(text) ?? [];
  if (count !== undefined) return nowMs - givenDurationMs(option, `${count}${unit?.[0] ?? ''}`);
  const date = TIME.exec(text)?.[1];
  const timeMs = Date.parse(text);
  // `Date.parse` takes February 30 for a day in March.
  if (date !== undefined && !Number.isNaN(timeMs) && new Date(date).toJSON().startsWith(date)) return timeMs;
  throw new AgentError(
    'USAGE',
    `${option} ${text}: must be a time like 2026-11-23T15:00:00Z, or how long ago: 12h, 7d`,
  );
}

/**
 * Parses a whole number.
 *
 * @throws {AgentError} `USAGE` unless `text` is a whole number from 1 to `most`.
 */
export function wholeNumber(option: string, text: string, most = Number.MAX_SAFE_INTEGER): number {
  const value = /^[1-9]\d{0,15}$/.test(text) ? Number(text) : NaN;
  if (value <= most) return value;
  const upTo = most === Number.MAX_SAFE_INTEGER ? 'on' : `to ${most}`;
  throw new AgentError('USAGE', `${option} ${text}: must be a number from 1 ${upTo}`);
}

/**
 * Parses `host:port`. Also takes it from the URL of an agent.
 *
 * @throws {AgentError} `USAGE` for anything else.
 */
export function givenAddress(text: string): string {
  const address = withoutFinalSlashes(text).replace(/^wss:\/\//, '');
  const port = Number(/^[^\s/]+:(\d+)$/.exec(address)?.[1]);
  if (port >= 1 && port <= 65_535) return address;
  throw new AgentError('USAGE', `${text} is not an address: host:port, with a port from 1 to 65535`);
}
