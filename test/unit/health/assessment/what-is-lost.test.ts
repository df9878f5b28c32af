import { expect, test } from 'vitest';
import { describeLoss } from '../../../../src/cli/restore/plan-loss.ts';
import type { HostFacts } from '../../../../src/formats/recovery/host-facts.ts';
import { MADE_FOR_POINT } from '../../../../src/formats/snapshot/point-snapshot.ts';
import { recommendActions } from '../../../../src/health/advice/actions/recommend-actions.ts';
import { assessCluster } from '../../../../src/health/assessment/assess-cluster.ts';
import { lossOfStoppedCluster } from '../../../../src/health/assessment/loss/loss-of-stopped-cluster.ts';
import { mayFenceStray, witnessesAgainst } from '../../../../src/health/assessment/members/find-strays.ts';
import { mayFenceRefilled } from '../../../../src/health/assessment/members/member-logs.ts';
import {
  AUTH,
  CLUSTER,
  members,
  planOf,
  SNAPSHOT,
  stopped,
  wiped,
  type Data,
} from '../../../support/etcd/three-hosts.ts';

function lossOf(facts: HostFacts[], without: string[] = []): string {
  return describeLoss(planOf(facts, without)).join(' ');
}

function actionsOf(hosts: HostFacts[]): string[] {
  const evidence = { hosts, silent: [], openUrls: [], declaredDead: [] };
  return recommendActions(evidence, assessCluster(evidence), undefined).map(({ action }) => action);
}

test('the logs of a majority show that nothing is lost', () => {
  expect(lossOf([stopped(1, 100), stopped(2, 100), wiped(3)])).toMatch(/^nothing:/);
});

test.each<[string, number, Partial<Data>]>([
  ['it never had a leader', 1, { lastTerm: 1, lastIndex: 3, origin: undefined }],
  ['it has another first request', 3, { origin: 'second' }],
  ['it has another first request and a later term', 3, { origin: 'second', lastTerm: 9 }],
  ['it has a later term, but fewer writes', 3, { origin: undefined, lastTerm: 9 }],
])('the log of a wiped member is no witness, and no reason to start it: %s', (_case, revision, changes) => {
  const facts = [stopped(1, 105), stopped(2, revision, changes), stopped(3, revision, changes)];
  expect(lossOf(facts)).toMatch(/^at least 5 revisions.*h2: its log does not have the history/);
  expect(actionsOf(facts)).toEqual(['restore']);
});

test('a young log is no witness for a cluster that has long removed its first segment', () => {
  const old = stopped(1, 100, { origin: undefined, firstIndex: 90, lastTerm: 7 });
  expect(lossOf([old, stopped(2, 3), stopped(3, 3)])).toMatch(/How much is unknown/);
  expect(actionsOf([old, stopped(2, 3), wiped(3)])[0]).toBe('start');
  expect(lossOf([old, stopped(2, 95), wiped(3)])).toMatch(/^nothing:/);
});

test('hosts that started empty with another token do not outvote the survivor', () => {
  const blank = { clusterId: '00000000000000bb', lastTerm: 1, lastIndex: 3 };
  const { decided } = planOf([stopped(1, 100), stopped(2, 1, blank), stopped(3, 1, blank)]);
  expect(decided.supersedes?.clusterId).toBe(CLUSTER);
});

test('entries that only one of all logs has were never committed', () => {
  const leader = stopped(1, 130, { committedRevision: 110 });
  const { measured } = planOf([leader, stopped(2, 110), stopped(3, 108)]);
  expect(measured).toMatchObject({ lostRevisions: 10, lostAtMost: 10 });
  expect(planOf([leader, stopped(2, 110), wiped(3)]).measured).toMatchObject({
    lostRevisions: 10,
    lostAtMost: 30,
  });
  expect(lossOf([leader, wiped(2), wiped(3)])).toMatch(/^at least 10 revisions/);
});

test('an entry in the logs of a majority is committed, although no member knows it yet', () => {
  const facts = [1, 2].map((number) => stopped(number, 111, { committedRevision: 110 }));
  expect(planOf([...facts, wiped(3)]).measured).toMatchObject({ lostRevisions: 11, lostAtMost: 11 });
});

