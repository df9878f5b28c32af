import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { connectEtcd } from '../../../../src/etcd/client/client.ts';
import { RUNS_ALL } from '../../../support/all-cases.ts';
import { startMembers, type EtcdMember, type EtcdMembers } from '../../../support/etcd/etcd-members.ts';
import { etcdctl } from '../../../support/etcd/etcd-process.ts';
import { randomFrom, writeAtRandom } from './random-writes.ts';
import { restoreAll } from './restore-all.ts';

const NEVER = new AbortController().signal;

/** etcd then checks its own invariants, and panics if one does not hold. Since 3.5. */
beforeAll(() => {
  process.env['ETCD_VERIFY'] = 'all';
});

afterAll(() => {
  delete process.env['ETCD_VERIFY'];
});

/** Returns revision and HashKV of each member. */
async function hashes(members: readonly EtcdMember[]): Promise<string[]> {
  return await Promise.all(
    members.map(async ({ endpoint }) => {
      const client = connectEtcd({ endpoint, requestTimeoutMs: 5000 });
      try {
        const { revision } = await client.status(NEVER);
        const { hash, compactRevision } = await client.hashKv(0, NEVER);
        return `revision ${revision}, hash ${hash}, compacted ${compactRevision}`;
      } finally {
        client.close();
      }
    }),
  );
}

async function requireEqualData(members: readonly EtcdMember[]): Promise<void> {
  await expect.poll(async () => new Set(await hashes(members)).size, { timeout: 30_000 }).toBe(1);
}

function namedMembers(cluster: EtcdMembers) {
  const [first, second, third, spare] = [0, 1, 2, 3].map((index) => cluster.member(index));
  if (!first || !second || !third || !spare) throw new Error('the cluster has too few members');
  return { first, second, third, spare };
}

async function revisionOf(member: EtcdMember): Promise<number> {
  const [found = ''] = await hashes([member]);
  return Number(/revision (\d+)/.exec(found)?.[1]);
}

/** Returns the ID of a member from the output of `member list`. */
function idIn(listed: string, { peerUrl }: EtcdMember): string {
  return /^\w+/.exec(listed.split('\n').find((line) => line.includes(peerUrl)) ?? '')?.[0] ?? '';
}

const DATABASES = Array.from({ length: RUNS_ALL ? 5 : 2 }, (_, index) => ({
  seeds: [0, 1, 2].map((step) => index * 10 + step),
  raisedBy: index % 2 === 0 ? 0 : 1_000_000_000,
}));

test.each(DATABASES)(
  'a restored cluster works, and a member that replaces another gets all data (seeds $seeds, revision + $raisedBy)',
  async ({ seeds, raisedBy }) => {
    await using cluster = await startMembers(3, 1);
    const { first, second, third, spare } = namedMembers(cluster);
    for (const seed of seeds) await writeAtRandom(first.endpoint, randomFrom(seed));
    await etcdctl(first.endpoint, ['alarm', 'disarm']);
    await etcdctl(first.endpoint, ['put', 'last', 'write']);
    const [before = ''] = await hashes([first]);
    const revision = await revisionOf(first);
    const snapshotPath = join(dirname(first.dataDir), 'snapshot.db');
    await etcdctl(first.endpoint, ['snapshot', 'save', snapshotPath]);
    await cluster.kill();

    const raiseRevisionTo = raisedBy === 0 ? undefined : revision + raisedBy;
    await restoreAll(cluster, { snapshotPath, token: 'restored', raiseRevisionTo });
    for (const member of [first, second, third]) cluster.start(member);
    await cluster.untilHealthy();
    const [after = ''] = await hashes([first]);
    expect(after).toContain(raisedBy === 0 ? before : `revision ${revision + raisedBy}, `);
    expect(await etcdctl(second.endpoint, ['get', 'last', '--print-value-only'])).toBe('write');

    await cluster.kill();
    for (const member of [first, second, third]) cluster.start(member);
    await cluster.untilHealthy();
    await etcdctl(first.endpoint, ['put', 'after', 'a restart']);
    await etcdctl(first.endpoint, ['compact', String(await revisionOf(first)), '--physical']);
    await etcdctl(first.endpoint, ['defrag']);
    await requireEqualData([first, second, third]);

    const listed = await etcdctl(first.endpoint, ['member', 'list']);
    expect(listed.trim().split('\n')).toHaveLength(3);
    await etcdctl(first.endpoint, ['--command-timeout=30s', 'member', 'remove', idIn(listed, third)]);
    await cluster.add(spare);
    const peers = [first, second, spare].map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
    cluster.start(spare, '--initial-cluster', peers, '--initial-cluster-state', 'existing');
    await requireEqualData([first, second, spare]);
    expect(await etcdctl(spare.endpoint, ['get', 'last', '--print-value-only', '--consistency=s'])).toBe(
      'write',
    );
  },
);
