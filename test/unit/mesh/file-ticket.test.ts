import { expect, test } from 'vitest';
import type { Clock } from '../../../src/base/time/clock.ts';
import { DownloadTickets } from '../../../src/mesh/files/file-ticket.ts';

function manualClock(): Clock & { time: number } {
  return {
    time: 0,
    now() {
      return this.time;
    },
    sleep: () => Promise.resolve(),
  };
}

test('a ticket is valid once, for its file', () => {
  const tickets = new DownloadTickets(manualClock());
  const ticket = tickets.issue('b', 'f');
  expect(tickets.redeem(ticket, 'f')).toBe('b');
  expect(tickets.redeem(ticket, 'f')).toBeUndefined();
  expect(tickets.redeem(tickets.issue('b', 'f'), 'g')).toBeUndefined();
});

test('a ticket expires after one minute', () => {
  const clock = manualClock();
  const tickets = new DownloadTickets(clock);
  const [early, late] = [tickets.issue('b', 'f'), tickets.issue('b', 'f')];
  clock.time = 59_999;
  expect(tickets.redeem(early, 'f')).toBe('b');
  clock.time = 60_000;
  expect(tickets.redeem(late, 'f')).toBeUndefined();
});

test('limits the number of tickets and drops the oldest', () => {
  const tickets = new DownloadTickets(manualClock());
  const issued = Array.from({ length: 257 }, () => tickets.issue('b', 'f'));
  expect(tickets.redeem(issued[0] ?? '', 'f')).toBeUndefined();
  expect(tickets.redeem(issued[1] ?? '', 'f')).toBe('b');
});
