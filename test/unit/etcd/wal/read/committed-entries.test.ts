import { expect, test } from 'vitest';
import { CommittedEntries } from '../../../../../src/etcd/wal/read/wal-cursor.ts';

/** `e3.2` is entry 3 of term 2, `c3` a commit, `s3.2` a snapshot, and `a3.2` what the member reports as applied. */
function play(steps: string, fromIndex = 1): CommittedEntries {
  const entries = new CommittedEntries(fromIndex);
  for (const step of steps.split(' ')) {
    const [index = 0, term = 0] = step.slice(1).split('.').map(Number);
    const payload = { bytes: Buffer.alloc(0), sizeBytes: 0 };
    if (step.startsWith('e')) entries.entry({ index, term, changesMembers: false, payload });
    if (step.startsWith('c')) entries.commit(index);
    if (step.startsWith('s')) entries.snapshot({ index, term });
    if (step.startsWith('a')) entries.applied({ index, term });
  }
  return entries;
}

test.each([
  ['holds back what is not committed', 'e1.1 e2.1 e3.1 c2', '1.1 2.1'],
  ['takes the last commit from the member', 'e1.1 e2.1 c1 a2.1', '1.1 2.1'],
  ['drops a replaced entry and all after it', 'e1.1 e2.1 e3.1 c1 e2.2 c2', '1.1 2.2'],
  ['waits until the file has the entries of the new leader', 'e1.1 e2.1 c1 a2.2', '1.1'],
  ['takes entries of an earlier term that the new leader has kept', 'e1.1 e2.1 e3.2 a3.2', '1.1 2.1 3.2'],
  ['takes what a snapshot of the member itself contains', 'e1.1 e2.1 e3.1 s2.1', '1.1 2.1'],
  ['drops the entries that a snapshot of the leader skips', 'e1.1 e2.1 c1 s9.2 c9 e10.2 c10', '1.1 10.2'],
  ['drops a longer log that a snapshot of the leader replaces', 'e1.1 e2.1 e3.1 e4.1 c1 s3.2 c3', '1.1'],
  ['ignores the commit of a snapshot before its record', 'e1.1 e2.1 c1 c9', '1.1'],
])('%s', (_what, steps, expected) => {
  const taken = play(steps).take();
  expect(taken.map(({ index, term }) => `${index}.${term}`).join(' ')).toBe(expected);
});

test('leaves out the entries before the first wanted one, also if they replace later ones', () => {
  expect(play('e1.1 e2.1 e3.1 e2.2 c2 e3.2 c3', 3).take()).toEqual([
    { index: 3, term: 2, request: undefined },
  ]);
});

test('notices that --force-new-cluster has replaced an applied entry', () => {
  expect(play('e1.1 e2.1 c1 a1.1 e2.2').isRewritten).toBe(false);
  expect(play('e1.1 e2.1 c1 a2.1 e2.1').isRewritten).toBe(true);
});
