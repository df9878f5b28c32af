import { execFileSync } from 'node:child_process';
import { afterEach, expect, test, vi } from 'vitest';
import { formatAge, formatRoughAge } from '../../../src/base/text/age.ts';
import { momentText } from '../../../src/base/text/moment-text.ts';
import { formatTime } from '../../../src/base/text/moment-text.ts';
import { compactTime } from '../../../src/base/text/units.ts';
import { formatLocalTime, givenMomentMs } from '../../../src/cli/terminal/given-moment.ts';
import { givenDurationMs, givenTimeMs } from '../../../src/cli/terminal/option-values.ts';
import { formatClockTime } from '../../../src/cli/terminal/times.ts';

const NOW_MS = Date.parse('2027-01-02T12:20:00Z');
const RECENT_MS = NOW_MS - 210_000;
const SUMMER_MS = Date.parse('2026-07-04T22:05:06Z');
const RULE = 'CET-1CEST,M3.5.0,M10.5.0/3';
const DATE = '%a %b %e %T %Z %Y';

afterEach(() => vi.unstubAllEnvs());

function date(timeMs: number, format: string): string {
  const env = { ...process.env, LC_ALL: 'C' };
  return execFileSync('date', ['-d', `@${timeMs / 1000}`, `+${format}`], { env, encoding: 'utf8' }).trim();
}

function read(text: string): number {
  return givenMomentMs('--at', text, NOW_MS);
}

test.each([
  DATE,
  '%a %b %e %r %Z %Y',
  '%a %d %b %Y %r %Z',
  '%a %e %b %T %Z %Y',
  '%c',
  '%c %z',
  '%a, %d %b %Y %T %z',
  '%FT%T,%N%:z',
  '%F %T.%6N%:::z',
  '%F %T %z %Z',
  '%b %d %T',
  '%b %d %T.%6N',
  '%Y/%m/%d %T',
  '%a %F %T %Z; 5 months 2 days ago',
  '@%s',
  '%s.%6N',
])('what `date` prints for %s is the same time', (format) => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  for (const timeMs of [RECENT_MS, SUMMER_MS]) expect(read(date(timeMs, format))).toBe(timeMs);
});

test.each([
  '',
  'JST-9',
  RULE,
  '<+03>-3',
  ':/etc/localtime',
  '/usr/share/zoneinfo/America/St_Johns',
  'Asia/Kathmandu',
  'Asia/Shanghai',
  'America/Chicago',
  'Europe/Dublin',
  'Pacific/Guam',
])('TZ=%s means what it means for `date`', (zone) => {
  vi.stubEnv('TZ', zone);
  expect(read(date(SUMMER_MS, '%F %T'))).toBe(SUMMER_MS);
  expect(givenTimeMs('--since', date(RECENT_MS, DATE), NOW_MS)).toBe(RECENT_MS);
  expect(formatLocalTime(SUMMER_MS)).toBe(date(SUMMER_MS, '%F %T %:z'));
});

test.each([
  ['TZ', 'Europe/Berln'],
  ['TZ', 'CEST'],
  ['TZ', '+03:00'],
  ['PATH', '/nonexistent'],
])('with %s=%s, only a local time is refused', (name, value) => {
  vi.stubEnv(name, value);
  expect(() => read('10:00')).toThrow('TZ');
  for (const text of ['3m30s', formatLocalTime(RECENT_MS)]) expect(read(text)).toBe(RECENT_MS);
});

test('a time that occurred twice needs its zone', () => {
  vi.stubEnv('TZ', RULE);
  const both = ['2026-10-25T00:30:00Z', '2026-10-25T01:30:00Z'];
  for (const parse of [givenMomentMs, givenTimeMs])
    expect(() => parse('--since', 'Oct 25 02:30:00', NOW_MS)).toThrow(both.join(' or '));
  for (const time of both) expect(momentText(read(date(Date.parse(time), DATE)))).toBe(time);
});

test('each printed time can be typed', () => {
  const withAge = (ms: number): string => `${formatLocalTime(ms)}, ${formatAge(momentText(ms), NOW_MS)}`;
  for (const format of [momentText, compactTime, formatTime, formatClockTime, withAge])
    expect(read(format(RECENT_MS))).toBe(RECENT_MS);
  for (const timeMs of [0, 2, 30, 180, 7200, 259_200].map((seconds) => NOW_MS - seconds * 1000))
    for (const format of [formatAge, formatRoughAge])
      expect(read(format(momentText(timeMs), NOW_MS))).toBe(timeMs);
});

test.each([
  ['1h30m', 5400],
  ['1h 30min ago', 5400],
  ['1.5 s ago', 1.5],
  ['1 week 2 days ago', 777_600],
])('%s is an age and a duration', (text, seconds) => {
  expect(read(text)).toBe(NOW_MS - seconds * 1000);
  expect(givenDurationMs('--older-than', text)).toBe(seconds * 1000);
});

test.each([
  ['Jan 02 14:00:00', 'in the future'],
  ['Jan 03 01:00:00', 'in the future'],
  ['2026-12-26 10:00 IST', 'Replace IST with its offset'],
  ['2026-07-01 10:00 CET', 'is not CET at this time'],
  ...[
    'Mon 2026-12-26 10:00',
    'Feb 30 10:00',
    '13:00 AM',
    '10:00 UTC +02',
    '01/02/2026 10:00',
    '1h30',
    '1M',
    '1:30 ago',
    '-1h ago',
    '@1798304397000',
    '20261226',
  ].map((text) => [text, 'must be a time like']),
])('"%s" is refused: %s', (text, why) => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  expect(() => read(text)).toThrow(why);
});

test('UTC means UTC, as for `date -d`, also if TZ gives this name to another zone', () => {
  vi.stubEnv('TZ', 'UTC+3');
  for (const text of ['2026-12-26 10:00 UTC', '2026-12-26 10:00'])
    expect(read(text)).toBe(Number(execFileSync('date', ['-d', text, '+%s000'], { encoding: 'utf8' })));
});
