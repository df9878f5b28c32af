import { expect, test } from 'vitest';
import { momentText } from '../../../src/base/text/moment-text.ts';
import { formatLocalTime, givenMomentMs } from '../../../src/cli/terminal/given-moment.ts';

const HOUR_MS = 3_600_000;
const NOW = '2026-12-26T17:10:00Z';

/** Central Europe in 2026. */
function offsetAt(timeMs: number): number {
  const isSummer = timeMs >= Date.parse('2026-03-29T01:00Z') && timeMs < Date.parse('2026-10-25T01:00Z');
  return isSummer ? 2 * HOUR_MS : HOUR_MS;
}

function read(text: string, now = NOW): string {
  return momentText(givenMomentMs('--at', text, Date.parse(now), offsetAt));
}

test.each([
  ['2026-12-26T16:59:57Z', '2026-12-26T16:59:57Z'],
  ['2026-12-26T16:59:57.123456Z', '2026-12-26T16:59:57.123Z'],
  ['2026-12-26T16:59:57.5+05:30', '2026-12-26T11:29:57.500Z'],
  ['2026-12-26T08:59:57-0800', '2026-12-26T16:59:57Z'],
  ['2026-12-26 16:59:57 UTC', '2026-12-26T16:59:57Z'],
  ['2026-12-26 16:59:57', '2026-12-26T15:59:57Z'],
  ['2026-07-01 16:59', '2026-07-01T14:59:00Z'],
  ['16:59:57', '2026-12-26T15:59:57Z'],
  ['16:59:57Z', '2026-12-26T16:59:57Z'],
  ['18:10:00', NOW],
  ['18:10:01', '2026-12-25T17:10:01Z'],
  ['10m ago', '2026-12-26T17:00:00Z'],
  ['now', NOW],
])('%s means %s', (text, time) => {
  expect(read(text)).toBe(time);
});

test('a time of day belongs to the local date, also after midnight', () => {
  expect(read('0:10', '2026-12-26T23:30:00Z')).toBe('2026-12-26T23:10:00Z');
  expect(read('23:50', '2026-12-26T23:30:00Z')).toBe('2026-12-26T22:50:00Z');
});

test.each([
  ['2026-12-26T17:10:01Z', `in the future. It is now ${NOW}`],
  ['2026-10-25 02:30:00', 'Write 2026-10-25T00:30:00Z or 2026-10-25T01:30:00Z'],
  ['2026-03-29 02:30:00', 'does not exist'],
  ...['2026-02-30T10:00:00Z', '24:00:00', '16:60', '2026-12-26', '', 'yesterday', '1234', '999999d ago'].map(
    (text) => [text, 'must be a time like'],
  ),
])('"%s" is refused: %s', (text, why) => {
  expect(() => read(text)).toThrow(why);
});

test('the local time of a plan is read as the same time', () => {
  const text = formatLocalTime(Date.parse('2026-10-25T00:30:00.250Z'), offsetAt);
  expect(text).toBe('2026-10-25 02:30:00.250 +02:00');
  expect(read(text)).toBe('2026-10-25T00:30:00.250Z');
});
