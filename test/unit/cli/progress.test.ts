import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { formatAge } from '../../../src/base/text/age.ts';
import { formatTime } from '../../../src/base/text/moment-text.ts';
import type { Clock } from '../../../src/base/time/clock.ts';
import { TransferRate } from '../../../src/base/time/transfer-rate.ts';
import { LiveBlock } from '../../../src/cli/terminal/live-block.ts';
import { markColours } from '../../../src/cli/terminal/printable.ts';
import { progressLine } from '../../../src/cli/terminal/progress-line.ts';
import { openProgressDisplay } from '../../../src/cli/terminal/progress.ts';
import { formatClockTime } from '../../../src/cli/terminal/times.ts';
import { readWritten } from '../../support/etcd/read-written.ts';

const MIB = 2 ** 20;

function handClock(startMs: number): Clock & { nowMs: number } {
  return {
    nowMs: startMs,
    now() {
      return this.nowMs;
    },
    sleep: () => Promise.resolve(),
  };
}

test('shows phase, bytes, percentage, rate and remaining time', () => {
  const line = progressLine({ phase: 'streaming', bytes: 256 * MIB, totalBytes: 1024 * MIB }, 64 * MIB);

  expect(line).toBe('streaming  256 MiB / 1.0 GiB  25%  64.0 MiB/s  12 s left');
});

test('leaves out unknown values', () => {
  expect(progressLine({ phase: 'connecting' })).toBe('connecting');
  expect(progressLine({ phase: 'copying', bytes: 0, totalBytes: 0 }, 0)).toBe('copying  0 B / 0 B  0 B/s');
});

test('shows at most 99% when a database grows beyond its estimate', () => {
  expect(progressLine({ phase: 'streaming', bytes: 1100, totalBytes: 1000 })).toContain('99%');
  expect(progressLine({ phase: 'streaming', bytes: 1000, totalBytes: 1000 })).toContain('100%');
});

test('the rate covers the last five seconds and is unknown in the first half second', () => {
  const rate = new TransferRate();
  expect(rate.add(0, 0)).toBeUndefined();
  expect(rate.add(400, 400)).toBeUndefined();
  expect(rate.add(1_000, 1_000)).toBe(1_000);
  for (let second = 2; second <= 20; second += 1) rate.add(second * 1_000, 1_000);
  expect(rate.add(21_000, 1_000)).toBe(0);
});

test('a slow transfer has a rate, too', () => {
  const rate = new TransferRate();
  rate.add(0, 0);
  expect(rate.add(20_000, 2_000)).toBe(100);
  expect(rate.add(40_000, 6_000)).toBe(200);
});

test('a byte count that restarts does not produce a negative rate', () => {
  const rate = new TransferRate();
  rate.add(0, 0);
  rate.add(1_000, 5_000);
  expect(rate.add(2_000, 100)).toBeUndefined();
  expect(rate.add(3_000, 300)).toBe(200);
});

test('without a terminal, prints a line for each phase and every five seconds', () => {
  const stream = new PassThrough();
  const clock = handClock(Date.parse('2026-11-23T12:00:00Z'));
  const display = openProgressDisplay(stream, clock);
  for (let second = 0; second < 11; second += 1) {
    display.show({ phase: 'streaming', bytes: second * MIB });
    clock.nowMs += 1_000;
  }
  display.show({ phase: 'verifying' });
  display.clear();

  expect(readWritten(stream).split('\n')).toEqual([
    '12:00:00Z streaming  0 B',
    '12:00:05Z streaming  5.0 MiB  1.0 MiB/s',
    '12:00:10Z streaming  10.0 MiB  1.0 MiB/s',
    '12:00:11Z verifying',
    '',
  ]);
});

test('on a terminal, overwrites one line and removes it at the end', () => {
  const stream = Object.assign(new PassThrough(), { isTTY: true, columns: 40 });
  const display = openProgressDisplay(stream, handClock(0));
  display.show({ phase: 'connecting' });
  display.show({ phase: 'streaming', bytes: MIB });
  display.clear();
  display.clear();

  expect(readWritten(stream)).toBe('connecting\n\u001B[1A\r\u001B[Jstreaming  1.0 MiB\n\u001B[1A\r\u001B[J');
});

test('wraps a line, cuts no word, and returns over all rows that the terminal needed', () => {
  const stream = Object.assign(new PassThrough(), { columns: 30 });
  const block = new LiveBlock(stream);
  const path = `/${'x'.repeat(60)}`;
  // 60 columns, but the terminal does not split a wide character.
  const wide = `/${'鍵'.repeat(29)}/`;
  block.show(['the member has no leader, and two hosts are silent', path, wide]);
  block.clear();

  expect(readWritten(stream)).toBe(
    `the member has no leader, and\ntwo hosts are silent\n${path}\n${wide}\n\u001B[8A\r\u001B[J`,
  );
});

test('ends a colour whose end is not on the screen', () => {
  const stream = Object.assign(new PassThrough(), { columns: 30, rows: 2 });
  new LiveBlock(stream).show([markColours('\u001B[31mthe member has no leader, and no quorum\u001B[39m')]);

  expect(readWritten(stream)).toBe('\u001B[31mthe member has no leader, and\n\u001B[0m');
});

test('uses 80 columns when the terminal reports 0', () => {
  const stream = Object.assign(new PassThrough(), { columns: 0, rows: 0 });
  new LiveBlock(stream).show([`${'x'.repeat(78)} y z`]);

  expect(readWritten(stream)).toBe(`${'x'.repeat(78)} y\nz\n`);
});

test('leaves out lines below the last row of the screen', () => {
  const stream = Object.assign(new PassThrough(), { columns: 10, rows: 3 });
  const block = new LiveBlock(stream);
  block.show(['1', '2', '3', '4']);
  block.clear();

  expect(readWritten(stream)).toBe('1\n2\n\u001B[2A\r\u001B[J');
});

test('times are in UTC, and a time in the future is reported unless it is very near', () => {
  expect(formatTime('2026-11-23T14:30:00.123Z')).toBe('2026-11-23 14:30:00 UTC');
  expect(formatClockTime(0)).toBe('00:00:00Z');
  expect(formatAge('2026-11-23T14:30:00Z', Date.parse('2026-11-23T15:00:00Z'))).toBe('30m 0s ago');
  expect(formatAge('2026-11-23T15:00:10Z', Date.parse('2026-11-23T15:00:00Z'))).toBe('just now');
  expect(formatAge('2026-11-23T17:00:00Z', Date.parse('2026-11-23T15:00:00Z'))).toBe('2h 0m in the future');
});
