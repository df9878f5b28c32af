import { expect, test } from 'vitest';
import type { Generation } from '../../../../src/formats/cluster/generation.ts';
import { mergeGenerations } from '../../../../src/health/history/merge-generations.ts';

function generation(number: number, more: Partial<Generation> = {}): Generation {
  return {
    operation: `20261124T000000Z-${number.toString(16).padStart(6, '0')}`,
    clusterId: number.toString(16).padStart(16, '0'),
    restoredRevision: number,
    snapshotId: 'snapshot',
    finishedAt: '2026-11-24T00:00:00.000Z',
    ...more,
  };
}

test('generations from a peer are added, and known generations stay unchanged', () => {
  const merged = mergeGenerations([generation(1)], [generation(1, { restoredRevision: 99 }), generation(2)]);
  expect(merged.generations).toEqual([generation(1), generation(2)]);
  expect(merged.changed).toEqual([generation(2)]);
});

test('a revocation from a peer is kept, even if another peer does not know it', () => {
  const revokedBy = '20261124T010000Z-aaaaaa';
  const { generations, changed } = mergeGenerations([generation(1)], [generation(1, { revokedBy })]);
  expect(generations).toEqual([generation(1, { revokedBy })]);
  expect(changed).toHaveLength(1);
  expect(mergeGenerations(generations, [generation(1)])).toEqual({ generations, changed: [] });
});

test('only the 256 newest generations are kept', () => {
  const many = Array.from({ length: 300 }, (_, index) => generation(index));
  const { generations, changed } = mergeGenerations([], many);
  expect(generations).toHaveLength(256);
  expect(generations.at(-1)).toEqual(generation(299));
  expect(changed).toHaveLength(256);
  expect(mergeGenerations(generations, [generation(0)]).changed).toEqual([]);
});
