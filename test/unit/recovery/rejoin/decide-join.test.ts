import { expect, test } from 'vitest';
import type { MemberFacts } from '../../../../src/formats/recovery/membership.ts';
import {
  decideJoin,
  type JoinCircumstances,
  type JoinInput,
} from '../../../../src/recovery/rejoin/decide-join.ts';
import { initialClusterOf, joinLaunch } from '../../../../src/recovery/rejoin/join-launch.ts';
import { requireAddingMember } from '../../../../src/recovery/rejoin/may-add-member.ts';

const CLUSTER = 'c'.repeat(16);
const OLD = 'a'.repeat(16);
type Members = NonNullable<MemberFacts['etcd']>['members'];

const id = (number: number): string => String(number).repeat(16);
const member = (number: number, more: Partial<Members[number]> = {}): Members[number] => ({
  id: id(number),
  name: `m${number}`,
  peerUrls: [`http://h${number}:2380`],
  clientUrls: [],
  ...more,
});

function peer(number: number, members: Members, hasQuorum = true): MemberFacts {
  const etcd = {
    clusterId: CLUSTER,
    memberId: id(number),
    version: '3.6.1',
    isLearner: false,
    hasQuorum,
    members,
  };
  return { agent: `h${number}`, etcd };
}

function seen(members: Members, more: Partial<JoinCircumstances> = {}): JoinCircumstances {
  const peers = [1, 2].map((number) => peer(number, members));
  const localEtcd = { runs: 'no', cause: 'failed', evidence: 'etcd has failed' } as const;
  const local = { identity: undefined, status: undefined, hasData: false, localEtcd };
  return { memberName: 'm3', peerUrls: ['http://h3:2380'], ...local, peers, ...more };
}

const generation = {
  operation: '20261124T000000Z-aaaaaa',
  clusterId: CLUSTER,
  parentClusterId: OLD,
  restoredRevision: 1,
  snapshotId: 's',
  finishedAt: '2026-11-24T00:00:00.000Z',
};
const fenced: Partial<JoinCircumstances> = {
  identity: { clusterId: OLD, memberId: id(3) },
  status: { kind: 'superseded', by: generation, newest: generation },
};
const two = [member(1), member(2)];
const running = { runs: 'yes', evidence: 'etcd serves' } as const;
/** The data on this host belongs to the third member. */
const current: Partial<JoinCircumstances> = {
  identity: { clusterId: CLUSTER, memberId: id(3) },
  status: { kind: 'current' },
  hasData: true,
};

test('a fenced host is added as a learner to the cluster that took the place of its own', () => {
  expect(decideJoin({ kind: 'rejoin' }, seen(two, fenced))).toMatchObject({
    clusterId: CLUSTER,
    remove: [],
    asLearner: true,
    voters: 3,
    through: ['h1', 'h2'],
    replaces: { clusterId: OLD },
  });
});

test('an entry that has the peer URL of this host and never started is taken, one that has a name is removed', () => {
  const waiting = member(4, { name: '', peerUrls: ['http://h3:2380'], isLearner: true });
  const taken = decideJoin({ kind: 'rejoin' }, seen([...two, waiting], fenced));
  expect(taken).toMatchObject({ reuse: id(4), remove: [], asLearner: true, voters: 3 });
  expect(decideJoin({ kind: 'rejoin' }, seen([...two, member(3)]))).toMatchObject({
    remove: [{ id: id(3) }],
    voters: 3,
  });
});

test('beside another learner a voting member is added only where the cluster can bear it', () => {
  const learner = member(5, { isLearner: true });
  expect(decideJoin({ kind: 'rejoin' }, seen([...two, learner], fenced)).asLearner).toBe(false);
  const oneHealthy = { ...fenced, peers: [peer(1, [...two, learner])] };
  expect(() => decideJoin({ kind: 'rejoin' }, seen([...two, learner], oneHealthy))).toThrow(
    expect.objectContaining({ code: 'MEMBER_NO_ROOM' }),
  );
});

