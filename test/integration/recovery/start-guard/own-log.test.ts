import { cp, rename, rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { localIdentity } from '../../../../src/etcd/data-directory/local-identity.ts';
import { memberPathsOf } from '../../../../src/etcd/data-directory/paths.ts';
import type { LineageRecord } from '../../../../src/formats/cluster/generation.ts';
import { OwnLog } from '../../../../src/recovery/start-guard/own-log.ts';
import { ReturnedData } from '../../../../src/recovery/start-guard/returned-data.ts';
import { startMembers } from '../../../support/etcd/etcd-members.ts';
import { etcdctl } from '../../../support/etcd/etcd-process.ts';
import { until } from '../../../support/until.ts';

const { signal } = new AbortController();
const OTHER_ID = '8e9e05c52164694d';

function ownLogOf(member: { dataDir: string }) {
  const record: LineageRecord = { version: 1, generations: [] };
  const recordLogStart = (start: LineageRecord['logStart']) =>
    Promise.resolve(void (record.logStart = start));
  const log = new OwnLog(member, { record, recordLogStart });
  const kind = async (): Promise<string> => {
    if (await log.isBlank()) return 'blank';
    return (await log.isRefilled(signal)) ? 'refilled' : 'data';
  };
  return { log, kind };
}

test('a log from an empty disk is blank or refilled, and one that an operator put there is data', async () => {
  await using cluster = await startMembers(3);
  const [survivor, wiped] = [cluster.member(0), cluster.member(2)];
  const { log, kind } = ownLogOf(wiped);
  const replaceData = async (from?: string): Promise<void> => {
    await cluster.kill();
    await rm(wiped.dataDir, { recursive: true });
    if (from !== undefined) await cp(from, wiped.dataDir, { recursive: true });
  };
  await etcdctl(survivor.endpoint, ['put', 'key', 'value']);
  await log.record(signal);
  await cluster.kill();
  await log.removeIfBlank();
  expect(await kind()).toBe('data');
  await cp(wiped.dataDir, `${wiped.dataDir}.copy`, { recursive: true });

  await replaceData();
  cluster.start(wiped);
  await expect.poll(kind).toBe('blank');
  expect(await ownLogOf(wiped).log.isOfNewMember(OTHER_ID)).toBe(false);
  await cluster.kill();
  await log.removeIfBlank();

  // The wiped member votes for the survivor, which then sends its log.
  cluster.start(survivor);
  await until('the survivor', async () =>
    (await (await fetch(`${survivor.peerUrl}/members`)).text()).includes('m3'),
  );
  cluster.start(wiped, '--initial-cluster-state=existing');
  await cluster.untilHealthy();
  expect(await etcdctl(wiped.endpoint, ['get', 'key', '--print-value-only'])).toBe('value');
  await log.record(signal);
  expect(await kind()).toBe('refilled');
  // An agent that has no record yet, as after its upgrade, takes the log as it is.
  expect(await ownLogOf(wiped).kind()).toBe('data');
  await cp(wiped.dataDir, `${wiped.dataDir}.refilled`, { recursive: true });

  // etcd's default token gives the restored members their old IDs.
  await cluster.restore('etcd-cluster');
  expect(await kind()).toBe('data');
  await replaceData(`${wiped.dataDir}.copy`);
  expect(await kind()).toBe('data');
  await replaceData(`${wiped.dataDir}.refilled`);
  expect(await kind()).toBe('refilled');
  await log.forget();
  expect(await kind()).toBe('data');
});

test('only a log that began empty after the recorded one is founded again', async () => {
  await using cluster = await startMembers(1);
  const member = cluster.member(0);
  const { log } = ownLogOf(member);
  const restart = async (change: () => Promise<unknown>, ...flags: string[]): Promise<boolean> => {
    await cluster.kill();
    await change();
    cluster.start(member, ...flags);
    await cluster.untilHealthy();
    await log.record(signal);
    return await log.isFoundedAgain(signal);
  };
  const wipe = () => rm(member.dataDir, { recursive: true });
  const first = `${member.dataDir}.first`;
  await log.record(signal);

  expect(await restart(() => cp(member.dataDir, first, { recursive: true }), '--force-new-cluster')).toBe(
    false,
  );
  expect(await restart(wipe)).toBe(true);
  // An agent without a record, as after its upgrade, takes the log as it is.
  expect(await ownLogOf(member).log.isFoundedAgain(signal)).toBe(false);
  expect(await restart(() => log.forget())).toBe(false);
  expect(await restart(() => wipe().then(() => cp(first, member.dataDir, { recursive: true })))).toBe(false);
  await cluster.restore('etcd-cluster');
  expect(await log.isFoundedAgain(signal)).toBe(false);
});

test('the blank log of a member that waits for its data is new, unless this host had its ID', async () => {
  await using cluster = await startMembers(3, 1);
  const [voter, added] = [cluster.member(0), cluster.member(3)];
  await cluster.add(added);
  await until('a write', async () => (await etcdctl(voter.endpoint, ['put', 'key', 'value'])) === 'OK');
  await cluster.kill();

  // Two of four members elect no leader, so no data arrives.
  cluster.start(voter, '--pre-vote=false');
  await until('the voter', async () =>
    (await (await fetch(`${voter.peerUrl}/members`)).text()).includes(added.peerUrl),
  );
  const all = cluster.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
  cluster.start(added, '--initial-cluster-state=existing', `--initial-cluster=${all}`);
  const { log, kind } = ownLogOf(added);
  await until('a new member', () => log.isOfNewMember(OTHER_ID));

  expect(await kind()).toBe('blank');
  expect(await log.isOfNewMember((await localIdentity(added, signal))?.memberId)).toBe(false);
});

test('data that is put back counts when it is complete, and has been unchanged for a while', async () => {
  await using cluster = await startMembers(1);
  const member = cluster.member(0);
  const files = memberPathsOf(member);
  await cp(files.wal, `${files.wal}.short`, { recursive: true });
  await etcdctl(member.endpoint, ['put', 'key', 'value']);
  // It writes the database to the disk.
  await etcdctl(member.endpoint, ['defrag']);
  await cluster.kill();
  let nowMs = 0;
  const returned = new ReturnedData(files, { ...systemClock, now: () => nowMs });
  const nowAndLater = async (): Promise<boolean[]> => {
    const now = await returned.isSettled(1000, signal);
    nowMs += 1000;
    return [now, await returned.isSettled(1000, signal)];
  };
  expect(await nowAndLater()).toEqual([false, true]);

  await rename(files.wal, `${files.wal}.whole`);
  await rename(`${files.wal}.short`, files.wal);
  expect(await nowAndLater()).toEqual([false, false]);
  await cp(`${files.wal}.whole`, files.wal, { recursive: true });
  expect(await nowAndLater()).toEqual([false, true]);
  await rm(`${files.member}/snap`, { recursive: true });
  expect(await nowAndLater()).toEqual([false, false]);
});
