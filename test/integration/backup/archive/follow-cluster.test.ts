import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { stretchesOf } from '../../../../src/backup/pieces/coverage.ts';
import { connectEtcd } from '../../../../src/etcd/client/client.ts';
import { listSegments } from '../../../../src/etcd/wal/records/segments.ts';
import { processesUsing } from '../../../../src/host/procfs/open-files.ts';
import { withVariants } from '../../../support/all-cases.ts';
import { startMembers, type EtcdMember } from '../../../support/etcd/etcd-members.ts';
import { etcdctl } from '../../../support/etcd/etcd-process.ts';
import { putMany } from '../../../support/etcd/put-many.ts';
import { followMember, keysIn } from '../../../support/log/followed-member.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { until } from '../../../support/until.ts';

const { signal } = new AbortController();
/** A leader keeps 5,000 entries before its last raft snapshot for followers. */
const BEYOND_CATCH_UP = 5200;

async function isLeader({ endpoint }: EtcdMember): Promise<boolean> {
  const client = connectEtcd({ endpoint, requestTimeoutMs: 10_000 });
  const { leaderId, memberId } = await client.status(signal).finally(() => {
    client.close();
  });
  return leaderId === memberId;
}

async function pidsOf(members: readonly EtcdMember[]): Promise<number[]> {
  return (await processesUsing(members.map(({ dataDir }) => dataDir))).map(({ pid }) => pid);
}

async function hasInLog({ dataDir }: EtcdMember, text: string): Promise<boolean> {
  const [segment] = await listSegments(join(dataDir, 'member', 'wal'));
  return (await readFile(segment?.path ?? '')).includes(text);
}

test.each(
  withVariants(
    [{ how: 'entries', writes: 3, stretches: 1 }],
    [{ how: 'a raft snapshot', writes: BEYOND_CATCH_UP, stretches: 2 }],
  ),
)('a write that a new leader replaces with $how never appears', async ({ writes, stretches }) => {
  await using directory = await temporaryDirectory();
  await using cluster = await startMembers(3);
  const roles = await Promise.all(cluster.members.map(isLeader));
  const leader = cluster.member(roles.indexOf(true));
  const others = cluster.members.filter((member) => member !== leader);
  await using member = followMember(leader, directory.path);
  await etcdctl(leader.endpoint, ['put', 'key-before', '1']);
  await member.catchUp();

  for (const pid of await pidsOf(others)) process.kill(pid, 'SIGKILL');
  const body = JSON.stringify({ key: Buffer.from('key-ghost').toString('base64') });
  const ghost = fetch(`${leader.endpoint}/v3/kv/put`, { method: 'POST', body }).catch(() => undefined);
  await until('the write in the log of the leader', () => hasInLog(leader, 'key-ghost'));
  await member.look();
  await cluster.kill();
  await ghost;
  await member.look();
  for (const other of others) cluster.start(other, '--snapshot-count=100', '--unsafe-no-fsync');
  await cluster.untilHealthy();
  await putMany(others[0] ?? leader, writes);
  cluster.start(leader);
  await cluster.untilHealthy();
  await etcdctl(leader.endpoint, ['put', 'key-after', '1']);
  await member.catchUp();

  const found = stretchesOf(await member.pieces());
  const keys = (await Promise.all(found.map(({ pieces }) => keysIn(member.archive.source, pieces)))).flat();
  expect(found).toHaveLength(stretches);
  expect(keys.filter((key) => !/\d/.test(key))).toEqual(['key-before', 'key-after']);
});
