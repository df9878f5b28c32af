import { expect, test } from 'vitest';
import {
  comparableHash,
  describeHashes,
  disagreementAfter,
  disagreementAmong,
  hashOfSnapshot,
  type Comparison,
} from '../../../../src/backup/take/compare-hashes.ts';
import type { MemberList } from '../../../../src/etcd/client/grpc-calls/cluster.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

function compared(hashes: Record<string, number>, changes: Partial<Comparison> = {}): Comparison {
  return {
    clusterId: '00000000000000aa',
    revision: 7,
    compactRevision: -1,
    at: '2026-11-23T14:30:00.000Z',
    hashes: Object.entries(hashes).map(([agent, hash]) => ({ agent, hash, memberId: `id of ${agent}` })),
    ...changes,
  };
}

const H3_DIFFERS = { ...compared({ h1: 11, h2: 11, h3: 12 }), minority: ['h3'] };

test.each<[Record<string, number>, string[] | undefined]>([
  [{ h1: 1, h2: 1, h3: 2 }, ['h3']],
  [{ h1: 1, h2: 2, h3: 1, h4: 3, h5: 1 }, ['h2', 'h4']],
  [{ h1: 1, h2: 2 }, undefined],
  [{ h1: 1, h2: 2, h3: 3 }, undefined],
  [{ h1: 1, h2: 1, h3: 2, h4: 2 }, undefined],
])('the minority of %o is %o', (hashes, minority) => {
  expect(disagreementAfter(compared(hashes), undefined)).toEqual({ ...compared(hashes), minority });
});

test('a known minority decides a tie', () => {
  expect(disagreementAfter(compared({ h1: 5, h3: 6 }), H3_DIFFERS)?.minority).toEqual(['h3']);
});

test('a disagreement ends when the member of the minority agrees, or with its cluster', () => {
  expect(disagreementAfter(compared({ h1: 5, h3: 5 }), H3_DIFFERS)).toBeUndefined();
  const restored = compared({ h1: 5, h2: 5 }, { clusterId: '00000000000000bb' });
  expect(disagreementAfter(restored, H3_DIFFERS)).toBeUndefined();
});

test('a disagreement stays while its minority is silent, or agrees only about an earlier revision', () => {
  expect(disagreementAfter(compared({ h1: 5, h2: 5 }), H3_DIFFERS)).toBe(H3_DIFFERS);
  expect(disagreementAfter(compared({ h1: 5, h2: 5, h3: 5 }, { revision: 6 }), H3_DIFFERS)).toBe(H3_DIFFERS);
});

function listOf(...agents: string[]): MemberList {
  const rest = { peerUrls: [], clientUrls: [], isLearner: false };
  return {
    clusterId: H3_DIFFERS.clusterId,
    members: agents.map((name) => ({ id: `id of ${name}`, name, ...rest })),
  };
}

test('a disagreement ends when one side has left the member list, and after a restore', () => {
  const all = listOf('h1', 'h2', 'h3');
  expect(disagreementAmong(H3_DIFFERS, all)).toEqual(H3_DIFFERS);
  expect(disagreementAmong(H3_DIFFERS, listOf('h1', 'h2'))).toBeUndefined();
  expect(disagreementAmong(H3_DIFFERS, listOf('h3'))).toBeUndefined();
  expect(disagreementAmong(H3_DIFFERS, { ...all, clusterId: '00000000000000bb' })).toBeUndefined();
});

test('a member that has left need not answer to end the disagreement of the others', () => {
  const remaining = disagreementAmong(compared({ h1: 1, h2: 2, h3: 3 }), listOf('h1', 'h2'));
  expect(remaining).toEqual(compared({ h1: 1, h2: 2 }));
  expect(disagreementAfter(compared({ h1: 5, h2: 5 }), remaining)).toBeUndefined();
});

test('members without keys have the same hash after a compaction', () => {
  expect(comparableHash({ hash: 9, compactRevision: 4 }, 0)).toBe(0);
  expect(comparableHash({ hash: 9, compactRevision: 4 }, 1)).toBe(9);
  expect(comparableHash({ hash: 9, compactRevision: -1 }, 0)).toBe(9);
});

test('a copy with the end of a log is never compared', () => {
  const known = { memberId: '0000000000000001', hashKv: { hash: 9, revision: 42, compactRevision: -1 } };
  const logEnd = { term: 2, index: 50, committedRevision: 41 };

  expect(hashOfSnapshot(sampleManifest(known))).toMatchObject({ hash: 9, revision: 42 });
  expect(hashOfSnapshot(sampleManifest({ ...known, logEnd }))).toBeUndefined();
});

test('the description names the hosts of each hash', () => {
  expect(describeHashes(H3_DIFFERS)).toBe('HashKV at revision 7 is 11 on h1 and h2, and 12 on h3');
});