test('a survivor is saved first, even if its last write is not known to be committed', () => {
  expect(actionsOf([stopped(1, 101, { committedRevision: 100 }), wiped(2), wiped(3)])).toEqual(['restore']);
});

test('a log that was written without fsync proves nothing', () => {
  const facts = [stopped(1, 100), { ...stopped(2, 100), skipsFsync: true }, wiped(3)];
  expect(lossOf(facts)).toMatch(/How much is unknown.*h2: with --unsafe-no-fsync/);
  const evidence = { hosts: facts, silent: [], openUrls: [], declaredDead: [] };
  const [start] = recommendActions(evidence, assessCluster(evidence), undefined);
  expect(start?.loss).toContain('--unsafe-no-fsync');
});

test.each<[string, Partial<Data>, string]>([
  ['auth enable', { auth: { ...AUTH, enabled: true, digest: 'b' } }, 'every client can then read and write'],
  ['a new user', { auth: { ...AUTH, users: 1, digest: 'b' } }, 'users: 1 now, 0 in the snapshot'],
  ['a change that only the log has', { authIndex: 112 }, 'at the end of the log'],
])('%s is a loss without a revision, and a reason to save the member first', (_case, changes, text) => {
  const facts = [1, 2].map((number) => stopped(number, 100, { ...changes, lastIndex: 112 }));
  expect(lossOf([...facts, wiped(3)])).toMatch(new RegExp(`^no keys, but .*${text}`));
  expect(actionsOf([...facts, wiped(3)])).toEqual(['start', 'restore']);
});

test('a member that is behind the snapshot has no users that a restore loses', () => {
  const behind = stopped(1, 90, { auth: { ...AUTH, users: 1, digest: 'b' } });
  expect(lossOf([behind, wiped(2), wiped(3)])).not.toContain('users');
});

test('the writes of another cluster on a host are part of the loss', () => {
  const other = stopped(3, 500, { clusterId: '00000000000000bb' });
  expect(lossOf([stopped(1, 100), stopped(2, 100), other])).toMatch(
    /How much is unknown.*h3 has revision 500 of cluster 00000000000000bb/,
  );
});

test('--without of a majority has a warning of its own', () => {
  const warning = expect.stringContaining('--without leaves out a majority') as string;
  expect(planOf([stopped(1, 100)], ['h2', 'h3']).measured.warnings).toContainEqual(warning);
  expect(planOf([stopped(1, 100), wiped(2)], ['h3']).measured.warnings).not.toContainEqual(warning);
});

test('a member list with another spelling of the URLs changes neither the loss nor the dead hosts', () => {
  const respelled = [stopped(1, 100), stopped(2, 100)].map((host) => ({
    ...host,
    peerUrls: [`http://${host.agent}.example:2380`],
  }));
  const { decided, measured } = planOf(respelled, ['h3']);
  expect(measured.lostAtMost).toBe(0);
  expect(decided.without).toEqual([{ agent: 'h3', urls: ['http://10.0.0.3:2379', 'http://10.0.0.3:2380'] }]);
});

test('a machine that answers at the old URL of an empty host with the same name can be the member', () => {
  const hosts = [1, 2, 3].map((number) => ({ ...wiped(number), peerUrls: [`http://10.1.1.${number}:2380`] }));
  const openUrls = members.slice(1).flatMap(({ peerUrls }) => peerUrls);
  expect(assessCluster({ hosts, silent: [], openUrls, declaredDead: [] }).quorum).toHaveProperty('unknown');
});

test('a data directory without a log is no reason to start etcd', () => {
  const debris = { ...wiped(2), found: 'stopped' as const, isLogMissing: true };
  expect(actionsOf([stopped(1, 105), debris, wiped(3)])).toEqual(['restore']);
});

test('a member that is behind its own snapshot was wiped, and the finished restore still says so', () => {
  const snapshots = [{ ...SNAPSHOT, memberId: '0000000000000001' }];
  const alone = {
    ...stopped(1, 3, { members: members.slice(0, 1) }),
    knownMembers: members.slice(0, 1),
    snapshots,
  };
  expect(actionsOf([alone])).toEqual(['restore']);
  const old = { clusterId: CLUSTER, hosts: [alone], generations: [] };
  expect(lossOfStoppedCluster(old, planOf([alone]))).toHaveProperty('lossUnknown');
});