test('an etcd that does not respond is stopped only if the operator allows it', () => {
  const silent = { runs: 'unknown', evidence: 'etcd is running, but does not respond' } as const;
  const circumstances = seen([...two, member(3)], { ...current, localEtcd: silent });
  expect(() => decideJoin({ kind: 'rejoin' }, circumstances)).toThrow(
    'etcd is running, but does not respond. If etcd hangs, add `--stop-etcd` to this command',
  );
  const allowed = { kind: 'rejoin', stopEtcd: true } as const;
  expect(decideJoin(allowed, circumstances)).toMatchObject({
    etcdIs: 'failed',
    stopsEtcd: true,
    remove: [{ id: id(3) }],
  });
  expect(() => decideJoin(allowed, { ...circumstances, localEtcd: running })).toThrow('etcd serves');
  const stopped = { ...circumstances, localEtcd: { runs: 'no', cause: 'stopped', evidence: '' } } as const;
  expect(decideJoin(allowed, stopped)).not.toHaveProperty('stopsEtcd');
});

test.each<[string, string, JoinInput, JoinCircumstances]>([
  ['MEMBER_NO_QUORUM', 'no peer serves', { kind: 'rejoin' }, seen(two, { ...fenced, peers: [] })],
  ['MEMBER_NO_QUORUM', 'no peer has quorum', { kind: 'rejoin' }, seen(two, { peers: [peer(1, two, false)] })],
  [
    'MEMBER_CURRENT',
    'its own member is listed and runs',
    { kind: 'rejoin' },
    seen([...two, member(3)], { ...current, localEtcd: running }),
  ],
  [
    'MEMBER_CURRENT',
    'its data is of an unrelated cluster',
    { kind: 'rejoin' },
    seen(two, { identity: { clusterId: OLD, memberId: id(3) } }),
  ],
  [
    'MEMBER_ALIVE',
    'etcd serves here',
    { kind: 'replace', name: 'm3' },
    seen([...two, member(3)], { localEtcd: running }),
  ],
  [
    'MEMBER_ALIVE',
    'its own member may run',
    { kind: 'rejoin' },
    seen([...two, member(3)], { ...current, localEtcd: { runs: 'unknown', evidence: '' } }),
  ],
  [
    'MEMBER_ALIVE',
    'the member with its peer URL is on another host',
    { kind: 'rejoin' },
    seen(two, { peerUrls: ['http://h2:2380'] }),
  ],
  [
    'MEMBER_CURRENT',
    'it has the data of a listed member and is to replace another one',
    { kind: 'replace', name: 'm4' },
    seen([...two, member(3), member(4)], current),
  ],
  ['MEMBER_ALIVE', 'who is to be replaced answers', { kind: 'replace', name: 'm2' }, seen(two)],
  ['MEMBER_UNKNOWN', 'nobody has that name', { kind: 'replace', name: 'm9' }, seen(two)],
  [
    'MEMBER_FORK',
    'there is a fork',
    { kind: 'rejoin' },
    seen(two, { status: { kind: 'fork', generations: [generation] } }),
  ],
])('%s refuses where %s', (code, _why, input, circumstances) => {
  expect(() => decideJoin(input, circumstances)).toThrow(expect.objectContaining({ code }));
});

test.each(['stopped', 'failed'] as const)(
  'a listed member whose etcd has %s is removed and added again, also under a new peer URL',
  (cause) => {
    const localEtcd = { runs: 'no', cause, evidence: '' } as const;
    const moved = member(3, { peerUrls: ['http://old:2380'] });
    for (const listed of [member(3), moved, member(3, { name: '' })]) {
      expect(decideJoin({ kind: 'rejoin' }, seen([...two, listed], { ...current, localEtcd }))).toMatchObject(
        {
          remove: [{ id: id(3) }],
          asLearner: true,
          voters: 3,
          etcdIs: cause,
        },
      );
    }
  },
);

test('data that cannot be read may be good: the plan says so', () => {
  const decided = decideJoin({ kind: 'rejoin' }, seen([...two, member(3)], { hasData: true }));
  expect(decided).toMatchObject({ etcdIs: 'failed', remove: [{ id: id(3) }] });
  expect(decided.remove[0]?.why).toContain('the data on this host cannot be read');
});

test('a copy of the data of a running member removes the entry of this host, not that member', () => {
  const copied = { ...current, identity: { clusterId: CLUSTER, memberId: id(2) } };
  expect(decideJoin({ kind: 'rejoin' }, seen([...two, member(3)], copied)).remove).toMatchObject([
    { id: id(3) },
  ]);
});

