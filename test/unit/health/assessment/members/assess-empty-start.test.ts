import fc from 'fast-check';
import { expect, test } from 'vitest';
import { explainStoppedEtcd } from '../../../../../src/health/advice/stopped-etcd/explain-stopped-etcd.ts';
import {
  assessEmptyStart,
  emptyStartText,
  type PeerKnowledge,
} from '../../../../../src/health/assessment/members/assess-empty-start.ts';
import type { Answer } from '../../../../../src/health/assessment/members/evidence.ts';

const MEMBER = { clusterId: 'cdf818194e3a8c32', memberId: '8e9e05c52164694d' };
const ANSWERS: Readonly<Record<string, Answer<PeerKnowledge>>> = {
  none: { value: 'none', source: 'h' },
  knows: { value: MEMBER, source: 'h' },
  awaits: { value: 'awaited', source: 'h' },
  silent: { unknown: 'no connection' },
};

function assess(answers: string, own?: string) {
  const peers = answers.split(' ').flatMap((word, index) => {
    const member = ANSWERS[word];
    return member === undefined ? [] : [{ agent: `h${index + 2}`, member }];
  });
  return assessEmptyStart({ own, peers });
}

test.each([
  ['a new host without peers', '', undefined, 'yes'],
  ['a new host of a new cluster', 'none none', undefined, 'yes'],
  ['one silent peer, which can be the only one with data', 'none silent', undefined, 'unknown'],
  ['no answer at all', 'silent silent', undefined, 'unknown'],
  ['one peer that knows the member', 'silent knows none', undefined, 'no'],
  ['a host that knows itself that it had data', 'none none', 'this host was in cluster c', 'no'],
  ['a member that was added again', 'silent awaits knows', 'this host was in cluster c', 'yes'],
])('%s: %s', (_, answers, own, may) => {
  expect(assess(answers, own).may).toBe(may);
});

test('without data, etcd never starts while a peer is silent, unless a working cluster waits for it', () => {
  const anyAnswers = fc.array(fc.constantFrom('none', 'knows', 'silent'), { maxLength: 6 });
  fc.assert(
    fc.property(anyAnswers, (answers) => {
      const mayStart = answers.every((answer) => answer === 'none');
      expect(assess(answers.join(' ')).may === 'yes').toBe(mayStart);
    }),
  );
});

test('explains what is missing, and names the agents', () => {
  const path = '/var/lib/etcd/member';
  expect(emptyStartText(assess('none'), path)).toBeUndefined();
  expect(emptyStartText(assess('none knows'), path)).toBe(
    `${path} is missing, but h3 knows member 8e9e05c52164694d of cluster cdf818194e3a8c32 on this host`,
  );
  expect(emptyStartText(assess('silent none'), path)).toBe(
    `${path} is missing, and it is unknown whether this host had data, because these agents did not answer: h2 (no connection)`,
  );
});

test('a node after `kubeadm reset` is sent to kubeadm, and a fenced one to the other hosts', () => {
  const facts = {
    state: { state: 'stopped' } as const,
    heldBy: undefined,
    fence: undefined,
    hasPeers: true,
    missingPath: '/var/lib/etcd/member',
    startCommand: 'start',
    logCommand: 'log',
  };
  expect(explainStoppedEtcd(facts).command).toBe('lifeboat member rejoin');
  expect(explainStoppedEtcd({ ...facts, missingManifest: 'etcd.yaml' }).cause).toContain('`kubeadm join`');
  expect(explainStoppedEtcd({ ...facts, fence: { by: 'lost-data', since: '' } })).toMatchObject({
    command: 'lifeboat status --all',
    otherwise: { command: 'lifeboat member start --new-cluster' },
  });
});
