import { expect, test } from 'vitest';
import type { PieceSummary } from '../../../../../src/formats/log/log-piece.ts';
import type { LogStatus } from '../../../../../src/formats/log/log-status.ts';
import { proofRecord } from '../../../../../src/formats/snapshot/log-proof.ts';
import type { SnapshotManifest } from '../../../../../src/formats/snapshot/snapshot-manifest.ts';
import { logProblems } from '../../../../../src/health/advice/problems/log-problems.ts';
import { coveredText } from '../../../../../src/health/assessment/protection/covered-text.ts';
import { mergeCovered } from '../../../../../src/health/assessment/protection/covered-times.ts';
import { describeLog, type LogFacts } from '../../../../../src/health/assessment/protection/describe-log.ts';
import { isResuming, storeUpdateOf } from '../../../../../src/health/assessment/protection/store-update.ts';
import { checkProblems } from '../../../../../src/health/doctor/checks/problems.ts';

const ms = (seconds: number): number => Date.parse('2026-12-26T17:00:00Z') + seconds * 1000;
const iso = (seconds: number): string => new Date(ms(seconds)).toISOString();
const chain = { clusterId: 'a' };

function piece(firstIndex: number, from: number, to: number): PieceSummary {
  const times = { firstMs: ms(from), lastMs: ms(to) };
  return { ...chain, ...times, name: `${firstIndex}`, firstIndex, lastIndex: firstIndex + 9, sizeBytes: 100 };
}

function base(consistentIndex: number, at: number, more: Partial<SnapshotManifest> = {}): SnapshotManifest {
  return {
    ...chain,
    grade: 'hashed',
    alarms: [],
    revision: 2,
    verifications: [],
    consistentIndex,
    takenAt: iso(at),
    ...more,
  } as SnapshotManifest;
}

function logAt600(facts: Partial<LogFacts>): LogStatus {
  const stored = { pieces: [piece(1, 0, 600)], manifests: [base(5, 10)] };
  const archive = { chain, lookedAtMs: ms(600) };
  return describeLog({ archive, canFollow: true, startedAtMs: ms(0), stored, ...facts }, ms(600));
}

const host = (agent: string, log: LogStatus, seconds = 5) => ({
  agent,
  log: { ...logAt600({}), ...log },
  atRisk: { what: 'writes', seconds, limitSeconds: 90 } as const,
});
const idsOf = (...hosts: Parameters<typeof logProblems>[0]): string[] =>
  logProblems(hosts).map(({ id }) => id);
const afterGap = (from: number, ...manifests: SnapshotManifest[]): Partial<LogFacts> => ({
  stored: { pieces: [piece(1, 0, 100), piece(21, from, 600)], manifests: [base(5, 10), ...manifests] },
});
const failing = (lookedAt: number): Partial<LogFacts> => ({
  archive: { chain, lookedAtMs: ms(lookedAt), problem: 'the disk is full' },
});
const proof = (outcome: string, at: number): SnapshotManifest =>
  base(5, at, { verifications: [{ ...proofRecord({ outcome, at: iso(at), message: 'm' }), at: iso(at) }] });

test.each<[string, Partial<LogFacts>, string[]]>([
  ['a log with a base has no problem', {}, []],
  ['nor has a member that has just begun to serve', { ...failing(0), blockedAtMs: ms(590) }, []],
  ['unless its log cannot be read then', { ...failing(0), blockedAtMs: ms(580) }, ['log-not-followed']],
  [
    'nor has an agent that has just started',
    { archive: {}, startedAtMs: ms(599), stored: { pieces: [], manifests: [] } },
    [],
  ],
  ['one failed look is no problem', failing(599), []],
  ['looks that keep failing are one', failing(500), ['log-not-followed']],
  ['so is a look that never ends', { archive: { chain, lookedAtMs: ms(500) } }, ['log-not-followed']],
  ['a stopped member is not blamed on the log', { ...failing(500), canFollow: false }, []],
  ['after a gap, the agent has time for a snapshot', afterGap(590), []],
  ['a base before the gap does not count', afterGap(200), ['log-no-base']],
  ['nor does one of another cluster', afterGap(200, base(25, 300, { clusterId: 'b' })), ['log-no-base']],
  ['a new base ends the problem', afterGap(200, base(25, 300)), []],
  ['a failed proof is a problem', afterGap(590, proof('failed', 20)), ['log-proof-failed']],
  ['until one passes', afterGap(590, proof('failed', 20), proof('passed', 30)), []],
])('%s', (_name, facts, ids) => {
  expect(idsOf({ agent: 'h1', log: logAt600(facts) })).toEqual(ids);
});

