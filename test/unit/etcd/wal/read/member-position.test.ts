import { expect, test } from 'vitest';
import { positionOf } from '../../../../../src/etcd/wal/read/member-position.ts';

test.each([
  ['a snapshot from the leader', 7512, 7512],
  ['an earlier snapshot of the member itself', 500, 523],
  ['a snapshot that the status does not know yet', 9000, 523],
])('the position of a member after %s', (_, snapshotIndex, position) => {
  expect(positionOf({ raftIndex: 7512, raftAppliedIndex: 523 }, snapshotIndex)).toBe(position);
});