test('a member that is behind a point in time from its snapshot was not wiped', () => {
  const verifications = [{ grade: 'hashed' as const, at: SNAPSHOT.takenAt, by: `${MADE_FOR_POINT}the log` }];
  const snapshots = [{ ...SNAPSHOT, memberId: '0000000000000001', verifications }];
  const hosts = [{ ...stopped(1, 90), snapshots }];
  expect(assessCluster({ hosts, silent: [], openUrls: [], declaredDead: [] }).newest?.wiped).toEqual([]);
});

test('the survivor keeps its data after the cluster that wiped hosts founded has overtaken it', () => {
  const refounded = [2, 3].map((number) => stopped(number, 160, { origin: 'second' }));
  expect(lossOf([stopped(1, 140), ...refounded])).toContain('h1 has other data with the same IDs');
  const serving = refounded.map((host) => ({
    ...host,
    found: 'running' as const,
    etcd: {
      clusterId: CLUSTER,
      memberId: host.memberId ?? '',
      revision: 160,
      version: '3.6.16',
      members,
      hasQuorum: true,
    },
  }));
  expect(actionsOf([stopped(1, 140), ...serving])).toEqual(['restore']);
});

test('a copy of a replaced log lacks the users that the next leader committed', () => {
  const copy = { ...SNAPSHOT, logEnd: { term: 2, index: 138, committedRevision: 100 } };
  const auth = { ...AUTH, enabled: true, digest: 'b' };
  const facts = [2, 3].map((number) => ({
    ...stopped(number, 100, { lastTerm: 3, lastIndex: 123, auth }),
    snapshots: [copy],
  }));
  expect(lossOf([{ ...wiped(1), snapshots: [] }, ...facts])).toContain('authentication');
});

test('the rejoin of a host with the data of another cluster does not claim to lose nothing', () => {
  const serving = [1, 2].map((number) => {
    const { memberId = '', ...host } = stopped(number, 100);
    const etcd = { clusterId: CLUSTER, memberId, revision: 100, version: '3.6.16', members, hasQuorum: true };
    return { ...host, found: 'running' as const, etcd };
  });
  const hosts = [...serving, stopped(3, 500, { clusterId: '00000000000000bb' })];
  const evidence = { hosts, silent: [], openUrls: [], declaredDead: [] };
  expect(recommendActions(evidence, assessCluster(evidence), undefined)).toMatchObject([
    { action: 'rejoin', loss: expect.stringContaining('up to revision 500') as string },
  ]);
});

test('users that could not be compared are not called unchanged', () => {
  const auth = { ...AUTH, users: 1 };
  const facts = [stopped(1, 100, { auth }), stopped(2, 100, { auth }), wiped(3)];
  expect(lossOf(facts.map((host) => ({ ...host, snapshotAuth: [] })))).toContain('were not read');
});

test('an empty cluster with the ID from before a restore is no rival of the survivor', () => {
  const restored = '00000000000000bb';
  const generations = [
    {
      operation: '20261123T140000Z-a1b2c3',
      clusterId: restored,
      parentClusterId: CLUSTER,
      restoredRevision: 100,
      snapshotId: SNAPSHOT.id,
      finishedAt: SNAPSHOT.takenAt,
    },
  ];
  const serving = (revision: number) =>
    [2, 3].map((number) => ({
      ...stopped(number, revision, { origin: 'second' }),
      found: 'running' as const,
      generations,
      etcd: {
        clusterId: CLUSTER,
        memberId: `000000000000000${number}`,
        revision,
        version: '3.6.16',
        members,
        hasQuorum: true,
      },
    }));
  const survivor = { ...stopped(1, 140, { clusterId: restored }), generations };
  expect(actionsOf([survivor, ...serving(1)])).toEqual(['restore']);
  expect(actionsOf([survivor, ...serving(2)])).toEqual(['decide']);
});

function running(host: HostFacts, listed = members, hasQuorum = true): HostFacts {
  const { clusterId = CLUSTER, memberId = '', data } = host;
  const etcd = {
    clusterId,
    memberId,
    revision: data?.revision ?? 0,
    version: '3.6.16',
    members: listed,
    hasQuorum,
  };
  return { ...host, found: 'running', etcd };
}

