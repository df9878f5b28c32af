import { expect, test } from 'vitest';
import { checkReadiness, type ReadinessFacts } from '../../../../src/agent/monitoring/readiness.ts';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import { sampleManifest, sampleStatus } from '../../../support/control-samples.ts';

const NOW_MS = Date.parse('2026-11-23T15:00:00.000Z');
const MESH = { certificate: 'mesh', path: '/pki/h1.pem' } as const;
const ALL = ['state', 'etcd', 'supervisor', 'peers', 'operation', 'fence', 'snapshot', 'certificates'];

function facts(changes: Partial<ReadinessFacts> = {}): ReadinessFacts {
  return {
    nowMs: NOW_MS,
    status: statusWith({ takenAt: '2026-11-23T14:30:00.000Z' }),
    clusterId: 'cdf818194e3a8c32',
    boundBy: undefined,
    staleAfterSeconds: 3600,
    certificates: [{ ...MESH, expiresAtMs: NOW_MS + 1 }],
    verifyStateWritable: () => Promise.resolve(),
    checkSupervisor: () => Promise.resolve(),
    ...changes,
  };
}

function statusWith(
  newest: Parameters<typeof sampleManifest>[0],
  memberRevision = 2000,
): ReadinessFacts['status'] {
  const { etcd, peers, snapshots } = sampleStatus();
  const newestVerified = sampleManifest(newest);
  return {
    etcd: { ...etcd, revision: memberRevision },
    peers: peers.map((peer) => ({ ...peer, state: 'connected' })),
    snapshots: { ...snapshots, newestVerified, newestVerifiedAt: newestVerified.takenAt },
  };
}

async function failed(changes: Partial<ReadinessFacts>): Promise<string[]> {
  const checks = await checkReadiness(facts(changes));
  expect(checks.map(({ check }) => check)).toEqual(ALL);
  return checks.filter(({ passed }) => !passed).map(({ check, message }) => `${check}: ${message}`);
}

test('a host without problems is ready', async () => {
  expect(await failed({})).toEqual([]);
});

test('a host is ready although etcd is down', async () => {
  const status = facts().status;
  const { revision: _revision, ...etcd } = status.etcd;
  expect(
    await failed({ status: { ...status, etcd: { ...etcd, hasQuorum: false, process: 'failed' } } }),
  ).toEqual([]);
});

test.each<[string, Partial<ReadinessFacts>, string]>([
  ['a member that never responded', { clusterId: undefined }, 'etcd: etcd has never responded'],
  [
    'a running restore',
    { boundBy: '20261123T155353Z-dcacb3' },
    'operation: restore 20261123T155353Z-dcacb3 is running',
  ],
  [
    'a full disk',
    { verifyStateWritable: () => Promise.reject(new Error('ENOSPC: no space left on device')) },
    'state: ENOSPC',
  ],
  [
    'a unit without the drop-in',
    {
      checkSupervisor: () =>
        Promise.reject(new AgentError('HOLD_UNSUPPORTED', 'etcd.service has no\ndrop-in')),
    },
    'supervisor: etcd.service has no drop-in',
  ],
  [
    'a certificate that expired',
    { certificates: [{ ...MESH, expiresAtMs: NOW_MS }] },
    'certificates: /pki/h1.pem expired on 2026-11-23',
  ],
  [
    'a certificate that cannot be read',
    { certificates: [{ ...MESH, problem: 'EACCES' }] },
    'certificates: /pki/h1.pem: EACCES',
  ],
  [
    'a stale snapshot',
    { status: statusWith({ takenAt: '2026-11-23T13:59:59.000Z' }) },
    'snapshot: the newest verified snapshot is',
  ],
])('%s fails exactly one check', async (_, changes, message) => {
  const found = await failed(changes);
  expect(found).toHaveLength(1);
  expect(found[0]).toContain(message);
});

test('an old snapshot is not stale while the member has the same revision', async () => {
  const old = { takenAt: '2026-11-20T00:00:00.000Z', revision: 77 };
  expect(await failed({ status: statusWith(old, 77) })).toEqual([]);
  expect(await failed({ status: statusWith(old, 78) })).toHaveLength(1);
});

test('a missing snapshot is accepted if none is scheduled', async () => {
  const { newestVerified: _none, ...snapshots } = facts().status.snapshots;
  const status = { ...facts().status, snapshots };
  expect(await failed({ status })).toEqual(['snapshot: this host has no verified snapshot']);
  expect(await failed({ status, staleAfterSeconds: undefined })).toEqual([]);
});

test('a host with imported snapshots only has no snapshot of a known age', async () => {
  const { newestVerifiedAt: _unknown, ...snapshots } = facts().status.snapshots;
  expect(await failed({ status: { ...facts().status, snapshots } })).toEqual([
    'snapshot: all verified snapshots are copied or imported files, so the age of their data is unknown',
  ]);
});

test('reports a peer that is not connected', async () => {
  const status = facts().status;
  const peers = status.peers.map((peer, index) => ({ ...peer, state: index === 0 ? 'refused' : peer.state }));
  expect(await failed({ status: { ...status, peers } })).toEqual([
    `peers: no connection to ${peers[0]?.name ?? ''}`,
  ]);
});

test('reports a superseded member with the command to rejoin', async () => {
  const fence = {
    state: 'superseded' as const,
    operations: ['20261123T155353Z-dcacb3'],
    clusterId: 'cdf818194e3a8c32',
    newClusterId: '582f23646e5bb549',
    next: ['lifeboat member rejoin'],
  };
  expect(await failed({ status: { ...facts().status, fence } })).toEqual([
    'fence: the member is fenced: restore 20261123T155353Z-dcacb3 superseded its cluster cdf818194e3a8c32 by cluster 582f23646e5bb549. Next: lifeboat member rejoin',
  ]);
});

test('reports a fork with its restores', async () => {
  const fence = { state: 'fork' as const, operations: ['one', 'two'], next: [] };
  expect(await failed({ status: { ...facts().status, fence } })).toEqual([
    'fence: restores one and two started from the same cluster. Choose the right one and restore all hosts from its snapshot: lifeboat restore plan',
  ]);
});
