import { expect, test } from 'vitest';
import { offsiteProblems } from '../../../../../src/health/advice/problems/offsite-problems.ts';

const NEW_HOST = { agent: 'h2', offsite: { isReadOnly: true as const } };

test('a take-over of the store is advised only if no host may write to it', () => {
  expect(offsiteProblems([{ agent: 'h1' }, NEW_HOST])).toMatchObject([
    { id: 'offsite-read-only', hosts: ['h2'] },
  ]);
  expect(offsiteProblems([{ agent: 'h1', offsite: {} }, NEW_HOST])).toEqual([]);
});
