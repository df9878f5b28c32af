import { expect, test } from 'vitest';
import type { MemberVitals } from '../../../../../src/formats/status/host-vitals.ts';
import { findClusterProblems } from '../../../../../src/health/advice/problems/cluster-problems.ts';
import { findProblems } from '../../../../../src/health/advice/problems/find-problems.ts';
import type { ReportingHost } from '../../../../../src/health/advice/problems/problem-facts.ts';
import type { HostEvidence } from '../../../../../src/health/assessment/members/evidence.ts';

const idOf = (number: number): string => String(number).padStart(16, '0');
const MEMBERS = [1, 2, 3].map((number) => ({ id: idOf(number), name: `m${number}` }));
const NOSPACE = { memberId: idOf(1), alarm: 'NOSPACE' };
const corrupt = (number: number) => ({ memberId: idOf(number), alarm: 'CORRUPT' });

function host(number: number, member: Partial<MemberVitals> = {}): ReportingHost {
  return {
    agent: `h${number}`,
    access: { endpoint: `h${number}:2379` },
    hasOffsiteStore: false,
    member: {
      memberId: idOf(number),
      revision: 7,
      hasQuorum: true,
      members: MEMBERS,
      alarms: [],
      sizeBytes: 1000,
      quotaBytes: 1_000_000,
      ...member,
    },
  };
}

function commandsFor(hosts: readonly ReportingHost[]): string[] {
  const [problem] = findProblems({ hosts, isComplete: true });
  return (problem?.steps ?? []).flatMap(({ command }) =>
    command === undefined ? [] : command.replace('etcdctl --endpoints ', '').replace(/ --command-\S+/, ''),
  );
}

test.each([
  ['has room', { sizeBytes: 799_999 }, []],
  ['has no quota', { sizeBytes: 2 ** 40, quotaBytes: undefined }, []],
  ['has 80 % of its quota', { sizeBytes: 800_000 }, ['quota-nearly-full warning']],
  ['has no room for a write', { sizeBytes: 999_800 }, ['quota-full critical']],
  ['is above its quota', { sizeBytes: 2_000_000 }, ['quota-full critical']],
  ['has an unknown quota', { quotaBytes: undefined, quotaProblem: 'timeout' }, ['quota-unknown warning']],
  [
    'has both alarms',
    { alarms: [NOSPACE, corrupt(1)] },
    ['alarm-corrupt critical', 'alarm-nospace critical'],
  ],
  ['has an alarm of a later etcd', { alarms: [{ ...NOSPACE, alarm: '3' }] }, ['alarm-corrupt critical']],
])('one of two databases %s', (_, member, expected) => {
  const problems = findProblems({ hosts: [host(1), host(2, member)], isComplete: true });
  expect(problems.map(({ id, severity }) => `${id} ${severity}`)).toEqual(expected);
});

test.each([
  ['NOSPACE after the quota was raised', { alarms: [NOSPACE] }, ['h1:2379 alarm disarm']],
  ['a nearly full database', { sizeBytes: 900_000 }, ['h1:2379 compact --physical 7', 'h1:2379 defrag']],
  ['NOSPACE without quorum', { alarms: [NOSPACE], hasQuorum: false }, []],
  [
    'CORRUPT for a member that was removed',
    { alarms: [corrupt(9)] },
    ['h1:2379 endpoint hashkv --cluster', 'h1:2379 alarm disarm'],
  ],
])('the repair of %s has only the commands that help', (_, member, expected) => {
  expect(commandsFor([host(1, member)])).toEqual(expected);
});

test.each([
  ['in a cluster of two', { alarms: [corrupt(1)], members: MEMBERS.slice(0, 2) }],
  ['for two members', { alarms: [corrupt(1), corrupt(2)] }],
  ['for the whole cluster', { alarms: [corrupt(0)] }],
  ['without a member list', { alarms: [corrupt(1)], members: undefined }],
])('no member is removed after the alarm CORRUPT %s', (_, member) => {
  expect(commandsFor([host(1, member)])).toEqual(['lifeboat restore plan --discard-current --disarm-alarms']);
});

test('the member that the others outvote is replaced, also if etcd names another one', () => {
  const hashes = [1, 2, 3].map((n) => ({ agent: `h${n}`, memberId: idOf(n), hash: n === 1 ? 5 : 6 }));
  const disagreement = {
    clusterId: idOf(9),
    revision: 7,
    compactRevision: -1,
    at: '2026-12-23T03:00:00Z',
    hashes,
    minority: ['h1'],
  };
  const hosts = [1, 2, 3].map((n) => ({ ...host(n, { alarms: [corrupt(2)] }), disagreement }));
  expect(commandsFor(hosts)).toContain(`h2:2379 member remove ${idOf(1)}`);
});

test('a serving member whose agent reports no quota is unknown, and so not green', () => {
  const etcd = { clusterId: idOf(9), memberId: idOf(1), revision: 7, hasQuorum: true, members: [] };
  const hosts = [{ agent: 'h1', etcd } as unknown as HostEvidence];
  const summary = { agent: 'h1', member: 'leader', offsiteDataAt: '2026-12-23T03:00:00Z' } as const;
  expect(findClusterProblems({ hosts, silent: [] }, [summary])).toMatchObject([{ id: 'quota-unknown' }]);
  expect(findClusterProblems({ hosts, silent: [] }, [{ ...summary, vitals: host(1) }])).toEqual([]);
});

test('the leader is defragmented last, with the etcdctl that its agent keeps', () => {
  const members = MEMBERS.map((one) => ({ ...one, clientUrls: [one.name] }));
  const full = { sizeBytes: 900_000, leaderId: idOf(1), members };
  expect(commandsFor([host(1, full), host(2, full)]).slice(1)).toEqual(['h2:2379 defrag', 'h1:2379 defrag']);
  const alone = { ...host(1, full), access: { endpoint: 'h1', etcdctl: '/kept/etcdctl' } };
  expect(findProblems({ hosts: [alone], isComplete: false })[0]?.steps[1]?.command).toMatch(
    /^\/kept\/etcdctl --endpoints m2,m3,m1 .*defrag$/,
  );
});