test('a member is not removed if the others are no majority', () => {
  const members = [...two, member(3)];
  const stopped = { agent: 'h2', identity: { clusterId: CLUSTER, memberId: id(2) } };
  const decide = (peers: MemberFacts[]) =>
    decideJoin({ kind: 'rejoin' }, seen(members, { ...current, peers }));
  expect(() => decide([peer(1, members), stopped])).toThrow(
    expect.objectContaining({
      code: 'MEMBER_NO_QUORUM',
      message: expect.stringContaining('m2 on h2') as string,
    }),
  );
  // The member without a reachable agent can be healthy. The cluster has quorum, so it is.
  expect(decide([peer(1, members)]).remove).toHaveLength(1);
  const five = [...members, member(4), member(5)];
  const three = [1, 2, 4].map((number) => peer(number, five));
  const fifth = { agent: 'h5', identity: { clusterId: CLUSTER, memberId: id(5) } };
  const decided = decideJoin({ kind: 'rejoin' }, seen(five, { ...current, peers: [...three, fifth] }));
  expect(decided).toMatchObject({ remove: [{ id: id(3) }], voters: 5 });
});

test('a lost member is replaced by a host of other URLs: its entry goes, the host is added', () => {
  const decided = decideJoin({ kind: 'replace', name: 'm4' }, seen([...two, member(4)]));
  expect(decided).toMatchObject({ remove: [{ id: id(4), name: 'm4' }], voters: 3, asLearner: true });
});

const SETTINGS = { 'initial-cluster': 'm1=u1,m3=u3', 'initial-cluster-state': 'existing' };

test('etcd is started to join as it is always started, but for how it finds its cluster', () => {
  const argv = [
    '/usr/bin/etcd',
    '--name',
    'm3',
    '--initial-cluster',
    'old',
    '-initial-cluster-state=new',
    '--force-new-cluster',
  ];
  const environment = { ETCD_DATA_DIR: '/data', ETCD_INITIAL_CLUSTER: 'old', ETCD_DISCOVERY: 'x' };
  const launch = joinLaunch({ argv, environment, workingDirectory: '/' }, SETTINGS, '/state/join.json');
  expect(launch.argv).toEqual([
    '/usr/bin/etcd',
    '--name=m3',
    '--initial-cluster=m1=u1,m3=u3',
    '--initial-cluster-state=existing',
  ]);
  expect(launch.environment).toMatchObject({
    ETCD_DATA_DIR: '/data',
    ETCD_INITIAL_CLUSTER: undefined,
    ETCD_DISCOVERY: undefined,
  });
});

test('of a configuration file everything is kept that does not tell how the cluster begins', () => {
  const configFile = {
    name: 'm3',
    'initial-cluster': 'old',
    'initial-cluster-state': 'new',
    'peer-transport-security': { 'cert-file': 'c' },
  };
  const argv = ['etcd', '--config-file', '/etc/etcd.yaml'];
  const launch = joinLaunch(
    { argv, environment: {}, workingDirectory: '/', configFile },
    SETTINGS,
    '/state/join.json',
  );
  expect(launch.argv).toEqual(['etcd', '--config-file=/state/join.json']);
  expect(JSON.parse(launch.configFile ?? '')).toEqual({
    name: 'm3',
    'peer-transport-security': { 'cert-file': 'c' },
    'initial-cluster': 'm1=u1,m3=u3',
    'initial-cluster-state': 'existing',
  });
});

test('members without a name, or with that of this host, go by their ID', () => {
  const members = [member(1, { name: '' }), member(2, { name: 'm3' }), member(3, { name: '' })];
  expect(initialClusterOf(members, { memberId: id(3), name: 'm3' })).toBe(
    `${id(1)}=http://h1:2380,${id(2)}=http://h2:2380,m3=http://h3:2380`,
  );
});

test('data that the running members have lost is not set aside', () => {
  const at = (revision: number): MemberFacts[] =>
    [1, 2].map((number) => {
      const { etcd, ...facts } = peer(number, [...two, member(3)]);
      return etcd === undefined ? facts : { ...facts, etcd: { ...etcd, revision } };
    });
  const ahead = { ...current, committedRevision: 900 };

  expect(() => decideJoin({ kind: 'rejoin' }, seen([], { ...ahead, peers: at(12) }))).toThrow(
    expect.objectContaining({ code: 'MEMBER_AHEAD' }),
  );
  expect(decideJoin({ kind: 'rejoin' }, seen([], { ...ahead, peers: at(900) }))).toMatchObject({ voters: 3 });
});