test('a problem names its cause', () => {
  const found = logProblems([host('h1', logAt600(failing(500))), host('h2', { uploadProblem: 'no route' })]);
  expect(found).toMatchObject([
    { id: 'log-not-followed', hosts: ['h1'], found: expect.stringContaining('the disk is full') as string },
    { id: 'log-not-offsite', hosts: ['h2'], found: expect.stringContaining('no route') as string },
  ]);
});

test('a host that knows less than another one raises no problem', () => {
  const lacking = host('h1', { lacksBase: true, storeLacksBase: true }, 1800);
  expect(idsOf(lacking, host('h2', {}), { agent: 'older' })).toEqual([]);
});

test('a store that is late has one problem, which names the cause if it is known', () => {
  expect(idsOf(host('h1', {}, 91), host('h2', {}, 95))).toEqual(['log-not-offsite']);
  expect(idsOf(host('h1', { staysOnHosts: true }, 91))).toEqual(['log-stays-on-hosts']);
  expect(logProblems([host('h1', { storeLacksBase: true }, 91)])).toMatchObject([
    {
      id: 'log-no-base',
      steps: [{ command: 'lifeboat snapshot save' }, { command: 'lifeboat snapshot push' }],
    },
  ]);
});

test('a store that the agents are updating has no problem until that fails or lasts', () => {
  const updating = (sinceSeconds: number, hasFailed: boolean) => ({
    ...host('h1', { storeLacksBase: true }, 1800),
    storeUpdate: storeUpdateOf({ sinceMs: ms(sinceSeconds), hasFailed, sizeBytes: 2 ** 20 }, ms(600)),
  });
  expect(idsOf(updating(510, false))).toEqual([]);
  expect(idsOf(updating(510, false), updating(510, true))).toEqual(['log-no-base']);
  expect(idsOf(updating(200, false))).toEqual(['log-no-base']);
});

test('without quorum, the time since the last upload is no problem', () => {
  const member = { memberId: '1', revision: 2, sizeBytes: 1, alarms: [], hasQuorum: false };
  expect(idsOf({ ...host('h1', {}, 165), member })).toEqual([]);
});

test('the covered times begin at a base, and another host can fill a gap', () => {
  const { covered = [] } = logAt600(afterGap(200, base(25, 300)));
  const whole = 'from 2026-12-26T17:00:10Z to 2026-12-26T17:10:00Z';
  expect(coveredText(covered)).toBe(`${whole}, with 1 gap`);
  expect(coveredText(mergeCovered([covered, undefined, [{ from: iso(50), to: iso(400) }]]) ?? [])).toBe(
    whole,
  );
});

test('the covered times include those of the cluster before a restore', () => {
  const earlier = { clusterId: 'b' };
  const pieces = [{ ...piece(1, 0, 100), ...earlier }, piece(1, 200, 600)];
  const { covered = [] } = logAt600({ stored: { pieces, manifests: [base(5, 10, earlier), base(5, 210)] } });
  expect(coveredText(covered)).toBe('from 2026-12-26T17:00:10Z to 2026-12-26T17:10:00Z, with 1 gap');
});

test('without the log, the doctor suggests it, and does not warn', () => {
  const checks = checkProblems([], { access: { endpoint: '' }, hasOffsiteStore: false }, undefined);
  expect(checks.filter(({ id }) => id === 'snapshots.log')).toMatchObject([
    { status: 'skipped', hint: expect.stringContaining('`log: {}`') as string },
  ]);
});

test.each([
  ['not enough space in /snapshots on h1', []],
  ['cannot read the log', ['lifeboat snapshot save']],
])('a snapshot is advised only if it can work: %s', (notFollowed, commands) => {
  const [problem] = logProblems([{ agent: 'h1', log: { notFollowed } }]);
  expect(problem?.steps.flatMap(({ command }) => command ?? [])).toEqual(commands);
});

test.each([
  ['an idle time before a restart or a restore is no loss', 590, 0, true],
  ['unless the store gets nothing for a minute afterwards', 530, 0, false],
  ['a recent time is a fair bound', 590, 570, false],
])('%s', (_, resumedAt, completeAt, expected) => {
  expect(isResuming({ resumedAtMs: ms(resumedAt), completeAtMs: ms(completeAt) }, ms(600))).toBe(expected);
});
