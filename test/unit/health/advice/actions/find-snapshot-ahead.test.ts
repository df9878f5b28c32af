import { expect, test } from 'vitest';
import { findSnapshotAhead } from '../../../../../src/health/advice/actions/find-snapshot-ahead.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';

const clusterId = 'cdf818194e3a8c32';
const AHEAD = sampleManifest({ id: 'ahead', clusterId, revision: 400, grade: 'raw' });

test.each([
  ['a snapshot with more data', AHEAD, 'ahead'],
  ['a snapshot with the same data', { ...AHEAD, revision: 5 }, undefined],
  ['a snapshot of another cluster', { ...AHEAD, clusterId: 'aaaaaaaaaaaaaaaa' }, undefined],
  ['a damaged snapshot', { ...AHEAD, grade: 'failed' as const }, undefined],
])('%s', (_, snapshot, expected) => {
  const older = sampleManifest({ id: 'older', clusterId, revision: 4 });
  expect(findSnapshotAhead({ clusterId, revision: 5 }, [older, snapshot])?.id).toBe(expected);
});
