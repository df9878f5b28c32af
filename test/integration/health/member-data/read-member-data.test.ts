import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { messageOf } from '../../../../src/base/errors/agent-error.ts';
import { connectEtcd } from '../../../../src/etcd/client/client.ts';
import { readMembers } from '../../../../src/etcd/client/cluster-reads.ts';
import type { HostFacts } from '../../../../src/formats/recovery/host-facts.ts';
import { readMemberData } from '../../../../src/health/member-data/read-member-data.ts';
import { variant } from '../../../support/all-cases.ts';
import { startMembers, type EtcdMember } from '../../../support/etcd/etcd-members.ts';
import { etcdctl, startEtcd } from '../../../support/etcd/etcd-process.ts';
import { putMany } from '../../../support/etcd/put-many.ts';
import { replayWholeLog } from '../../../support/etcd/replay-whole-log.ts';
import { writeUntilKilled } from '../../../support/etcd/write-load.ts';
import { testVerifier } from '../../../support/thread-programs.ts';

const NEVER = new AbortController().signal;
const LOAD_TIMEOUT_MS = 120_000;

type Data = NonNullable<HostFacts['data']>;

const NOBODY = { memberName: '', peerUrls: [] };

function filesOf({ dataDir }: Pick<EtcdMember, 'dataDir'>) {
  const member = join(dataDir, 'member');
  return { member, wal: join(member, 'wal') };
}

async function readStoppedMember(member: Pick<EtcdMember, 'dataDir'>): Promise<Data> {
  const { data, dataProblem } = await readMemberData(
    { files: filesOf(member), own: NOBODY, verifier: testVerifier },
    NEVER,
  );
  return data ?? expect.fail(dataProblem ?? 'no data');
}

async function readRunningMember(member: Pick<EtcdMember, 'dataDir' | 'endpoint'>): Promise<Data> {
  const etcd = connectEtcd({ endpoint: member.endpoint, requestTimeoutMs: 5000 });
  try {
    const status = await etcd.status(NEVER);
    const { members } = await readMembers(etcd, NEVER);
    const running = {
      etcd,
      status,
      members: members.map(({ id, isLearner = false }) => ({ id, isLearner })),
    };
    const found = await readMemberData(
      { files: filesOf(member), own: NOBODY, verifier: testVerifier, running },
      NEVER,
    );
    return found.data ?? expect.fail(found.dataProblem ?? 'no data');
  } finally {
    etcd.close();
  }
}

/** Returns the revision and the keys of an etcd. */
async function contentOf(endpoint: string): Promise<{ revision: number; keys: ReadonlySet<string> }> {
  const text = await etcdctl(endpoint, ['get', '', '--prefix', '--keys-only', '-w', 'json']);
  const { header, kvs = [] } = JSON.parse(text) as { header: { revision: number }; kvs?: { key: string }[] };
  return {
    revision: header.revision,
    keys: new Set(kvs.map(({ key }) => Buffer.from(key, 'base64').toString())),
  };
}

interface Found {
  readonly data: Data;
  readonly keys: ReadonlySet<string>;
}

/** Compares the data of each killed member with what etcd makes of it. Returns the newest data. */
async function newestOf(members: readonly EtcdMember[]): Promise<Found> {
  const found: Found[] = [];
  for (const member of members) {
    const data = await readStoppedMember(member);
    await using replayed = await replayWholeLog(member.dataDir);
    const { revision, keys } = await contentOf(replayed.endpoint);
    expect(data.revision).toBeLessThanOrEqual(revision);
    expect(data.revisionAtMost).toBeGreaterThanOrEqual(revision);
    expect(data.members).toHaveLength(3);
    found.push({ data, keys });
  }
  const [newest] = found.sort(
    (a, b) => b.data.lastTerm - a.data.lastTerm || b.data.lastIndex - a.data.lastIndex,
  );
  return newest ?? expect.fail('no members');
}

function missingFrom({ keys }: Found, acknowledged: readonly string[]): string[] {
  expect(acknowledged.length).toBeGreaterThan(50);
  return acknowledged.filter((key) => !keys.has(key));
}

test(
  'killed members report the range of their revision, and the newest one has all acknowledged writes',
  async () => {
    await using cluster = await startMembers(3);
    const acknowledged = await writeUntilKilled(cluster.members, cluster.kill);
    expect(missingFrom(await newestOf(cluster.members), acknowledged)).toEqual([]);
  },
  LOAD_TIMEOUT_MS,
);

