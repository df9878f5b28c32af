import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { followWal } from '../../../../../src/etcd/wal/read/read-wal.ts';
import { readNewestConfiguration } from '../../../../../src/etcd/wal/read/snapshot-files.ts';
import type { RaftEntry } from '../../../../../src/etcd/wal/records/record-data.ts';
import type { FirstMember } from '../../../../../src/etcd/wal/write/new-log.ts';
import { encodeRaftSnapshot, raftSnapshotName } from '../../../../../src/etcd/wal/write/raft-snapshot.ts';
import { writeLog } from '../../../../../src/etcd/wal/write/write-log.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const NEVER = new AbortController().signal;
const IDENTITY = { memberId: 'fedcba9876543210', clusterId: '00000000000000ff' };
const MEMBERS: FirstMember[] = [
  { id: '00bef978487c1983', name: 'a "quoted" name', peerUrls: ['http://10.0.0.1:2380'] },
  { id: 'fedcba9876543210', name: 'b', peerUrls: ['http://10.0.0.2:2380', 'http://10.0.1.2:2380'] },
];

/** Returns the facts about a log, and its entries as text. */
async function readLog(directory: string) {
  const found: string[] = [];
  const open = () => ({
    entry: ({ index, term, changesMembers, payload }: RaftEntry) => {
      const text = changesMembers ? 'members' : payload.bytes.toString('latin1', 0, 10);
      found.push(`${index} ${term} ${text}`);
    },
    discardFrom: () => undefined,
    commit: () => undefined,
    snapshot: () => undefined,
  });
  const { facts } = await followWal(directory, { afterIndex: -1, open }, NEVER);
  return { facts, entries: found };
}

test('a new log contains the members, and commits them', async () => {
  await using directory = await temporaryDirectory();
  await writeLog(directory.path, { ...IDENTITY, members: MEMBERS });
  expect(await readLog(directory.path)).toEqual({
    facts: { ...IDENTITY, lastIndex: 2, lastTerm: 1, commitIndex: 2, snapshotIndex: 2, segments: 1 },
    entries: ['1 1 members', '2 1 members'],
  });
});

test('a log replaces what an interrupted write left', async () => {
  await using directory = await temporaryDirectory();
  await writeFile(join(directory.path, `${'0'.repeat(16)}-${'0'.repeat(16)}.wal.partial`), 'x'.repeat(9999));
  await writeLog(directory.path, { ...IDENTITY, members: MEMBERS });
  await writeLog(directory.path, { ...IDENTITY, members: MEMBERS.slice(1) });
  expect((await readLog(directory.path)).facts.lastIndex).toBe(1);
});

test('the raft snapshot contains the members', async () => {
  await using directory = await temporaryDirectory();
  const snapDir = join(directory.path, 'snap');
  await mkdir(snapDir);
  await writeFile(join(snapDir, raftSnapshotName(MEMBERS)), encodeRaftSnapshot(MEMBERS));
  expect(await readNewestConfiguration(snapDir)).toEqual({
    index: 2,
    members: MEMBERS.map(({ id }) => ({ id, isLearner: false })),
  });
});
