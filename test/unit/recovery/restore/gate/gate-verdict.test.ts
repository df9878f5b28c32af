import { describe, expect, test } from 'vitest';
import type { GateFacts } from '../../../../../src/formats/recovery/messages.ts';
import { evaluateGate } from '../../../../../src/recovery/restore/gate/gate-verdict.ts';
import { expectedIdentity } from '../../../../../src/recovery/restore/operation/expected-identity.ts';
import { samplePlan, sampleUndo } from '../../../../support/control-samples.ts';

const plan = samplePlan().decided;
const { clusterId, memberIds } = expectedIdentity(plan);
const members = plan.hosts.map(({ agent, memberName: name, peerUrls }) => ({
  id: memberIds.get(agent) ?? '',
  name,
  peerUrls,
  clientUrls: [],
}));

function healthy(agent: string, changes: Partial<GateFacts> = {}): GateFacts {
  return {
    agent,
    process: 'running',
    clusterId,
    memberId: memberIds.get(agent) ?? '',
    leaderId: memberIds.get('h1') ?? '',
    revision: 1234,
    members,
    alarms: [],
    linearizableRead: true,
    write: true,
    hashKv: { hash: 42, revision: 1234 },
    keyCount: 1200,
    ...changes,
  };
}

function without(agent: string, field: 'leaderId' | 'write' | 'hashKv'): GateFacts {
  const { [field]: _, ...rest } = healthy(agent);
  return rest;
}

/** The verdict when h2 reports something else than the healthy two. */
function judge(h2: GateFacts | undefined, decided = plan) {
  return evaluateGate(
    decided,
    new Map([
      ['h1', healthy('h1')],
      ['h2', h2],
      ['h3', healthy('h3')],
    ]),
  );
}

test('members that agree in everything pass', () => {
  expect(judge(healthy('h2'))).toEqual({
    type: 'passed',
    clusterId,
    revision: 1234,
    hash: 42,
    keyCount: 1200,
  });
});

test('members that are well are compared before they pass', () => {
  expect(judge(without('h2', 'hashKv'))).toEqual({ type: 'compare', revision: 1234 });
  expect(judge(healthy('h2', { hashKv: { hash: 42, revision: 1200 } }))).toMatchObject({ type: 'compare' });
});

describe('what no waiting will mend fails', () => {
  test.each<[string, Partial<GateFacts>, string]>([
    ['an etcd that ended', { process: 'failed', processDetail: 'panic: x' }, 'etcd is failed: panic: x'],
    ['an etcd that is stopped', { process: 'stopped' }, 'etcd is stopped'],
    ['another cluster', { clusterId: '00000000000000bb' }, 'etcd serves cluster 00000000000000bb'],
    ['another member', { memberId: '00000000000000bb' }, 'etcd is member 00000000000000bb'],
    ['an older revision', { revision: 1000 }, 'etcd is at revision 1000, expected at least 1234'],
    ['a member too few', { members: members.slice(1) }, 'the member list is'],
    [
      'another number of keys',
      { keyCount: 3 },
      'etcd has 3 keys at revision 1234, expected 1200 as in the snapshot',
    ],
    ['other contents', { hashKv: { hash: 43, revision: 1234 } }, 'HashKV at revision 1234 differs'],
  ])('%s', (_what, changes, words) => {
    const verdict = judge(healthy('h2', changes));
    expect(verdict).toMatchObject({
      type: 'failed',
      failure: { message: expect.stringContaining(words) as string },
    });
  });

  test('also while another host is silent', () => {
    const facts = new Map([
      ['h1', healthy('h1', { process: 'failed' })],
      ['h2', undefined],
      ['h3', healthy('h3')],
    ]);
    expect(evaluateGate(plan, facts)).toMatchObject({ type: 'failed' });
  });
});

describe('what may come right is waited for', () => {
  test.each<[string, GateFacts, string]>([
    ['a start', healthy('h2', { process: 'starting' }), 'etcd is starting'],
    ['a leader', without('h2', 'leaderId'), 'no leader yet'],
    ['a read', healthy('h2', { linearizableRead: false }), 'no successful linearizable read yet'],
    ['a write', without('h2', 'write'), 'no successful write yet'],
    ['a call', healthy('h2', { problem: { code: 'ETCD_TIMEOUT', message: 'too slow' } }), 'too slow'],
    [
      'an alarm to go',
      healthy('h2', { alarms: [{ memberId: '0000000000000001', alarm: 'CORRUPT' }] }),
      'the alarms do not match the plan yet',
    ],
  ])('%s', (_what, facts, words) => {
    expect(judge(facts)).toEqual({ type: 'waiting', waitingFor: [`h2: ${words}`], unreachable: false });
  });

  test('one leader for all', () => {
    expect(judge(healthy('h2', { leaderId: memberIds.get('h2') ?? '' }))).toEqual({
      type: 'waiting',
      waitingFor: ['the members report different leaders'],
      unreachable: false,
    });
  });

  test('a host that is silent, which is no failure', () => {
    expect(judge(undefined)).toEqual({
      type: 'waiting',
      waitingFor: ['h2: the agent is unreachable'],
      unreachable: true,
    });
  });
});

