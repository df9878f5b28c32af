import { AgentError } from '../../base/errors/agent-error.ts';
import { withoutFinalSlashes } from '../../base/text/final-slashes.ts';
import { anyMomentMs } from './given-moment.ts';
import { durationMsOf } from './time-forms.ts';

/**
 * Parses a duration such as `90s`, `1h30m` or `14d`, or an age as lists print it.
 *
 * @returns Milliseconds.
 * @throws {AgentError} `USAGE` for anything else.
 */
export function givenDurationMs(option: string, text: string): number {
  const durationMs = durationMsOf(text.replace(/ ago$/, ''));
  if (durationMs !== undefined) return durationMs;
  throw new AgentError('USAGE', `${option} ${text}: must be a duration like 90s, 30m, 12h or 14d`);
}

/** Release 0.2.0 took these from `Date.parse`: zones of the USA, `GMT+2`, and the hour 24. */
const FORMER_FORM = /^\d{4}-\d\d-\d\d[T ](24:00.*|[\d:.]+ ([ECMP][SD]T|(GMT|UTC)[+-][\d:]+))$/;

/** Like `anyMomentMs`, but also takes a date alone, as midnight in UTC. */
export function givenTimeMs(option: string, text: string, nowMs: number): number {
  const date = new Date(text);
  if (FORMER_FORM.test(text) && !Number.isNaN(date.getTime())) return date.getTime();
  return date.toJSON() === `${text}T00:00:00.000Z` ? date.getTime() : anyMomentMs(option, text, nowMs);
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
