import fc from 'fast-check';
import { expect, test } from 'vitest';
import { shortIdOf } from '../../../src/cli/ids/match-id.ts';
import { shortIdsAmong } from '../../../src/cli/ids/short-ids.ts';

const anyId = fc
  .tuple(
    fc.nat({ max: 5 }),
    fc.nat({ max: 2 }),
    fc.constantFrom('202612', 'a92abb', 'a9ffff', 'c01fee', '000000'),
  )
  .map(([hour, revision, ending]) => `20261223T0${hour}0000Z-h1-r${revision}-${ending}`);

test('the rows of a table get the same short IDs as a comparison with all others gives', () => {
  fc.assert(
    fc.property(fc.array(anyId, { maxLength: 12 }), (ids) => {
      expect(ids.map(shortIdsAmong(ids))).toEqual(ids.map((id) => shortIdOf(id, ids)));
    }),
    { numRuns: 1000 },
  );
});
