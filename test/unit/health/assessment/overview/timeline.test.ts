import { expect, test } from 'vitest';
import type { Generation } from '../../../../../src/formats/cluster/generation.ts';
import type { ActivityPeriod } from '../../../../../src/formats/status/timeline.ts';
import { addSnapshot, mergeTimeline } from '../../../../../src/health/assessment/overview/timeline.ts';

const HOUR_MS = 3_600_000;
const NOW_MS = Date.parse('2026-12-23T18:20:00Z');

function every(hours: number, count: number): ActivityPeriod[] {
  let periods: ActivityPeriod[] = [];
  for (let taken = 0; taken < count; taken += 1)
    periods = addSnapshot(periods, 'snapshots', NOW_MS + taken * hours * HOUR_MS);
  return periods;
}

test('snapshots are counted in their hour and their day', () => {
  const first = addSnapshot([], 'snapshots', NOW_MS);
  const periods = addSnapshot(first, 'failed', NOW_MS + 1000);
  expect(periods).toEqual([
    { from: '2026-12-23T18:00:00.000Z', hours: 1, snapshots: 1, failed: 1 },
    { from: '2026-12-23T00:00:00.000Z', hours: 24, snapshots: 1, failed: 1 },
  ]);
});

test('the last 48 hours and 56 days are kept', () => {
  expect(every(1, 60).filter(({ hours }) => hours === 1)).toHaveLength(48);
  expect(every(24, 60).filter(({ hours }) => hours === 24)).toHaveLength(56);
});

test('a clock that was wrong for a while does not empty the list', () => {
  const before = every(1, 48);
  const ahead = addSnapshot(before, 'snapshots', NOW_MS + 1000 * 24 * HOUR_MS);
  const corrected = addSnapshot(ahead, 'snapshots', NOW_MS + 48 * HOUR_MS);
  expect(corrected.filter(({ hours }) => hours === 1)).toHaveLength(48);
  expect(corrected.every(({ from }) => Date.parse(from) <= NOW_MS + 48 * HOUR_MS)).toBe(true);
});

test('the timeline adds up the hosts, and counts a restore once', () => {
  const restore = { operation: 'a', finishedAt: '2026-12-23T18:05:00.000Z' } as Generation;
  const host = addSnapshot([], 'snapshots', NOW_MS);
  expect(mergeTimeline([host, host], [restore, restore], NOW_MS)).toEqual([
    { from: '2026-12-23T18:00:00.000Z', hours: 1, snapshots: 2, failed: 0, restores: 1 },
    { from: '2026-12-23T00:00:00.000Z', hours: 24, snapshots: 2, failed: 0, restores: 1 },
  ]);
});
