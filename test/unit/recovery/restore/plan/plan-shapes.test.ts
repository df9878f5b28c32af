import { expect, test } from 'vitest';
import type { HostFacts } from '../../../../../src/formats/recovery/host-facts.ts';
import { hostWarnings } from '../../../../../src/recovery/restore/plan/measurement.ts';
import { samplePlan } from '../../../../support/control-samples.ts';

const { decided } = samplePlan();

type Shape = Pick<HostFacts, 'agent' | 'peerUrls' | 'knownMembers'> & Partial<HostFacts>;

function facts(...hosts: Shape[]): HostFacts[] {
  return hosts as HostFacts[];
}

function member(name: string, isLearner?: boolean) {
  const seen = { name, peerUrls: [`http://${name}:2380`], clientUrls: [] };
  return isLearner === undefined ? seen : { ...seen, isLearner };
}

function host(agent: string, more: Partial<HostFacts> = {}): Shape {
  return { agent, peerUrls: [`http://${agent}:2380`], knownMembers: [], ...more };
}

test('a lost learner is found in the member list of another host, and the plan warns about its vote', () => {
  const h1 = host('h1', { knownMembers: [member('h1'), member('h2', true), member('h3')] });
  const [warning, ...others] = hostWarnings(facts(h1, host('h2'), host('h3')), decided);
  expect(warning).toContain('h2 was a learner and becomes a voting member');
  expect(others).toEqual([]);
});

test('a running learner is recognized by its own status', () => {
  const etcd = { isLearner: true, members: [] } as unknown as NonNullable<HostFacts['etcd']>;
  expect(hostWarnings(facts(host('h1', { etcd })), decided)).toHaveLength(1);
});

test('the remarks of a host are in the plan, with the name of the host', () => {
  expect(hostWarnings(facts(host('h1', { remarks: ['it is odd'] }), host('h2')), decided)).toEqual([
    'h1: it is odd.',
  ]);
});

test('the plan names a host that was declared dead and cannot be checked', () => {
  const without = [
    { agent: 'h2', urls: [] },
    { agent: 'h3', urls: ['http://h3:2380'] },
  ];
  expect(hostWarnings(facts(host('h1')), { ...decided, without })).toEqual([
    expect.stringContaining('whether h2 is dead'),
  ]);
});
