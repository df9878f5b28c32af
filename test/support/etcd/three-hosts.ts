import type { HostFacts } from '../../../src/formats/recovery/host-facts.ts';
import type { RestorePlan } from '../../../src/formats/recovery/plan.ts';
import { decidePlan } from '../../../src/recovery/restore/plan/plan-restore.ts';
import { sampleManifest } from '../sample-manifest.ts';

// The facts of the hosts h1 to h3, and the plan that follows from them.

export const CLUSTER = '00000000000000aa';
const GIB = 2 ** 30;
export const SNAPSHOT = sampleManifest({ revision: 100, clusterId: CLUSTER, consistentIndex: 110 });
export const AUTH = { enabled: false, revision: 1, users: 0, roles: 0, digest: 'a'.repeat(64) };

export type Data = NonNullable<HostFacts['data']>;

export const members = [1, 2, 3].map((number) => ({
  id: `000000000000000${number}`,
  name: `m${number}`,
  peerUrls: [`http://10.0.0.${number}:2380`],
  clientUrls: [`http://10.0.0.${number}:2379`],
}));

export function wiped(number: number): HostFacts {
  return {
    agent: `h${number}`,
    memberName: `m${number}`,
    peerUrls: [`http://10.0.0.${number}:2380`],
    journalId: `00000000-0000-4000-8000-00000000000${number}`,
    release: '0.2.0',
    dataDir: '/var/lib/etcd',
    dataFreeBytes: GIB,
    snapshotFreeBytes: GIB,
    sharedFileSystem: true,
    problems: [],
    found: 'absent',
    clusterId: CLUSTER,
    knownMembers: members,
    generations: [],
    snapshots: [SNAPSHOT],
    snapshotAuth: [{ id: SNAPSHOT.id, auth: AUTH }],
  };
}

export function stopped(number: number, revision: number, changes: Partial<Data> = {}): HostFacts {
  const data = {
    clusterId: CLUSTER,
    memberId: `000000000000000${number}`,
    members,
    auth: AUTH,
    revision,
    revisionAtMost: revision,
    committedRevision: revision,
    lastTerm: 2,
    lastIndex: revision + 10,
    firstIndex: 0,
    origin: 'first',
    ...changes,
  };
  return { ...wiped(number), found: 'stopped', clusterId: data.clusterId, memberId: data.memberId, data };
}

export function planOf(facts: HostFacts[], without: string[] = []): RestorePlan {
  const flags = { skipHashCheck: false, discardCurrent: false, allowForeign: false, disarmAlarms: false };
  return decidePlan(
    { ...flags, snapshot: 'latest', without },
    {
      coordinator: 'h1',
      operation: '20261123T150000Z-a1b2c3',
      clusterToken: 'lifeboat-5d41402abc4b2a76',
      nowMs: 0,
      agents: ['h1', 'h2', 'h3'],
      facts,
      openUrls: [],
      silent: without.map((agent) => ({ agent, message: 'no route' })),
    },
  );
}