test('the old entry is found by its ID, then by its name, whatever its URL', () => {
  const removed = (entry: Partial<Members[number]>, more: Partial<JoinCircumstances> = {}): string[] => {
    const members = [...two, member(3, { peerUrls: ['http://10.0.0.3:2380'], ...entry })];
    return decideJoin({ kind: 'rejoin' }, seen(members, more)).remove.map((one) => one.id);
  };
  const former = (clusterId: string, number: number) => ({
    formerMembers: [{ clusterId, memberId: id(number) }],
  });
  expect(removed({})).toEqual([id(3)]);
  expect(removed({ name: 'renamed' }, former(CLUSTER, 3))).toEqual([id(3)]);
  expect(removed({ name: 'renamed' }, former(OLD, 3))).toEqual([]);
  // This host once had a copy of the data of h1, or has its name.
  expect(removed({}, former(CLUSTER, 1))).toEqual([id(3)]);
  expect(removed({}, { memberName: 'm1' })).toEqual([]);
});

test('a member is replaced by its ID as etcdctl prints it', () => {
  const lost = member(4, { id: '0abcdef012345678' });
  const decided = decideJoin({ kind: 'replace', name: 'abcdef012345678' }, seen([...two, lost]));
  expect(decided.remove).toMatchObject([{ id: lost.id }]);
});

test.each([
  ['3.4.45', 4, 3, false],
  ['3.4.45', 4, 4, true],
  ['3.5.29', 4, 3, false],
  ['3.5.30', 4, 3, true],
  ['3.6.10', 4, 3, false],
  ['3.6.11', 4, 3, true],
  ['3.7.0', 4, 3, true],
  ['3.7.0', 3, 2, false],
  ['3.7.0', 1, 1, true],
])('etcd %s with %i voters, of which %i run, adds a member: %s', (version, count, up, isAdded) => {
  const voters = Array.from({ length: count }, (_, index) => member(index + 1));
  let refusal = '';
  try {
    requireAddingMember(voters, [{ version, connectedIds: voters.slice(0, up).map((one) => one.id) }]);
  } catch (error) {
    refusal = String(error);
  }
  expect(refusal.split('Down: ').at(-1)).toBe(
    isAdded ? '' : `m${count} (\`etcdctl member remove ${id(count)}\`)`,
  );
});

/** The peers report that member 4 ran on the host of the agent `old`. */
function besideDead(more: readonly MemberFacts[] = []): JoinCircumstances {
  const found = seen([...two, member(4)]);
  const peerMembers = [{ agent: 'old', clusterId: CLUSTER, memberId: id(4) }];
  return { ...found, peers: [...found.peers.map((one) => ({ ...one, peerMembers })), ...more] };
}

test.each(['m4', 'old', id(4)])('a member is replaced by the name %s, and its agent is forgotten', (name) => {
  expect(decideJoin({ kind: 'replace', name }, besideDead())).toMatchObject({
    remove: [{ id: id(4) }],
    forget: ['old'],
  });
});

test('a new host with the agent name of the replaced one stays a peer', () => {
  expect(decideJoin({ kind: 'replace', name: 'm4' }, besideDead([{ agent: 'old' }])).forget).toBeUndefined();
});

test('beside agents of an earlier release, the agent with the name of the member is forgotten', () => {
  const found = seen([...two, member(4)], { peerNames: ['h1', 'h2', 'm4'] });
  expect(decideJoin({ kind: 'replace', name: 'm4' }, found).forget).toEqual(['m4']);
});

test('the data of an unrelated cluster is set aside only if it has no writes', () => {
  const unrelated = { identity: { clusterId: OLD, memberId: id(3) }, hasData: true };
  expect(() => decideJoin({ kind: 'rejoin', stopEtcd: true }, seen(two, unrelated))).toThrow(
    `belongs to cluster ${OLD}`,
  );
  expect(decideJoin({ kind: 'rejoin' }, seen(two, { ...unrelated, unused: 'empty' })).voters).toBe(3);
});

test.each([CLUSTER, OLD])('a stray rejoins while its etcd serves cluster %s and is ahead', (clusterId) => {
  const identity = { clusterId, memberId: id(3) };
  const stray = { identity, hasData: true, localEtcd: running, committedRevision: 900, isFoundedAlone: true };
  const three = [...two, member(3)];
  const decided = decideJoin({ kind: 'rejoin' }, seen(three, stray));
  expect(decided).toEqual(decideJoin({ kind: 'rejoin' }, seen(three)));
  expect(decided.remove).toMatchObject([{ id: id(3) }]);
  // The cluster never had this host, so its own cluster can be in use.
  expect(() => decideJoin({ kind: 'rejoin' }, seen(two, stray))).toThrow('etcd serves');
});
