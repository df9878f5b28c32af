import { expect, test } from 'vitest';
import type { Generation } from '../../../../src/formats/cluster/generation.ts';
import {
  inHistoryOrder,
  lastOperationOf,
  type PlacedOperation,
} from '../../../../src/health/history/history-order.ts';
import { mergeGenerations } from '../../../../src/health/history/merge-generations.ts';

function at(year: number): string {
  return `${year}0101T000000Z-a1b2c3`;
}

function restore(year: number, parentClusterId: string, clusterId: string, undone?: number): Generation {
  const made = { restoredRevision: 5, snapshotId: 'x', finishedAt: `${year}-01-01T00:00:00.000Z` };
  return {
    ...made,
    operation: at(year),
    parentClusterId,
    clusterId,
    ...(undone && { revokedBy: at(undone) }),
  };
}

function yearsOf(items: readonly PlacedOperation[], generations: readonly Generation[]): number[] {
  return inHistoryOrder(items, generations, (item) => item).map(({ operation }) =>
    Number(operation.slice(0, 4)),
  );
}

const skewed = [restore(2020, 'c', 'd'), restore(2026, 'a', 'b'), restore(2040, 'b', 'c')];

test('a restore follows the one that made its parent, whatever the clocks said', () => {
  expect(yearsOf(skewed, skewed)).toEqual([2026, 2040, 2020]);
  expect(lastOperationOf(skewed)).toBe(at(2020));
  expect(mergeGenerations([], skewed).generations.at(-1)?.clusterId).toBe('d');
});

test('an operation that did not finish follows the restore that made the cluster that it found', () => {
  const aborted = [
    { operation: at(2010), foundClusterId: 'd' },
    { operation: at(2050), foundClusterId: 'a' },
  ];
  expect(yearsOf([...aborted, ...skewed], skewed)).toEqual([2050, 2026, 2040, 2020, 2010]);
});

test('an undo follows its restore, and the next restore of the same cluster follows the undo', () => {
  const history = [restore(2010, 'a', 'c'), restore(2040, 'a', 'b', 2020)];
  expect(yearsOf([...history, { operation: at(2020) }], history)).toEqual([2040, 2020, 2010]);
});

test('reports that form a circle keep all their operations', () => {
  const circle = [restore(2026, 'a', 'b'), restore(2027, 'b', 'a')];
  expect(yearsOf(circle, circle)).toEqual([2026, 2027]);
});