/** h1 after a start without data. Its API server has written more than the real cluster has. */
function stray(clusterId = CLUSTER): HostFacts {
  const alone = members.slice(0, 1);
  return running(
    stopped(1, 500, { clusterId, members: alone, origin: 'second', isFoundedAlone: true }),
    alone,
  );
}

function commandsOf(hosts: HostFacts[], silent: string[] = []): (string | undefined)[] {
  const evidence = {
    hosts,
    silent: silent.map((agent) => ({ agent, message: 'no route' })),
    openUrls: [],
    declaredDead: [],
  };
  return recommendActions(evidence, assessCluster(evidence), undefined).map(({ command }) => command);
}

test.each([CLUSTER, '00000000000000bb'])('a stray in cluster %s rejoins the healthy members', (clusterId) => {
  const healthy = [2, 3].map((number) => running(stopped(number, 100)));
  expect(commandsOf([stray(clusterId), ...healthy])).toEqual(['lifeboat member rejoin']);
  // It has also lost the state of its agent.
  expect(commandsOf([{ ...stray(clusterId), knownMembers: [] }, ...healthy])).toEqual([
    'lifeboat member rejoin',
  ]);
});

test.each([CLUSTER, '00000000000000bb'])(
  'a stray in cluster %s does not prevent a plain restore',
  (clusterId) => {
    const facts = [stray(clusterId), wiped(2), running(stopped(3, 100), members, false)];
    const { decided, measured } = planOf(facts);
    expect(decided.supersedes?.clusterId).toBe(CLUSTER);
    expect(measured).toMatchObject({ quorum: 'lost', newest: { agent: 'h3' } });
    expect(lossOf(facts)).toContain('what clients wrote to the new cluster of h1, up to revision 500');
  },
);

test('a stray whose peers are silent first asks for them, and discards nothing', () => {
  expect(commandsOf([stray()], ['h2', 'h3'])).toEqual([
    undefined,
    'lifeboat restore plan --without h2 --without h3',
  ]);
});

test('a cluster of one member that no host knows as a larger one is no stray', () => {
  const unknown = [stray(), wiped(2), wiped(3)].map((host) => ({ ...host, knownMembers: [] }));
  expect(() => planOf(unknown)).toThrow('still has quorum');
});

test.each<[string, HostFacts[], boolean]>([
  ['one peer has the data', [wiped(2), stopped(3, 100)], true],
  ['no peer answers', [], false],
  ['all hosts may be set up anew', [wiped(2), wiped(3)], false],
])('only a majority with the real data fences a stray: %s', (_case, peers, isFenced) => {
  const own = stray();
  expect(mayFenceStray(witnessesAgainst(own, [own, ...peers]), 3)).toBe(isFenced);
});

test('a member that founded its cluster anew and then caught up is no reason for a restore', () => {
  const caughtUp = running(stopped(1, 100, { origin: 'second' }));
  const second = running(stopped(2, 100));
  expect(actionsOf([caughtUp, second, running(stopped(3, 100))])).toEqual(['nothing']);
  expect(actionsOf([caughtUp, second, stopped(3, 100)])).not.toContain('restore');
});

test('a refilled log proves no complete data, and is fenced only if another member has its writes', () => {
  const refilled = (number: number, revision: number) => stopped(number, revision, { isRefilled: true });
  const newestOf = (hosts: HostFacts[]) =>
    assessCluster({ hosts, silent: [], openUrls: [], declaredDead: [] }).newest;
  const spare = [stopped(1, 100), refilled(2, 100), wiped(3)];
  expect(lossOf(spare)).toContain('h2: it lost its data, so its log can lack acknowledged writes');
  expect(newestOf(spare)?.wiped).toEqual(['h2']);
  expect(actionsOf(spare)).not.toContain('start');
  expect(mayFenceRefilled('h2', spare)).toBe(true);
  expect(mayFenceRefilled('h1', spare)).toBe(false);

  const ahead = [stopped(1, 100), refilled(2, 120), refilled(3, 120)];
  expect(newestOf(ahead)).toMatchObject({
    revision: 120,
    wiped: [],
    atMost: { unknown: expect.any(String) as string },
  });
  expect(mayFenceRefilled('h2', ahead)).toBe(false);
});
