import { expect, test } from 'vitest';
import type { HostFacts } from '../../../../../src/formats/recovery/host-facts.ts';
import { recommendActions } from '../../../../../src/health/advice/actions/recommend-actions.ts';
import { assessCluster } from '../../../../../src/health/assessment/assess-cluster.ts';
import { collectFacts } from '../../../../../src/health/survey/collect-facts.ts';
import type { CallAgent } from '../../../../../src/mesh/call-agent.ts';
import { decidePlan } from '../../../../../src/recovery/restore/plan/plan-restore.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';

const CLUSTER = '00000000000000aa';
const GIB = 2 ** 30;

const members = [1, 2, 3].map((number) => ({
  id: `000000000000000${number}`,
  name: `m${number}`,
  peerUrls: [`http://10.0.0.${number}:2380`],
  clientUrls: [`http://10.0.0.${number}:2379`],
}));

function host(number: number, changes: Partial<HostFacts> = {}): HostFacts {
  return {
    agent: `h${number}`,
    journalId: `00000000-0000-4000-8000-00000000000${number}`,
    release: '0.1.0',
    memberName: `m${number}`,
    peerUrls: [`http://10.0.0.${number}:2380`],
    dataDir: '/var/lib/etcd',
    found: 'stopped',
    dataFreeBytes: 10 * GIB,
    snapshotFreeBytes: 10 * GIB,
    sharedFileSystem: true,
    problems: [],
    clusterId: CLUSTER,
    knownMembers: members,
    generations: [],
    snapshots: number === 1 ? [sampleManifest()] : [],
    ...changes,
  };
}

function serving(number: number, hasQuorum: boolean, revision = 9000): HostFacts {
  const memberId = `000000000000000${number}`;
  const etcd = { clusterId: CLUSTER, memberId, revision, version: '3.4.23', members, hasQuorum };
  return host(number, { found: 'running', etcd });
}

function lost(number: number): HostFacts {
  const { clusterId: _, ...rest } = host(number, { found: 'absent' });
  return rest;
}

/** @param options.isPlanned - Whether a restore can be run now. */
function recommend(facts: HostFacts[], { silent = [] as string[], isPlanned = true } = {}) {
  const unreachable = silent.map((agent) => ({ agent, message: 'no route' }));
  const evidence = { hosts: facts, silent: unreachable, openUrls: [], declaredDead: [] };
  return recommendActions(evidence, assessCluster(evidence), isPlanned ? planOf(facts) : undefined);
}

/** Action and hosts of each recommendation, in order. Includes the restore that could be run, if any. */
function proposed(facts: HostFacts[], silent: string[] = []): string[] {
  return recommend(facts, { silent }).map(({ action, hosts }) => `${action} ${hosts.join(' ')}`.trim());
}

function planOf(facts: HostFacts[]) {
  if (facts.some(({ etcd }) => etcd?.hasQuorum === true)) return undefined;
  const input = {
    snapshot: 'latest' as const,
    skipHashCheck: false,
    discardCurrent: false,
    allowForeign: false,
    disarmAlarms: false,
    without: [],
  };
  return decidePlan(input, {
    coordinator: 'h1',
    operation: '20261123T150000Z-a1b2c3',
    clusterToken: 'lifeboat-5d41402abc4b2a76',
    nowMs: 0,
    agents: facts.map(({ agent }) => agent),
    facts,
    silent: [],
    openUrls: [],
  });
}

test('members that answered before another host had newer data are asked again', async () => {
  const revisions = { h1: [9000, 9006], h2: [9000, 9006] };
  const snapshots = [sampleManifest({ clusterId: CLUSTER, revision: 9005 })];
  const call = (agent: string) =>
    Promise.resolve(
      agent === 'h1' || agent === 'h2'
        ? serving(Number(agent[1]), true, revisions[agent].shift())
        : { ...serving(3, true, 9005), snapshots },
    );
  const { signal } = new AbortController();
  const { facts } = await collectFacts({ call: call as CallAgent, rejected: [] }, ['h1', 'h2', 'h3'], signal);
  expect(facts.map(({ etcd }) => etcd?.revision)).toEqual([9006, 9006, 9005]);
});

test('a snapshot comes first if the quorum rests on a member whose files are gone', () => {
  const hosts = [lost(1), { ...serving(2, true), isWiped: true }, serving(3, true)];
  expect(recommend(hosts)).toMatchObject([
    { hosts: ['h3'], command: 'lifeboat snapshot save' },
    { hosts: ['h1'], action: 'rejoin' },
  ]);
});

test('a running cluster that lacks the data of a stopped member needs a restore from it', () => {
  const memberId = '0000000000000003';
  const data = {
    clusterId: CLUSTER,
    memberId,
    revision: 9010,
    revisionAtMost: 9010,
    lastTerm: 2,
    lastIndex: 5,
  };
  const stopped = (committedRevision: number): HostFacts =>
    host(3, { data: { ...data, committedRevision, members: [] } });
  const working = [serving(1, true), serving(2, true)];
  expect(proposed([...working, stopped(9000)])).toEqual(['start h3']);
  expect(recommend([...working, stopped(9001)])).toMatchObject([
    { action: 'restore', command: expect.stringContaining('--from-member h3') as string },
  ]);
});

