import { expect, test } from 'vitest';
import { lastMembers } from '../../../../src/health/member-data/last-members.ts';

const [A, B, C] = ['a'.repeat(16), 'b'.repeat(16), 'c'.repeat(16)];
const configuration = {
  index: 10,
  members: [
    { id: A, isLearner: false },
    { id: B, isLearner: true },
  ],
};

type Change = Parameters<typeof lastMembers>[0]['tail']['changes'][number];

function change(index: number, action: Change['action'], memberId: string, url = 'http://new'): Change {
  return { index, action, memberId, context: JSON.stringify({ peerURLs: [url] }) };
}

function stored(id: string, isLearner = false, url = `http://${id}`) {
  return { id, name: '', peerUrls: [url], clientUrls: [], isLearner };
}

function idsAfter(changes: Change[], known = [stored(A), stored(B, true)], removed: string[] = []) {
  const database = { members: known, removedMemberIds: removed };
  const found = lastMembers({
    tail: { configuration, changes },
    commitIndex: 20,
    appliedIndex: 15,
    database,
  });
  return found?.map(({ id, isLearner }) => (isLearner === true ? `${id.charAt(0)} learner` : id.charAt(0)));
}

test.each([
  ['no change', [], ['a', 'b learner']],
  ['a committed addition', [change(18, 'add', C)], ['a', 'b learner', 'c']],
  ['an addition that is not known to be committed', [change(21, 'add', C)], ['a', 'b learner']],
  ['an addition that etcd refused', [change(12, 'add', C)], ['a', 'b learner']],
  ['an addition with the URL of a member', [change(18, 'add', C, `http://${A}`)], ['a', 'b learner']],
  ['a promotion', [change(18, 'add', B)], ['a', 'b']],
  ['a removal', [change(18, 'remove', B)], ['a']],
])('%s', (_what, changes, expected) => {
  expect(idsAfter(changes)).toEqual(expected);
});

test('the database shows changes that the log does not know to be committed', () => {
  expect(idsAfter([change(21, 'add', C)], [stored(A), stored(B, true), stored(C)])).toContain('c');
  expect(idsAfter([change(21, 'remove', B)], [stored(A)], [B])).toEqual(['a']);
});

test('members of earlier clusters in the database do not count', () => {
  expect(idsAfter([], [stored(A), stored(B, true), stored(C)])).toEqual(['a', 'b learner']);
});

test('without a known configuration, the members are unknown', () => {
  const tail = { configuration: undefined, changes: [] };
  const database = { members: [stored(A)], removedMemberIds: [] };
  expect(lastMembers({ tail, commitIndex: 1, appliedIndex: 1, database })).toBeUndefined();
});
