import { expect, test } from 'vitest';
import { RevisionTrail } from '../../../../src/backup/archive/revision-trail.ts';

/** An InternalRaftRequest with a put of the key `a`. */
const PUT = Buffer.of(0x22, 3, 0x0a, 1, 0x61);
const BUSY = { fromIndex: 30, toIndex: 40, revision: 120 };

/** Entries 11 to 20, of which 13 and 18 have no request. */
function trailTo(revision: number): RevisionTrail {
  const trail = new RevisionTrail();
  trail.addCheckpoint({ index: 10, revision: 100 });
  for (let index = 11; index <= 20; index += 1)
    trail.addEntry({ index, term: 2, request: [13, 18].includes(index) ? undefined : PUT });
  trail.addCheckpoint({ index: 20, revision });
  return trail;
}

test('between two checkpoints, the revision is exact if each request wrote', () => {
  expect(trailTo(108).boundsAt(15, { ...BUSY, revision: 115 })).toEqual({ atLeast: 104, atMost: 104 });
});

test('a refused write widens the bounds by one', () => {
  expect(trailTo(107).boundsAt(15, { ...BUSY, revision: 115 })).toEqual({ atLeast: 103, atMost: 104 });
});

test.each([
  ['at rest at the entry', 30, { atLeast: 120, atMost: 120 }],
  ['slow', 5030, { atLeast: 120, atMost: 5120 }],
  ['ahead', 25, { atLeast: 115, atMost: 120 }],
])(
  'without checkpoints, the bounds of a member that is %s have each possible revision',
  (_, index, bounds) => {
    expect(new RevisionTrail().boundsAt(index, { ...BUSY, toIndex: 30 })).toEqual(bounds);
  },
);

test('checkpoints from before the member got another database give no bounds, until they are forgotten', () => {
  const [trail, repaired] = [trailTo(108), { fromIndex: 21, toIndex: 21, revision: 130 }];
  expect(trail.boundsAt(21, repaired)).toBeUndefined();
  trail.forgetCheckpoints();
  expect(trail.boundsAt(21, repaired)).toEqual({ atLeast: 130, atMost: 130 });
});
