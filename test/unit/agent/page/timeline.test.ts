import { expect, test } from 'vitest';
import { countEvents } from '../../../../src/agent/page/count-events.ts';
import { fillTimeline } from '../../../../src/health/assessment/overview/timeline.ts';

test('the timeline ends with the current period, and has empty ones where nothing happened', () => {
  const event = { hours: 1, snapshots: 2, failed: 1, restores: 0 } as const;
  const day = { ...event, hours: 24, from: '2026-12-23T00:00:00.000Z' } as const;
  const filled = fillTimeline(
    [{ ...event, from: '2026-12-23T01:00:00Z' }, day],
    { hours: 1, count: 3 },
    Date.parse('2026-12-23T02:59:59Z'),
  );
  expect(filled.map(({ from, snapshots }) => [from, snapshots])).toEqual([
    ['2026-12-23T00:00:00.000Z', 0],
    ['2026-12-23T01:00:00Z', 2],
    ['2026-12-23T02:00:00.000Z', 0],
  ]);
  expect(countEvents(filled)).toBe('2 snapshots, 1 failed');
});
