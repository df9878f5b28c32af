import { expect, test } from 'vitest';
import { markDisputed } from '../../../../src/backup/pieces/disputed-pieces.ts';
import { readChain } from '../../../../src/backup/pieces/read-chain.ts';
import { collect } from '../../../../src/base/tasks/batches.ts';
import type { MemberDispute } from '../../../../src/formats/cluster/member-agreement.ts';
import {
  disputeOfMember,
  disputeOfSnapshot,
  disputesOf,
} from '../../../../src/formats/snapshot/member-dispute.ts';
import type { HostVitals } from '../../../../src/formats/status/host-vitals.ts';
import { findProblems } from '../../../../src/health/advice/problems/find-problems.ts';
import { checkProblems } from '../../../../src/health/doctor/checks/problems.ts';
import {
  areComparable,
  disputesAfter,
  disputesAmong,
} from '../../../../src/health/revisions/compare-revisions.ts';
import { CLUSTER_ID as clusterId, samplePiece } from '../../../support/log/sample-pieces.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

const at = '2026-11-23T15:00:00.000Z';
const VITALS: HostVitals = { access: { endpoint: '' }, hasOffsiteStore: true };

/**
 * A revision, its bounds, or no answer, for h1, h2, … Each member has the name of its host as its
 * ID.
 */
type Answers = readonly (number | readonly [number, number] | undefined)[];

function after(answers: Answers, known: readonly MemberDispute[] = []): MemberDispute[] {
  const revisions = answers.flatMap((each, place) => {
    if (each === undefined) return [];
    const [atLeast, atMost] = typeof each === 'number' ? [each, each] : each;
    return [{ agent: `h${place + 1}`, memberId: `h${place + 1}`, atLeast, atMost }];
  });
  return disputesAfter({ clusterId, index: 30, at, revisions }, known, () => 6).disputes;
}

function openIn(disputes: readonly MemberDispute[]): string[] {
  return disputes
    .filter(({ endedAt }) => endedAt === undefined)
    .map(({ agent, isOutvoted }) => (isOutvoted ? agent : `${agent}?`));
}

test.each<[string, Answers, string[]]>([
  ['equal members', [27, 27, 27], []],
  ['a slow member', [27, 27, [7, 32]], []],
  ['a member that lacks a write', [27, 27, 26], ['h3']],
  ['a member that wrote twice', [28, 27, 27], ['h1']],
  [
    'bounds that exclude each other',
    [
      [25, 27],
      [27, 30],
      [5, 9],
    ],
    ['h3'],
  ],
  ['two members', [27, 7], ['h1?', 'h2?']],
  ['three revisions', [27, 17, 7], ['h1?', 'h2?', 'h3?']],
  ['a third member that fits both', [27, [5, 30], 7], ['h1?', 'h3?']],
  ['two of five', [27, 27, 27, 7, 7], ['h4', 'h5']],
])('a comparison of %s', (_, answers, named) => {
  expect(openIn(after(answers))).toEqual(named);
});

test.each<[string, Answers, string[]]>([
  ['lasts while the member is silent', [30, 30], ['h3']],
  ['lasts without a second witness, and does not spread', [30, undefined, 10], ['h3']],
  ['lasts while the bounds only overlap', [30, 30, [10, 40]], ['h3']],
  ['ends when the member agrees again', [30, 30, 30], []],
])('a dispute %s', (_, answers, named) => {
  expect(openIn(after(answers, after([27, 27, 7])))).toEqual(named);
});

test('two outvoted members do not confirm each other', () => {
  const answers = [undefined, undefined, undefined, 7, 7];
  expect(openIn(after(answers, after([27, 27, 27, 7, 7])))).toEqual(['h4', 'h5']);
});

test('a third member settles a tie, also for a host that has not heard of it', () => {
  const tie = after([27, undefined, 7]);
  const settled = after([27, 27, 7], tie);
  expect(settled).toMatchObject([{ agent: 'h3', isOutvoted: true }]);
  const h1 = { clusterId, memberId: 'h1' };
  expect(disputeOfMember([{ disputes: tie }], h1)).toBeDefined();
  expect(disputesOf([{ disputes: tie }, { disputes: settled }])).toEqual(settled);
});

test.each([
  [['h1', 'h2', 'h3'], ['h3']],
  [['h1', 'h2', 'new'], []],
  [['h3'], []],
])('among the members %j, the disputes are %j', (memberIds, named) => {
  expect(openIn(disputesAmong(after([27, 27, 7]), { clusterId, memberIds }, at))).toEqual(named);
});

test('an old member is not compared with a cluster that wiped hosts have founded', () => {
  const member = (revision: number, origin?: string) => ({
    memberId: '',
    atLeast: revision,
    atMost: revision,
    origin,
  });
  expect(areComparable(member(900, 'a'), member(3, 'b'))).toBe(false);
  expect(areComparable(member(3, 'b'), member(900))).toBe(false);
  expect(areComparable(member(900, 'a'), member(880))).toBe(true);
});

test('the snapshots of a member are disputed from its last agreement to its repair', () => {
  const hosts = [{}, { disputes: after([30, 30, 30], after([27, 27, 7])) }];
  const isDisputed = (changes: Parameters<typeof sampleManifest>[0]): boolean =>
    disputeOfSnapshot(
      hosts,
      sampleManifest({ clusterId, memberId: 'h3', consistentIndex: 7, ...changes }),
    ) !== undefined;
  expect(isDisputed({})).toBe(true);
  expect(isDisputed({ consistentIndex: 6 })).toBe(false);
  expect(isDisputed({ takenAt: '2026-11-23T15:00:01.000Z' })).toBe(false);
  expect(isDisputed({ memberId: 'h1' })).toBe(false);
  expect(isDisputed({ clusterId: 'restored' })).toBe(false);
});

test('a replay gets the entries that the agent of a disputed member stored, without its revisions', async () => {
  const [own, other] = [samplePiece(1, 12), samplePiece(1, 9)];
  const ofHost = { ...other, source: { ...other.source, name: 'h2' } };
  const marked = markDisputed([own, ofHost], after([7, 27, 27]), ['h1', 'h2', 'h3']);
  expect(marked.map(({ revisionAtMost }) => revisionAtMost)).toEqual([9, 27]);

  const range = { afterIndex: 0, lastIndex: 12 };
  const runs = await collect(readChain(marked.slice(1), range, new AbortController().signal));
  expect(runs.map(({ revisionAtMost }) => revisionAtMost)).toEqual([3, 6, undefined, undefined]);
});

test('with two members, the problem names both', () => {
  const hosts = [{ ...VITALS, agent: 'h1', disputes: after([27, 7]) }];
  const [problem] = findProblems({ hosts, isComplete: true });
  expect(problem).toMatchObject({ id: 'members-disagree', hosts: ['h1', 'h2'] });
  expect(problem?.found).toContain('The revision after entry 30 is 27 on h1, and 7 on h2');
});

test.each([
  [undefined, 'skipped'],
  [['h3'], 'skipped'],
  [[], 'ok'],
])('with %j not compared, the check of doctor is %s', (uncompared, status) => {
  const checks = checkProblems([], { ...VITALS, uncompared }, { path: 'audit' });
  expect(checks.find(({ id }) => id === 'etcd.agreement')?.status).toBe(status);
});
