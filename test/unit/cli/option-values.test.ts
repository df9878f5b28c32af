import { expect, test } from 'vitest';
import { givenTimeMs } from '../../../src/cli/terminal/option-values.ts';

const NOW_MS = Date.UTC(2026, 10, 23, 15);

test.each([
  ['now', NOW_MS],
  ['3d', Date.UTC(2026, 10, 20, 15)],
  ['3d ago', Date.UTC(2026, 10, 20, 15)],
  ['1 day ago', Date.UTC(2026, 10, 22, 15)],
  ['90 min ago', Date.UTC(2026, 10, 23, 13, 30)],
  ['2026-11-01', Date.UTC(2026, 10, 1)],
  ['2026-11-01T10:30:00.5Z', Date.UTC(2026, 10, 1, 10, 30, 0, 500)],
  ['2026-11-01T00:30+02:00', Date.UTC(2026, 9, 31, 22, 30)],
  ['2026-11-01 10:30:00 UTC', Date.UTC(2026, 10, 1, 10, 30)],
  ['2026-11-01 10:30', new Date(2026, 10, 1, 10, 30).getTime()],
])('%s is a time', (text, timeMs) => {
  expect(givenTimeMs('--since', text, NOW_MS)).toBe(timeMs);
});

test.each(['', '3', '3 months', '2026-02-30', '2026-13-01', '2026-11-011', '2026-11-01T25:00', '11/01/2026'])(
  '"%s" is no time',
  (text) => {
    expect(() => givenTimeMs('--since', text, NOW_MS)).toThrow(`--since ${text}: must be a time like`);
  },
);