test('a cluster that works needs nothing', () => {
  expect(proposed([serving(1, true), serving(2, true), serving(3, true)])).toEqual(['nothing']);
});

test('a cluster with quorum is not restored: a stopped member is started, and a member without data is replaced', () => {
  expect(proposed([serving(1, true), serving(2, true), host(3)])).toEqual(['start h3']);
  expect(proposed([serving(1, true), serving(2, true), lost(3)])).toEqual(['rejoin h3']);
  const [replace] = recommend([serving(1, true), serving(2, true), lost(3)], { isPlanned: false });
  expect(replace?.command).toBe('lifeboat member rejoin');
  expect(proposed([serving(1, true), serving(2, true)], ['h3'])).toEqual(['start h3']);
});

test('a majority that still has its data is started before anything is restored', () => {
  expect(proposed([host(1), host(2), lost(3)])).toEqual(['start h1 h2', 'restore h1 h2 h3']);
});

test('if running members cannot form a quorum, the connections between them are checked first', () => {
  const [first] = recommend([serving(1, false), serving(2, false), lost(3)], { isPlanned: false });
  expect(first).toMatchObject({ action: 'start', hosts: ['h1', 'h2'], command: 'lifeboat doctor --all' });
});

test('a running member that is newer than the snapshot is saved before the restore', () => {
  const facts = [serving(1, false, 9000), lost(2), lost(3)];
  expect(proposed(facts)).toEqual(['restore h1', 'restore h1 h2 h3']);
  const [save, restore] = recommend(facts);
  expect(save).toMatchObject({
    what: expect.stringContaining('save a snapshot of h1 first') as string,
    loss: 'the writes that h1 lacks, if any (no data of a member could be read)',
  });
  expect(restore?.lostRevisions).toBeGreaterThan(0);
});

test('an unreachable host is repaired first if its data would complete the quorum', () => {
  expect(recommend([host(1), lost(2)], { silent: ['h3'], isPlanned: false })[0]).toMatchObject({
    action: 'start',
    hosts: ['h3'],
  });
});

test('if only the snapshot is left, the restore is proposed, and its loss is unknown', () => {
  const facts = [lost(1), lost(2), lost(3)].map((each) => ({ ...each, knownMembers: [] }));
  const withSnapshot = facts.map((each, index) => ({
    ...each,
    snapshots: index === 0 ? [sampleManifest()] : [],
  }));
  const [only, ...others] = recommend(withSnapshot);
  expect(others).toEqual([]);
  expect(only).toMatchObject({ action: 'restore', command: expect.stringContaining('--confirm') as string });
  expect(only?.lostRevisions).toBeUndefined();
});

test('while the quorum is unknown, running members are checked, and nothing claims that they have no quorum', () => {
  const rejected = [1, 2, 3].map((number) => {
    const { hasQuorum: _, ...etcd } = serving(number, true).etcd ?? fail();
    return host(number, { found: 'running', etcd, etcdProblem: 'authentication failed' });
  });
  const actions = recommend(rejected, { isPlanned: false });
  expect(actions).toMatchObject(
    ['h1', 'h2', 'h3'].map((agent) => ({ hosts: [agent], command: 'lifeboat doctor' })),
  );
});

test('a member without an agent is not reported as running, and is checked if it decides the quorum', () => {
  expect(recommend([serving(1, true), serving(2, true)], { isPlanned: false })).toMatchObject([
    { action: 'start', what: expect.stringContaining('http://10.0.0.3:2380') as string },
  ]);
  expect(recommend([serving(1, false), lost(2)], { isPlanned: false })).toMatchObject([
    { action: 'start', what: expect.stringContaining('m3: no agent answers for it') as string },
  ]);
});

test('a copy of the data of another member does not complete a quorum', () => {
  const copied = [1, 2].map((number) => host(number, { memberId: '0000000000000001' }));
  expect(proposed([...copied, lost(3)])[0]).not.toMatch('start');
});

function fail(): never {
  throw new Error('the sample has no member');
}

test.each([
  { followsLog: true, snapshots: [sampleManifest({ consistentIndex: 50 })], command: 'lifeboat restore run' },
  { followsLog: true, snapshots: [], command: 'lifeboat restore plan' },
  {
    followsLog: false,
    snapshots: [sampleManifest({ consistentIndex: 50 })],
    command: 'lifeboat restore plan',
  },
])(
  'the plain restore is recommended only with the log and a base: %#',
  ({ followsLog, snapshots, command }) => {
    const hosts = [host(1, { snapshots }), lost(2), lost(3)].map((each) => ({ ...each, followsLog }));
    expect(recommend(hosts, { isPlanned: false }).at(-1)?.command).toBe(command);
  },
);
