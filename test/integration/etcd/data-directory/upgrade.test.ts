import { dirname, join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { etcdctl } from '../../../support/etcd/etcd-process.ts';
import { startMembers, type EtcdMember, type EtcdMembers } from '../../../support/etcd/etcd-members.ts';
import { isBuilt, pinnedReleases, programsOf } from '../../../../tools/programs/etcd-releases.ts';
import { systemEtcd } from '../../../../tools/programs/provide-etcd.ts';
import { restoreAll } from './restore-all.ts';
import { wholeMember } from './whole-member.ts';

const TIMEOUT_MS = 240_000;
const PATIENT = { timeout: 60_000, interval: 200 };
const releases = pinnedReleases();

afterEach(() => {
  vi.unstubAllEnvs();
});

async function startAll(cluster: EtcdMembers): Promise<void> {
  for (const member of cluster.members.slice(0, 3)) cluster.start(member);
  await cluster.untilHealthy();
}

/** Waits until the members agree on the version, because the next upgrade needs it. */
async function untilClusterVersion({ endpoint }: EtcdMember, minor: string): Promise<void> {
  await expect
    .poll(async () => await (await fetch(`${endpoint}/version`)).text(), PATIENT)
    .toContain(`"etcdcluster":"${minor}.`);
}

async function listMembers({ endpoint }: EtcdMember): Promise<string[]> {
  return (await etcdctl(endpoint, ['member', 'list'])).trim().split('\n');
}

// etcd 3.4's own restore tool leaves the old members in the database, which later releases read.
test.skipIf(!releases.every(isBuilt) || !(await systemEtcd()).version.startsWith('3.4.'))(
  'a cluster that was restored twice on etcd 3.4 can be upgraded to each later release',
  async () => {
    await using cluster = await startMembers(3, 1);
    const [first, spare] = [cluster.member(0), cluster.member(3)];
    const snapshotPath = join(dirname(first.dataDir), 'snapshot.db');
    for (const token of ['once', 'twice']) {
      await etcdctl(first.endpoint, ['put', token, 'restored']);
      await etcdctl(first.endpoint, ['snapshot', 'save', snapshotPath]);
      await cluster.kill();
      await restoreAll(cluster, { snapshotPath, token });
      // etcd 3.5.26 and later remove dead members at their start, and would hide them.
      expect(Object.keys((await wholeMember(first.dataDir)).buckets['members'] ?? {})).toHaveLength(3);
      await startAll(cluster);
    }
    for (const release of releases) {
      await untilClusterVersion(first, releases[releases.indexOf(release) - 1]?.minor ?? '3.4');
      await cluster.kill();
      vi.stubEnv('LIFEBOAT_ETCD_BIN', programsOf(release));
      await startAll(cluster);
      expect(await listMembers(first)).toHaveLength(3);
      await cluster.add(spare);
      const added = (await listMembers(first)).find((line) => line.includes(spare.peerUrl)) ?? '';
      await etcdctl(first.endpoint, ['member', 'remove', /^\w+/.exec(added)?.[0] ?? '']);
      expect(await etcdctl(first.endpoint, ['get', '', '--prefix', '--keys-only'])).toBe('once\n\ntwice\n');
    }
  },
  TIMEOUT_MS,
);
