import { readdir, readFile, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { connectEtcd } from '../../../../../src/etcd/client/client.ts';
import type { MemberStatus } from '../../../../../src/etcd/client/grpc-calls/maintenance.ts';
import { readLogIdentity } from '../../../../../src/etcd/wal/read/read-identity.ts';
import { readWal } from '../../../../../src/etcd/wal/read/read-wal.ts';
import { startEtcd, type RunningEtcd } from '../../../../support/etcd/etcd-process.ts';
import { fillEtcd } from '../../../../support/etcd/fill-etcd.ts';
import { putMany } from '../../../../support/etcd/put-many.ts';

const NEVER = new AbortController().signal;
const PATIENT = { timeout: 10_000, interval: 50 };

function walOf({ dataDir }: RunningEtcd): string {
  return join(dataDir, 'member', 'wal');
}

/** Returns the last index that the member reports. */
async function raftIndexOf(member: RunningEtcd): Promise<number> {
  const [answer] = JSON.parse(await member.ctl('endpoint', 'status', '-w', 'json')) as [
    { Status: { raftIndex: number } },
  ];
  return answer.Status.raftIndex;
}

/**
 * Repeats the reads until both are from the same state, because etcd sometimes writes its own
 * entries.
 */
async function expectSameIndex(member: RunningEtcd): Promise<void> {
  await expect
    .poll(async () => (await readWal(walOf(member), NEVER)).lastIndex - (await raftIndexOf(member)), PATIENT)
    .toBe(0);
}

async function statusOf(member: RunningEtcd): Promise<MemberStatus> {
  const etcd = connectEtcd({ endpoint: member.endpoint, requestTimeoutMs: 3000 });
  try {
    return await etcd.status(NEVER);
  } finally {
    etcd.close();
  }
}

test('the log matches the status of the member, while it runs and after it was killed', async () => {
  await using member = await startEtcd();
  await putMany(member, 200);
  const { clusterId, memberId } = await statusOf(member);
  const said = { clusterId, memberId, segments: 1, snapshotIndex: 0 };

  await expectSameIndex(member);
  const running = await readWal(walOf(member), NEVER);
  const lastIndex = await raftIndexOf(member);
  await member.stop('SIGKILL');
  const killed = await readWal(walOf(member), NEVER);

  expect(running).toMatchObject(said);
  expect(killed).toMatchObject(said);
  expect(killed.torn).toBeUndefined();
  expect(killed.lastIndex).toBeGreaterThanOrEqual(lastIndex);
  // etcd writes the commit index with the next entries. So the last entry of each writer may be
  // missing.
  expect(killed.commitIndex).toBeGreaterThanOrEqual(lastIndex - 20);
  expect(killed.commitIndex).toBeLessThanOrEqual(killed.lastIndex);
  expect(await readLogIdentity(walOf(member), NEVER)).toEqual({ clusterId, memberId });
});

test('a log can be read while etcd appends to it, again and again', async () => {
  await using member = await startEtcd();
  const before = await raftIndexOf(member);
  const written = new AbortController();
  const writing = putMany(member, 1000, 2000).finally(() => {
    written.abort();
  });

  const seen: number[] = [];
  while (!written.signal.aborted || seen.length < 3)
    seen.push((await readWal(walOf(member), NEVER)).lastIndex);
  await writing;

  expect(seen).toEqual([...seen].sort((a, b) => a - b));
  expect(seen.at(-2)).toBeGreaterThan(before);
  await expectSameIndex(member);
});

test('a log can have several segments and snapshots', async () => {
  await using member = await startEtcd({ flags: ['--snapshot-count', '300'] });
  const etcd = connectEtcd({ endpoint: member.endpoint, requestTimeoutMs: 10_000 });
  // A segment has 64 MB.
  await fillEtcd(etcd, 70);
  etcd.close();
  const lastIndex = await raftIndexOf(member);
  await member.stop('SIGKILL');

  const facts = await readWal(walOf(member), NEVER);

  expect(facts.segments).toBe(2);
  expect(facts.lastIndex).toBeGreaterThanOrEqual(lastIndex);
  expect(facts.snapshotIndex).toBeGreaterThanOrEqual(300);
});

test('etcd truncates a log at the position that is reported as torn, and continues', async () => {
  await using member = await startEtcd();
  await putMany(member, 50);
  await member.stop('SIGKILL');
  const whole = await readWal(walOf(member), NEVER);
  const [name = ''] = (await readdir(walOf(member))).filter((file) => file.endsWith('.wal'));
  const segment = join(walOf(member), name);
  const written = (await readFile(segment)).findLastIndex((byte) => byte !== 0);
  await truncate(segment, written - 4);

  const torn = await readWal(walOf(member), NEVER);
  await using again = await startEtcd({ dataDir: member.dataDir });
  const lastIndex = await raftIndexOf(again);

  expect(torn.torn?.segment).toBe(name);
  expect(torn.torn?.offset).toBeLessThan(written - 4);
  expect(torn.lastIndex).toBeGreaterThanOrEqual(whole.lastIndex - 1);
  expect(lastIndex).toBeGreaterThan(torn.lastIndex);
  const withoutFailure = await readWal(walOf(again), NEVER);
  expect(withoutFailure.lastIndex).toBeGreaterThanOrEqual(lastIndex);
  expect(withoutFailure.clusterId).toBe(whole.clusterId);
  expect(withoutFailure.torn).toBeUndefined();
  expect(await readdir(walOf(again))).toContain(`${name}.broken`);
});