variant(
  'a member that received a snapshot from the leader reports its revision, too',
  async () => {
    await using cluster = await startMembers(3);
    const [first, second, third] = cluster.members as [EtcdMember, EtcdMember, EtcdMember];
    await cluster.kill();
    const flags = ['--snapshot-count', '500'];
    for (const member of [first, second]) cluster.start(member, ...flags);
    await cluster.untilHealthy();
    // etcd keeps 5000 entries for members that lag.
    await putMany(first, 7000);
    cluster.start(third, ...flags);
    await cluster.untilHealthy();
    const acknowledged = await writeUntilKilled(cluster.members, cluster.kill);
    expect(missingFrom(await newestOf(cluster.members), acknowledged)).toEqual([]);
  },
  LOAD_TIMEOUT_MS,
);

variant(
  'after two restores, a member reports only the members of the present cluster',
  async () => {
    await using cluster = await startMembers(3);
    for (const token of ['first', 'second']) {
      await cluster.restore(token);
      const [unstarted] = cluster.members;
      expect((await readStoppedMember(unstarted ?? cluster.member(0))).members).toHaveLength(3);
      for (const member of cluster.members) cluster.start(member);
      await cluster.untilHealthy();
    }
    const acknowledged = await writeUntilKilled(cluster.members, cluster.kill);
    expect(missingFrom(await newestOf(cluster.members), acknowledged)).toEqual([]);
  },
  LOAD_TIMEOUT_MS,
);

test('after plain puts, a killed member reports the exact revision', async () => {
  await using etcd = await startEtcd();
  await putMany(etcd, 300);
  await etcd.stop('SIGKILL');
  expect(await readStoppedMember(etcd)).toMatchObject({ revision: 301, revisionAtMost: 301 });
});

test('the log of another member is not taken for that of the running one', async () => {
  await using etcd = await startEtcd();
  await using other = await startEtcd({ name: 'other' });
  const wrong = { dataDir: other.dataDir, endpoint: etcd.endpoint };
  await expect(readRunningMember(wrong)).rejects.toThrow('but etcd runs member');
});

test(
  'the members are those of the last configuration, before and after the members stop',
  async () => {
    await using cluster = await startMembers(3, 2);
    const [first, second, third, added, learner] = cluster.members as [
      ...[EtcdMember, EtcdMember, EtcdMember, EtcdMember, EtcdMember],
    ];
    const ctl = (...args: string[]) => etcdctl(first.endpoint, args);
    const idOf = async (member: EtcdMember): Promise<string> => {
      const list = (await ctl('member', 'list')).split('\n');
      const id = list.find((line) => line.includes(member.peerUrl))?.split(',')[0];
      return id?.padStart(16, '0') ?? '';
    };
    const [one, two, removed] = [await idOf(first), await idOf(second), await idOf(third)];
    await ctl('member', 'add', added.name, `--peer-urls=${added.peerUrl}`);
    const initial = [first, second, third, added].map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
    cluster.start(added, '--initial-cluster-state', 'existing', '--initial-cluster', initial);
    await cluster.untilHealthy();
    await ctl('member', 'remove', removed);
    // etcd commits this change, but refuses to apply it. The removed member can have been the leader.
    const addTwice = () => ctl('member', 'add', 'twice', `--peer-urls=${added.peerUrl}`).catch(messageOf);
    await expect.poll(addTwice, { timeout: 30_000 }).toContain('exist');
    await ctl('member', 'add', learner.name, '--learner', `--peer-urls=${learner.peerUrl}`);
    const members = [
      { id: one },
      { id: two },
      { id: await idOf(added) },
      { id: await idOf(learner), isLearner: true },
    ].sort((a, b) => a.id.localeCompare(b.id));
    const sorted = ({ members: found }: Data) => found.toSorted((a, b) => a.id.localeCompare(b.id));

    const running = await readRunningMember(first);
    // etcd writes the commit index of an entry with the next one.
    await ctl('put', 'a', 'b');
    await ctl('put', 'a', 'b');
    await cluster.kill();
    const stopped = await readStoppedMember(first);

    expect(sorted(running).map(({ id }) => id)).toEqual(members.map(({ id }) => id));
    expect(sorted(stopped)).toEqual(members);
    expect(stopped.lastIndex).toBeGreaterThanOrEqual(running.lastIndex);
  },
  LOAD_TIMEOUT_MS,
);

test('wiped members that found their cluster again have the old IDs, but another origin', async () => {
  await using cluster = await startMembers(3);
  await putMany(cluster.member(0), 5);
  await cluster.kill();
  const before = await Promise.all(cluster.members.map(readStoppedMember));
  for (const member of cluster.members.slice(1)) {
    await rm(member.dataDir, { recursive: true });
    cluster.start(member);
  }
  await cluster.untilHealthy();
  await putMany(cluster.member(1), 5);
  const after = await readRunningMember(cluster.member(1));

  expect(new Set(before.map(({ origin }) => origin)).size).toBe(1);
  expect(after).toMatchObject({ clusterId: before[1]?.clusterId, memberId: before[1]?.memberId });
  expect(after.origin).toHaveLength(64);
  expect(after.origin).not.toBe(before[1]?.origin);
});