test('an alarm that the snapshot carries passes only where the plan tolerates it', () => {
  const alarms = [{ memberId: '0000000000000001', alarm: 'NOSPACE' }];
  const facts = healthy('h2', { alarms });
  expect(judge(facts, { ...plan, alarms: { carried: alarms, action: 'tolerate' } })).toMatchObject({
    type: 'passed',
  });
  expect(judge(facts, { ...plan, alarms: { carried: alarms, action: 'disarm' } })).toMatchObject({
    type: 'waiting',
  });
});

/** The gate of an undo: two hosts swap, the third has nothing to go back to. */
function judgeUndo(h2: Partial<GateFacts>) {
  const { decided } = sampleUndo();
  const [first, second, third] = decided.hosts;
  if (first === undefined || second === undefined || third?.action !== 'swap')
    throw new Error('a plan of three');
  const { memberId: _, revision: __, ...named } = third;
  const hosts = [first, second, { ...named, action: 'vacate', why: 'nothing is there' } as const];
  const { clusterId: back, members: list } = decided.returnsTo;
  const facts = (agent: string, memberId: string): GateFacts => {
    const seen = healthy(agent, {
      clusterId: back,
      memberId,
      members: list.map((one) => ({ ...one, clientUrls: [] })),
    });
    return { ...seen, leaderId: '0000000000000001', revision: 1270, hashKv: { hash: 42, revision: 1270 } };
  };
  const answers = new Map([
    ['h1', facts('h1', '0000000000000001')],
    ['h2', { ...facts('h2', '0000000000000002'), ...h2 }],
  ]);
  return evaluateGate({ ...decided, hosts }, answers);
}

test('of an undo the old members are expected, and a host that vacates is not waited for', () => {
  expect(judgeUndo({})).toMatchObject({
    type: 'passed',
    clusterId: sampleUndo().decided.returnsTo.clusterId,
    revision: 1270,
  });
});

test('a member of the old cluster that lags behind catches up, and one that has less than its own database had has lost data', () => {
  expect(judgeUndo({ revision: 1262 })).toEqual({
    type: 'waiting',
    waitingFor: ['h2: catching up, at revision 1262 of 1263'],
    unreachable: false,
  });
  expect(judgeUndo({ revision: 1261 })).toMatchObject({
    type: 'failed',
    failure: { message: 'h2: etcd is at revision 1261, expected at least 1262' },
  });
});

test('a gate that may ask nobody waits for a person', () => {
  const agents = plan.hosts.map(({ agent }) => agent);
  expect(evaluateGate(plan, new Map(), agents)).toMatchObject({ type: 'waiting', unreachable: true });
});

test('hashes are compared only at equal compact revisions', () => {
  const typeWith = (h2: { hash: number; compactRevision?: number }): string => {
    const hashOf = (agent: string) => (agent === 'h2' ? h2 : { hash: 42, compactRevision: 1000 });
    const facts = ['h1', 'h2', 'h3'].map((agent) =>
      healthy(agent, { hashKv: { revision: 1234, ...hashOf(agent) } }),
    );
    return evaluateGate(plan, new Map(facts.map((seen) => [seen.agent, seen]))).type;
  };
  expect(typeWith({ hash: 43, compactRevision: 1100 })).toBe('waiting');
  expect(typeWith({ hash: 43, compactRevision: 1000 })).toBe('failed');
  // An older agent reports no compact revision.
  expect([typeWith({ hash: 43 }), typeWith({ hash: 42 })]).toEqual(['waiting', 'passed']);
});

test('a new member may raise NOSPACE, but not CORRUPT', () => {
  const memberId = memberIds.get('h2') ?? '';
  expect(judge(healthy('h2', { alarms: [{ memberId, alarm: 'NOSPACE' }] })).type).toBe('passed');
  expect(judge(healthy('h2', { alarms: [{ memberId, alarm: 'CORRUPT' }] })).type).toBe('waiting');
});
